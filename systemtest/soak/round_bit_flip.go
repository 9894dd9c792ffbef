package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/api"
	buffers "github.com/pmsapp/pmsapp/internal/block"
)

const (
	flipBlock = 4096
	flipCount = 48
)

// flippedBlock is a block of a replica's file after its bit was flipped.
type flippedBlock struct {
	off int64
	is  []byte
}

// bitFlip flips bits of one replica under load and scrubs the volume. Afterwards none of the flipped bits may be left,
// and a second scrub must find nothing. The load itself checks that no wrong data is read.
func (s *soak) bitFlip(ctx context.Context, st api.Status) error {
	v := st.Volumes[0]
	r := v.Replicas[s.random.IntN(len(v.Replicas))]
	path, pick := filepath.Join(r.Pool, "replicas", v.ID, "data"), s.randomDataOffset
	if s.onDevice() {
		i := s.cluster.Index(r.Node)
		where, err := s.dataRanges(i, v, r.Pool)
		if err != nil {
			return err
		}
		path, pick = s.device(i), func(*os.File) (int64, bool) {
			x := where[s.random.IntN(len(where))]
			return x.Off + s.random.Int64N(x.Len), true
		}
		if len(where) == 0 {
			return errors.New("the replica has no data")
		}
	}
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	list, err := s.flipBits(f, pick)
	if err != nil {
		return err
	}
	began := time.Now()
	first, err := s.scrub(ctx)
	if err != nil {
		return err
	}
	s.logf("%d bits of the replica on %s were flipped; the scrub repaired %d bytes", len(list), r.Node, first.Mended)
	events, err := s.cluster.Client().Events(ctx, 0, 500)
	if err != nil {
		return err
	}
	repaired := 0
	for _, e := range events {
		if e.Kind == "replica-mended" && e.Time.After(began.Add(-time.Second)) {
			repaired++
		}
	}
	if len(list) == 0 || first.Unreadable != 0 || first.Mended == 0 && repaired == 0 {
		return fmt.Errorf("%d bits were flipped; the scrub says %+v, and %d events tell of a repaired replica",
			len(list),
			first, repaired)
	}
	for _, x := range list {
		b := buffers.Get(flipBlock)
		_, err := f.ReadAt(b, x.off)
		left := bytes.Equal(b, x.is)
		buffers.Put(b)
		if err != nil || left {
			return fmt.Errorf("the block at %d of the replica on %s is still as it was flipped (%v)", x.off, r.Node,
				err)
		}
	}
	second, err := s.scrub(ctx)
	if err == nil && (second.Mended != 0 || second.Unreadable != 0 || second.Differing != 0) {
		err = fmt.Errorf("a second scrub still finds something: %+v", second)
	}
	return err
}

// randomDataOffset returns a random offset at which the file has data.
func (s *soak) randomDataOffset(f *os.File) (at int64, ok bool) {
	at, err := unix.Seek(int(f.Fd()), s.random.Int64N(s.cfg.Size), unix.SEEK_DATA)

	// Otherwise there are only holes after the offset, or the checksum log.
	return at, err == nil && at/flipBlock*flipBlock+flipBlock <= s.cfg.Size
}

// flipBits flips one bit in each of several blocks that pick selects. The load goes on writing. If it writes a block
// between our read and our write, the block gets old data, which is just as wrong. Data that was never written, such
// as the rest of an allocation unit, has no checksum and is not used.
func (s *soak) flipBits(f *os.File, pick func(*os.File) (int64, bool)) (list []flippedBlock, err error) {
	seen := map[int64]bool{}
	b := buffers.Get(flipBlock)
	defer buffers.Put(b)
	for tries := 0; len(list) < flipCount && tries < 100*flipCount; tries++ {
		at, ok := pick(f)
		if at = at / flipBlock * flipBlock; !ok || seen[at] {
			continue
		}
		seen[at] = true
		if _, err = f.ReadAt(b, at); err == nil && len(bytes.TrimLeft(b, "\x00")) == 0 {
			continue
		}
		if err == nil {
			b[s.random.IntN(flipBlock)] ^= 1 << s.random.IntN(8)
			_, err = f.WriteAt(b, at)
		}
		list = append(list, flippedBlock{at, bytes.Clone(b)})
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// scrub scrubs the volume, and returns the report of a scrub that has begun since the call.
func (s *soak) scrub(ctx context.Context) (api.ScrubReport, error) {
	began := time.Now()
	// A takeover ends a scrub, which is then started again.
	asked := time.Time{}
	st, err := s.cluster.WaitStatus(ctx, "the scrub to end", settleTime, func(st api.Status) bool {
		if s.load.err() != nil {
			return true
		}
		if len(st.Volumes) == 0 {
			return false
		}
		x := st.Volumes[0].Scrub
		if x != nil && x.Last != nil && !x.Last.Began.Before(began) {
			return true
		}
		if (x == nil || !x.Running) && time.Since(asked) > 2*time.Second {
			// An error needs no handling: the scrub does not run then and is requested again.
			s.cluster.Client().Scrub(ctx, st.Volumes[0].Name, api.NewScrub{Rate: 10000})
			asked = time.Now()
		}
		return false
	})
	if err = firstError(s.load.err(), err); err != nil {
		return api.ScrubReport{}, err
	}
	return *st.Volumes[0].Scrub.Last, nil
}
