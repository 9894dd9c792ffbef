package transfer

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// countedImage is an image in memory that counts its writes.
type countedImage struct {
	content       []byte
	writes, syncs int
	err           error // of each write
}

func (m *countedImage) WriteAt(b []byte, off int64) (int, error) {
	m.writes++
	return copy(m.content[off:], b), m.err
}

func (m *countedImage) Sync() error {
	m.syncs++
	return nil
}

func (m *countedImage) Close() error { return nil }

func TestShortHolesSplitOnlyTheWritesOfARawImage(t *testing.T) {
	const size = 4 * gatherSize

	content := bytes.Repeat([]byte{1}, size)
	for cluster := range slices.Chunk(content, clusterSize) {
		clear(cluster[:sparse.Block])
	}
	clear(content[clusterSize : 2*clusterSize])

	for format, want := range map[diskprobe.Format]int{
		diskprobe.QCOW2: size/gatherSize + 1, // The long hole stays one.
		diskprobe.Raw:   size/clusterSize - 1,
	} {
		image := &countedImage{content: make([]byte, size)}
		w := blockWriter{writer: newGatherer(image, format), state: &PartialState{}}

		err := errors.Join(w.add(0, content), w.writer.Sync())
		if isSame := bytes.Equal(image.content, content); err != nil || !isSame || image.writes != want {
			t.Errorf("%s: got %d writes and %v, same content: %t; want %d writes", format, image.writes, err, isSame,
				want)
		}
	}
}

func TestNoCheckpointPassesAWriteThatFailedInTheBackground(t *testing.T) {
	image := &countedImage{content: make([]byte, gatherSize), err: syscall.ENOSPC}
	g := newGatherer(image, diskprobe.QCOW2)

	if _, err := g.WriteAt([]byte{1}, 0); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		if err := g.Sync(); !errors.Is(err, syscall.ENOSPC) || image.syncs > 0 {
			t.Errorf("got %v after %d flushes, want %v and no flush", err, image.syncs, syscall.ENOSPC)
		}
	}
}
