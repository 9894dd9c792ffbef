package shares

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// TestEndPoint: if the end of a snapshot attempt comes late, the share's next attempt continues. If it comes before the
// attempt has begun, the attempt does not begin.
func TestEndPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, ctx := ids.Volume{1}, t.Context()
		f := &forest{tree: filetree.New(16<<20, 7, 1000), bytes: map[ids.ID]*disk{}}
		s := New(f.config(&exported{exports: map[ids.Volume]*nfs.Export{v: export(v, 24)}}))
		defer s.Close()
		s.Lead(true)
		s.Serve(v, 1, &disk{b: make([]byte, 16<<20)})
		if _, err := s.ByShare(ctx, v); err != nil {
			t.Fatal(err)
		}
		first, second, third := ids.New(), ids.New(), ids.New()
		if err := s.SaveTree(ctx, v, first); err != nil {
			t.Fatal(err)
		}
		s.EndPoint(v, first)
		if err := s.SaveTree(ctx, v, second); err != nil {
			t.Fatal(err)
		}
		s.EndPoint(v, first)
		if err := s.Freeze(v, second, time.Second); err != nil {
			t.Error("the end of the first cut has ended the second one:", err)
		} else if _, err := s.Thaw(v, second); err != nil {
			t.Error(err)
		}
		s.EndPoint(v, second)
		s.EndPoint(v, third)
		if err := s.SaveTree(ctx, v, third); !errors.Is(err, share.ErrFreezeTimeout) {
			t.Error("a cut has begun after its end:", err)
		}
	})
}
