package standby

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// hashReaders is how many pieces of one volume are read and hashed at a time.
const hashReaders = 4

func (c *copier) readAt(_ context.Context, b []byte, off int64) error {
	return block.Do(c.dev, &block.Request{Op: block.Read, Off: off, Len: int64(len(b)), Data: b})
}

// receivePieces hashes the next pieces of the volume, and gets those that differ. A new volume has no data, so its
// first copy is a single request without hashes.
func (c *copier) receivePieces(ctx context.Context) error {
	size := c.v.Standby.Copy.Of.Size
	q := api.ChangesRequest{Offset: c.Offset / pieceSize * pieceSize, End: size}
	data := &block.Request{Op: block.Map, Off: q.Offset, Len: size - q.Offset, Grain: pieceSize, Most: maxHashes}
	if err := block.Do(c.dev, data); err != nil {
		return err
	}
	type piece struct {
		off  int64
		hash []byte // nil: it is zeros
	}
	var pieces []*piece
	next := q.Offset
	for _, r := range data.Extents {
		for next = max(next, r.Off/pieceSize*pieceSize); next < min(r.Off+r.Len, q.End); next += pieceSize {
			if pieces = append(pieces, &piece{off: next}); len(pieces) == maxHashes {
				q.End = min(next+pieceSize, size)
			}
		}
	}
	err := inParallel(hashReaders, pieces, func(p *piece) error {
		b := block.Get(int(min(pieceSize, size-p.off)))
		defer block.Put(b)
		err := c.m.cfg.Node.Pace(ctx, int64(len(b)))
		if err == nil {
			err = c.readAt(ctx, b, p.off)
		}
		if errors.Is(err, block.ErrMedium) {
			p.hash, err = make([]byte, sha256.Size), nil // no data has this hash, so the primary sends the piece
		} else if err == nil && !block.IsZero(b) {
			sum := sha256.Sum256(b)
			p.hash = sum[:]
		}
		return cmp.Or(err, ctx.Err())
	})
	if err != nil {
		return err
	}
	for _, p := range pieces {
		if p.hash != nil {
			q.Hashes = append(binary.BigEndian.AppendUint32(q.Hashes, uint32(p.off/pieceSize)), p.hash...)
		}
	}
	return c.receive(ctx, q)
}

// verify goes on with the monthly comparison of a volume, for one request. That happens between runs, each time with
// the snapshot that the volume equals now, so it delays no recovery point however large the volume is.
func (r *round) verify(ctx context.Context) error {
	st := r.m.state()
	v, isDue := volumeToVerify(st, time.Now(), r.m.isPaused)
	if !isDue {
		return nil
	}
	of := v.Standby.Copy.Of
	c := &copier{round: r, v: v, Volume: v.ID, Lineage: v.Lineage, Snapshot: of.ID,
		Stage: catalog.CopyKept, Offset: min(v.Standby.VerifyAt, of.Size-1)}
	own, cancel := context.WithTimeout(ctx, time.Duration(st.Pairing.Primary.Every)*time.Second)
	defer cancel()
	err := c.open(own)
	if err == nil {
		err = c.receivePieces(own)
	}
	if c.changed > 0 {
		r.m.cfg.Event(event.Event{Kind: event.StandbyDiffered, Volume: v.ID, Args: event.Args{Volume: v.Standby.Name,
			Name: st.Pairing.Primary.Peer.Name, Bytes: c.changed}})
	}
	if err != nil && own.Err() == nil {
		r.m.noteOutcome(v.Standby.Source, err)
	}
	return r.commit(ctx)
}
