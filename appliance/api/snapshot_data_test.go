package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
)

// past is a snapshot with a hole in the middle.
type past struct {
	b     []byte
	fails int64 // offset at which reading fails once, as if the node were lost; 0: never
	mu    sync.Mutex
	open  int
}

const hole = 3 << 20 // length in bytes of the hole, which begins at 1 MiB

func (p *past) Size() int64 { return int64(len(p.b)) }
func (p *past) Close()      { p.mu.Lock(); p.open--; p.mu.Unlock() }
func (p *past) Data(_ context.Context, off, end int64, fn func(off, length int64) error) error {
	for _, r := range [][2]int64{{0, 1 << 20}, {1<<20 + hole, p.Size()}} {
		if lo, hi := max(r[0], off), min(r[1], end); lo < hi {
			if err := fn(lo, hi-lo); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *past) ReadAt(_ context.Context, b []byte, off int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fails > 0 && off >= p.fails {
		p.fails = 0
		return errors.New("lost")
	}
	copy(b, p.b[off:])
	return nil
}

// reading is the back end of a leader that has the snapshot.
type reading struct {
	s *past
}

func (r *reading) OpenSnapshot(ctx context.Context, volume, snapshot string) (SnapshotData, error) {
	if CallerOf(ctx).From == "" { // without the caller's name, a token that was revoked meanwhile could still read
		return nil, Errorf(ErrRole, "", "another node asks, and does not say for whom")
	}
	if volume != "vm 1" || snapshot != "a:b" {
		return nil, Errorf(ErrNotFound, "", "there is no %s of %s", snapshot, volume)
	}
	r.s.mu.Lock()
	r.s.open++
	r.s.mu.Unlock()
	return r.s, nil
}

// TestReadSnapshot: a client gets the snapshot's exact bytes from whichever node it asks, also when the node that
// reads is lost in the middle, and also when it asks for a part only.
func TestReadSnapshot(t *testing.T) {
	p := &past{b: make([]byte, 8<<20+512)}
	rand.NewChaCha8([32]byte{2}).Read(p.b)
	clear(p.b[1<<20 : 1<<20+hole])
	w := newWorld(t)
	w.a.openSnapshot = (&reading{s: p}).OpenSnapshot
	c := w.client(t, w.bs.Listener.Addr().String())
	for i, x := range []struct{ off, n, fails int64 }{{0, -1, 0}, {0, -1, 5 << 20}, {512, 1 << 20, 0},
		{2 << 20, 3 << 20, 0}, {int64(len(p.b)), -1, 0}, {0, -1, 0}, {0, -1, 5 << 20}} {
		if i == 5 {
			c = w.client(t, w.as.Listener.Addr().String())
		}
		c.Retry = 10 * time.Second
		p.fails = x.fails
		want := p.b[x.off:]
		if x.n >= 0 {
			want = want[:x.n]
		}
		got, sent := make([]byte, len(want)), 0
		at, err := c.ReadSnapshot(t.Context(), "vm 1", "a:b", x.off, x.n, func(off int64, b []byte) error {
			sent += len(b)
			copy(got[off-x.off:], b)
			return nil
		})
		if err != nil || at != x.off+int64(len(want)) || !bytes.Equal(got, want) {
			t.Errorf("%+v: up to %d: %v", x, at, err)
		}
		if x.off == 0 && sent > len(want)-hole {
			t.Errorf("%+v: zeros were sent", x)
		}
	}
	for _, q := range []string{"", "?offset=1048064&length=4096"} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet,
			w.as.URL+"/v1/volumes/vm%201/snapshots/a:b/data"+q, nil)
		r.Header.Set("Authorization", "Bearer "+w.token)
		resp, err := c.http.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		want := p.b
		if q != "" {
			want = p.b[1048064:][:4096]
		}
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("data%s: %d bytes, not %d: %v", q, len(got), len(want), err)
		}
	}
	stop := errors.New("the disk is full")
	if _, err := c.ReadSnapshot(t.Context(), "vm 1", "a:b", 0, -1,
		func(int64, []byte) error { return stop }); err != stop {
		t.Error(err)
	}
	if _, err := c.ReadSnapshot(t.Context(), "vm 1", "a:b", 100, -1, nil); !errors.Is(err, ErrInvalid) {
		t.Error(err)
	}
	if _, err := c.ReadSnapshot(t.Context(), "vm 1", "x", 0, -1, nil); !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
	// The client may have its whole answer a moment before the node closes the snapshot.
	if !await.Within(t.Context(), 10*time.Second, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.open == 0
	}) {
		t.Error("a snapshot is open still")
	}
}
