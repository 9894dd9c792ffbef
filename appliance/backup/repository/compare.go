package repository

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/internal/block"
)

// samples is how many pieces Compare reads.
const samples = 64

// Compare restores random pieces of an image, and returns those that differ from its snapshot (invariant 37). Half of
// them have data in the backup, and the others are anywhere. A damaged piece is a *Failure with Pieces, for Mend.
func (r *Repository) Compare(ctx context.Context, id string, src Source) (differ []block.Extent, _ error) {
	b, err := r.loadBackup(ctx, id)
	if err != nil {
		return nil, err
	}
	m, err := r.OpenImage(ctx, id)
	if err != nil {
		return nil, err
	}
	offsets, err := m.sample(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex // guards differ
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(writersAtOnce)
	for _, off := range offsets {
		x := block.Extent{Off: off, Len: min(minPiece, m.size-off)}
		overlaps := func(u block.Extent) bool { return u.Off < off+x.Len && off < u.Off+u.Len }
		if slices.ContainsFunc(b.Unreadable, overlaps) {
			continue
		}
		work.Go(func() error {
			want, got := make([]byte, x.Len), make([]byte, x.Len)
			if err := m.ReadAt(ctx, got, off); err != nil {
				return err
			}
			err := src.ReadAt(ctx, want, off)
			if err == nil && !bytes.Equal(got, want) {
				mu.Lock()
				defer mu.Unlock()
				differ = append(differ, x)
			}
			if errors.Is(err, block.ErrMedium) {
				return nil
			}
			return err
		})
	}
	err = work.Wait()
	return joinRanges(differ), err
}

// sample returns the offsets that Compare reads at. A small image is read whole.
func (m *Image) sample(ctx context.Context) (offsets []int64, _ error) {
	n := countOf(m.size, minPiece)
	if n <= samples {
		for i := range n {
			offsets = append(offsets, i*minPiece)
		}
		return offsets, nil
	}
	for _, i := range rand.Perm(len(m.segments)) {
		var data []int64
		s := m.segments[i]
		if err := m.Data(ctx, s.Start, s.Start+s.Length, func(x block.Extent) error {
			for off := x.Off; off < x.Off+x.Len; off += minPiece {
				data = append(data, off)
			}
			return nil
		}); err != nil {
			return nil, err
		}
		rand.Shuffle(len(data), func(i, j int) { data[i], data[j] = data[j], data[i] })
		fair := max(samples/2/len(m.segments), 4)
		if offsets = append(offsets, data[:min(len(data), fair)]...); len(offsets) >= samples/2 {
			break
		}
	}
	for len(offsets) < samples {
		if off := rand.Int64N(n) * minPiece; !slices.Contains(offsets, off) {
			offsets = append(offsets, off)
		}
	}
	return offsets, nil
}
