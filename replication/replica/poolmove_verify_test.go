package replica

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// lyingDisk is a disk that acknowledges all writes to the data of replicas, but lets store decide what happens.
type lyingDisk struct {
	vfs.Disk
	store func(f vfs.File, b []byte, off int64) error
}

type lyingFile struct {
	vfs.File
	d lyingDisk
}

func (d lyingDisk) Open(path string, grain int) (vfs.File, error) {
	f, err := d.Disk.Open(path, grain)
	if err != nil || filepath.Base(path) != fileData {
		return f, err
	}
	return lyingFile{f, d}, nil
}

func (f lyingFile) WriteAt(b []byte, off int64) error { return f.d.store(f.File, b, off) }

// TestMoveReadsBack: a replica does not move to a disk that does not keep what it has acknowledged, and stays whole.
func TestMoveReadsBack(t *testing.T) {
	for name, store := range map[string]func(vfs.File, []byte, int64) error{
		"it drops writes": func(vfs.File, []byte, int64) error { return nil },
		"it drops the end of a write": func(f vfs.File, b []byte, off int64) error {
			return f.WriteAt(b[:max(len(b)-blockSize, blockSize)], off)
		},
		"it changes a bit": func(f vfs.File, b []byte, off int64) error {
			b = slices.Clone(b)
			b[len(b)/2] ^= 1
			return f.WriteAt(b, off)
		},
		"it writes to another place": func(f vfs.File, b []byte,
			off int64) error {
			return f.WriteAt(b[:len(b)-blockSize], off+blockSize)
		},
	} {
		t.Run(name, func(t *testing.T) {
			k, err := newMovers(0)
			if err != nil {
				t.Fatal(err)
			}
			defer k.crash()
			to := k.node.pools[1]
			to.disk = lyingDisk{to.disk, store}
			if err := k.about(peer.BeginMove, 0); err != nil {
				t.Fatal(err)
			}
			if err := k.about(peer.ReadMove, 0); !errors.Is(err, ErrCorrupt) {
				t.Errorf("the first pass: %v", err)
			}
			if err := k.about(peer.SealMove, 0); err == nil {
				t.Error("the move was sealed")
			}
			k.moving = nil
			if err := errors.Join(k.about(peer.BeginMove, 0), k.check()); err != nil {
				t.Error(err)
			}
		})
	}
}
