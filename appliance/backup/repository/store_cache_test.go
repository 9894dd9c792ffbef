package repository

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/kopia/kopia/repo/blob"
)

const cachedObjectSize = 1000

// smallDisk has a cache, and counts its downloads.
type smallDisk struct {
	*cache
	t         *testing.T
	capacity  int64 // what the cache may take
	downloads int
}

func newSmallDisk(t *testing.T, capacity int64) *smallDisk {
	d := &smallDisk{cache: newCache(t.TempDir(), "0123456789abcdef"), t: t, capacity: capacity}
	d.spare = func() int64 { return d.capacity - d.used() }

	return d
}

func (d *smallDisk) used() int64 {
	files, err := os.ReadDir(d.dir)
	if err != nil {
		d.t.Fatal(err)
	}

	return int64(len(files)) * cachedObjectSize
}

func (d *smallDisk) readRange(object int) error {
	_, err := d.get(blob.ID(fmt.Sprint("q", object)), 10, 10, func() ([]byte, error) {
		d.downloads++
		return make([]byte, cachedObjectSize), nil
	})

	return err
}

func TestCacheTakesOnlySpareSpaceAndGivesItBack(t *testing.T) {
	d := newSmallDisk(t, 10*cachedObjectSize)

	for object := range 60 {
		if object == 30 {
			d.capacity = 3 * cachedObjectSize // The catalog has grown.
		}

		err := errors.Join(d.readRange(object), d.readRange(object))
		if err != nil {
			t.Fatal(err)
		}

		if d.used() > d.capacity || d.downloads != object+1 {
			t.Fatalf("expected at most %d bytes and %d downloads, got %d and %d", d.capacity, object+1, d.used(),
				d.downloads)
		}
	}
}

func TestCacheWithoutSpaceDownloadsNoWholeObjectsForRanges(t *testing.T) {
	d := newSmallDisk(t, cachedObjectSize-1)

	err := d.readRange(1)
	if err != nil {
		t.Fatal(err)
	}

	err = d.readRange(1)
	if !errors.Is(err, errNoCacheSpace) || d.downloads != 1 || d.used() != 0 {
		t.Fatalf("expected errNoCacheSpace after one download, got %v after %d, with %d bytes used", err, d.downloads,
			d.used())
	}

	d.capacity = cachedObjectSize

	err = d.readRange(1)
	if err != nil || d.used() != cachedObjectSize {
		t.Errorf("expected the object to be cached when there is space again, got %v and %d bytes", err, d.used())
	}
}
