package repository

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/kopia/kopia/repo/object"

	"github.com/pmsapp/pmsapp/internal/block"
)

// An image is a list of segments, and a segment is a list of chunks. Their boundaries depend only on the offset, so
// unchanged data gets the same ids in every backup, and is deduplicated. docs/dev/FORMATS.md describes the layout.
// Changing it would cause all data to be uploaded again.
const (
	segmentSize = 64 << 20
	minChunk    = 256 << 10
	maxChunk    = 4 << 20
	maxList     = 256 << 20 // bytes of JSON, which is enough for an image of 190 TiB
)

// chunkSize returns the size of the chunks in the segment at off, unless that segment is all zeros.
func chunkSize(off int64) int64 {
	switch {
	case off < 128<<30:
		return minChunk
	case off < 1<<40:
		return 1 << 20
	}
	return maxChunk
}

// countOf returns how many parts of a size make up n bytes.
func countOf(n, size int64) int64 { return (n + size - 1) / size }

// partList lists the parts of an object, in order and without gaps.
type partList []object.IndirectObjectEntry

// indirectObject is a list as kopia stores it.
type indirectObject struct {
	Stream  string   `json:"stream"`
	Entries partList `json:"entries"`
}

// newList splits n bytes into parts of the given size. The parts have no objects yet.
func newList(n, size int64) partList {
	l := make(partList, countOf(n, size))
	for i := range l {
		l[i].Start = int64(i) * size
		l[i].Length = min(size, n-l[i].Start)
	}
	return l
}

// hasLayout reports whether the parts of l have the offsets and lengths that newList(n, size) would give them.
func (l partList) hasLayout(n, size int64) bool {
	if n <= 0 || int64(len(l)) != (n-1)/size+1 {
		return false
	}
	for i, e := range l {
		if e.Start != int64(i)*size || e.Length != min(size, n-e.Start) {
			return false
		}
	}
	return true
}

// readObject reads an object of at most limit bytes. If it is damaged, the error is a *Failure with ErrDamaged.
func (r *Repository) readObject(ctx context.Context, id object.ID, limit int64) (b []byte, _ error) {
	err := runOperation(ctx, func(ctx context.Context) (err error) {
		content, compressed, direct := id.ContentID()
		if direct && !compressed {
			b, err = r.readContent(ctx, content)
		} else {
			b, err = r.readLarge(ctx, id, limit)
		}
		if r.missesIndex(err) {
			b, err = r.readUnindexed(ctx, id, limit)
		}
		if err == nil && int64(len(b)) > limit {
			err = fmt.Errorf("%v is longer than it can be", id)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		f := FailureOf(asDamage(ctx, err))
		if direct {
			f.Chunks = []string{content.String()}
		}
		if !direct || content.HasPrefix() {
			r.store.cache.dropAll()
		}
		return f
	})
	return b, err
}

// readLarge reads an object that kopia has split into chunks.
func (r *Repository) readLarge(ctx context.Context, id object.ID, limit int64) (_ []byte, err error) {
	defer func() {
		if p := recover(); p != nil { // kopia trusts the lengths in a list, and that it has entries
			err = fmt.Errorf("%v has a wrong list: %v", id, p)
		}
	}()
	in, err := r.kopia.OpenObject(ctx, id)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	if in.Length() < 0 || in.Length() > limit {
		return nil, fmt.Errorf("%v is longer than it can be", id)
	}
	b := make([]byte, in.Length())
	_, err = io.ReadFull(in, b)
	return b, err
}

// readList reads the list of an indirect object.
func (r *Repository) readList(ctx context.Context, id object.ID) (partList, error) {
	inner, ok := id.IndexObjectID()
	if !ok {
		return nil, ErrDamaged.withDetail(id.String() + " is no list")
	}
	b, err := r.readObject(ctx, inner, maxList)
	if err != nil {
		return nil, err
	}
	return parseList(b)
}

func parseList(b []byte) (partList, error) {
	var in indirectObject
	if json.Unmarshal(b, &in) != nil || len(in.Entries) == 0 {
		return nil, ErrDamaged.withDetail("a list has no entries")
	}
	var end int64
	for _, e := range in.Entries {
		if e.Start != end || e.Length <= 0 || end+e.Length < end {
			return nil, ErrDamaged.withDetail("the entries of a list do not follow each other")
		}
		end += e.Length
	}
	return in.Entries, nil
}

// joinRanges sorts ranges and joins those that touch. Then it merges the ranges with the smallest gaps between them,
// until at most MaxRanges are left.
func joinRanges(all []block.Extent) []block.Extent { return block.Coarsen(block.Union(all), MaxRanges) }
