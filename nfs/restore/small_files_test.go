package restore

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// countedVolume counts what a share asks of its volume. A commit takes some time, as that of Raft does.
type countedVolume struct {
	*volume
	commits, replies, transfers, guestWrites atomic.Int64
}

func (v *countedVolume) Propose(ctx context.Context, b filetree.Batch) ([]filetree.Result, error) {
	v.commits.Add(1)
	for _, op := range b.Ops {
		if op.Reply != (filetree.Key{}) {
			v.replies.Add(1)
		}
	}

	await.Sleep(ctx, 5*time.Millisecond)

	return v.volume.Propose(ctx, b)
}

func (v *countedVolume) Submit(r *block.Request) {
	if len(r.Data) > 0 {
		v.transfers.Add(1)
	}
	if r.Op == block.Write && r.Owner != (blockwriter.Filling{}) {
		v.guestWrites.Add(1)
	}

	v.volume.Submit(r)
}

// countedSource counts the queries for holes.
type countedSource struct {
	Source
	queries atomic.Int64
}

func (s *countedSource) NextData(ctx context.Context, f nfs.Ref, off uint64) (uint64, int, error) {
	s.queries.Add(1)
	return s.Source.NextData(ctx, f, off)
}

func TestSmallFilesShareCommitsAndTakeOneWriteEach(t *testing.T) {
	const files = 600

	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for i := range files {
			if i%30 == 0 {
				w.mkdir(fmt.Sprint(i / 30))
			}
			w.write(fmt.Sprintf("%d/%d", i/30, i), strings.Repeat("x", 1+5*i))
		}

		v := &countedVolume{volume: &volume{disk: make([]byte, size), tree: filetree.New(size, 7, 1000)}}
		live, err := share.Open(t.Context(), share.Config{ID: ids.Volume{6}, Device: v, Catalog: v, Now: time.Now,
			Log: slog.New(slog.DiscardHandler)})
		w.must(err)
		defer live.Close(nil)

		source := &countedSource{Source: w.past()}
		_, err = Run(t.Context(), Config{Source: source, Live: live, IsSoleWriter: true,
			LiveRef: func(nfs.Ref) nfs.Ref { return nfs.Ref{} }})
		w.must(err)

		for _, count := range []struct {
			what      string
			got, most int64
		}{
			{"commits", v.commits.Load(), files / 10},
			{"reads and writes", v.transfers.Load(), files},
			{"writes that the throttle takes for those of guests", v.guestWrites.Load(), 0},
			{"recorded replies", v.replies.Load(), 0},
			{"queries for holes", source.queries.Load(), 0},
		} {
			if count.got > count.most {
				t.Errorf("got %d %s for %d files, want at most %d", count.got, count.what, files, count.most)
			}
		}

		if diff := cmp.Diff(dump(t, w), dump(t, live)); diff != "" {
			t.Errorf("the restored share differs (-want +got):\n%s", diff)
		}
	})
}
