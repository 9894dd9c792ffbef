package catalog

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func twoShares() *State {
	s := Empty()
	s.Upgraded = Version
	for _, id := range []ids.Volume{{1}, {2}} {
		s.Volumes[id] = Volume{ID: id, Share: true, InSync: []Place{{}}}
		s.setTree(id, filetree.New(1<<20, uint32(id[0]), 1000))
	}
	return s
}

// TestReadSnapshot: a stream gives the state that was written. If it is cut, changed or longer, it is refused. Its own
// errors are not taken for corruption.
func TestReadSnapshot(t *testing.T) {
	b, broken := snapshot(t, twoShares()), errors.New("the connection is lost")
	s, err := ReadSnapshot(iotest.OneByteReader(bytes.NewReader(b)), nil)
	if err != nil || !bytes.Equal(snapshot(t, s), b) || SnapshotVersion(b[:SnapshotVersionSize]) != Version {
		t.Fatal("another state came back", err)
	}
	if s, err := VerifySnapshot(b); err != nil || len(s.Volumes) != 2 || s.Trees != nil {
		t.Fatal(s, err)
	}
	for i := range b {
		changed := bytes.Clone(b)
		changed[i]--
		for what, p := range map[string][]byte{"changed": changed, "cut": b[:i], "longer": append(b[:len(b):len(b)],
			0)} {
			if _, err := ReadSnapshot(bytes.NewReader(p), nil); !errors.Is(err, ErrSnapshot) {
				t.Fatalf("%s at byte %d: %v", what, i, err)
			}
		}
		if _, err := ReadSnapshot(io.MultiReader(bytes.NewReader(b[:i]), iotest.ErrReader(broken)),
			nil); err != broken {
			t.Fatalf("an error at byte %d: %v", i, err)
		}
	}
	b[SnapshotVersionSize-1]++
	if _, err := ReadSnapshot(bytes.NewReader(b), nil); !errors.Is(err, ErrNewer) {
		t.Fatal(err)
	}
}

// FuzzReadSnapshot: the checksum of a stream comes last, so arbitrary bytes reach all of its decoding.
func FuzzReadSnapshot(f *testing.F) {
	f.Add(snapshot(f, twoShares()))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := ReadSnapshot(bytes.NewReader(b), nil)
		if _, other := VerifySnapshot(b); (err == nil) != (other == nil) {
			t.Fatal(err, other)
		}
	})
}
