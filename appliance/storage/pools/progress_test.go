package pools

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestLargePoolAtStart: the start waits for a pool whose disk makes progress, and calls it silent only if it stops.
func TestLargePoolAtStart(t *testing.T) {
	for name, c := range map[string]struct {
		steps int
		hangs bool
		took  time.Duration
		want  error // why it is not open after the start
	}{
		"large":                  {steps: 12, took: 24 * time.Second},
		"too large for the wait": {steps: 40, took: loadTimeout, want: errLoading},
		"hangs in the end":       {steps: 12, hangs: true, took: 24*time.Second + openTimeout, want: errOpening},
	} {
		t.Run(name, func(t *testing.T) {
			dir, all := t.TempDir(), map[string]ids.Pool{"/small": ids.NewPool(), "/large": ids.NewPool()}
			b, err := json.Marshal(all)
			if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "pools"), b, 0o600)); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				answers := make(chan struct{})
				d := &disks{large: map[string]int{"/large": c.steps}, ids: all, tries: map[string]int{}}
				if c.hangs {
					d.hangs = map[string]chan struct{}{"/large": answers}
				}
				p, start := d.pools(dir), time.Now()
				if err := p.OpenAll(nil); err != nil || (time.Since(start)-c.took).Abs() > loadPoll {
					t.Errorf("the start has taken %v: %v", time.Since(start), err)
				}
				if m := p.Missing(); (len(m) == 0) != (c.want == nil) || len(m) > 0 && !errors.Is(m[0].Err, c.want) {
					t.Errorf("missing: %+v", m)
				}
				close(answers)
				ctx, cancel := context.WithCancel(t.Context())
				var work sync.WaitGroup
				work.Go(func() { looptest.Run(ctx, p.Loops(func() {})) })
				time.Sleep(time.Minute)
				cancel()
				work.Wait()
				if p.Close(); len(d.Pools()) != 2 {
					t.Errorf("open: %+v", d.Pools())
				}
			})
		})
	}
}
