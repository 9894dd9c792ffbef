package transfer

import (
	"cmp"

	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

const (
	// gatherSize is the size of the aligned ranges within which writes are joined.
	gatherSize = 1 << 20
	// clusterSize is the least that a format other than raw allocates, so a shorter hole saves no space there.
	clusterSize = 64 << 10
)

// gatherer joins ascending writes into long ones, and carries each out while the next one is received. It fills short
// gaps with zeros, so the image must be meant to have zeros between the writes. After an error every Sync fails.
type gatherer struct {
	image  diskimage.Writer
	maxGap int64

	off             int64 // of gathered
	gathered, spare []byte
	writing         errgroup.Group // has at most one write, which owns spare
}

func newGatherer(image diskimage.Writer, format diskprobe.Format) *gatherer {
	g := &gatherer{image: image}
	if format != diskprobe.Raw {
		g.maxGap = clusterSize - 1
	}

	return g
}

func (g *gatherer) WriteAt(b []byte, off int64) (int, error) {
	gap := off - g.off - int64(len(g.gathered))
	if len(g.gathered) == 0 || gap < 0 || gap > g.maxGap || off/gatherSize != g.off/gatherSize {
		if err := g.beginWrite(); err != nil {
			return 0, err
		}

		g.off, gap = off, 0
	}

	g.gathered = append(g.gathered, make([]byte, gap)...)
	g.gathered = append(g.gathered, b...)

	return len(b), nil
}

// beginWrite waits for the former write, and begins that of the gathered bytes.
func (g *gatherer) beginWrite() error {
	if err := g.writing.Wait(); err != nil || len(g.gathered) == 0 {
		return err
	}

	b, off := g.gathered, g.off
	g.gathered, g.spare = g.spare[:0], b

	g.writing.Go(func() error {
		_, err := g.image.WriteAt(b, off)
		return err
	})

	return nil
}

func (g *gatherer) Sync() error {
	if err := cmp.Or(g.beginWrite(), g.writing.Wait()); err != nil {
		return err
	}

	return g.image.Sync()
}

func (g *gatherer) Close() error { return cmp.Or(g.writing.Wait(), g.image.Close()) }
