package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kopia/kopia/repo/blob"
	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/internal/porttest"
)

const mib = 1 << 20

// badLink is a backend behind an unreliable link, and discards what it gets. The link carries 2.5 MiB a second, and
// goes down for a while after each so many bytes.
type badLink struct {
	memoryBackend
	each int // 0: it never breaks
	away time.Duration

	guard   sync.Mutex // guards what follows
	sent    int
	breaks  int
	back    time.Time     // when the last break ends
	free    time.Time     // when it has carried all that it has got
	seconds map[int64]int // the bytes of each second
}

// carry returns when n bytes have arrived, and how many disconnects there were until then. It returns -1 while the link
// is down.
func (l *badLink) carry(n int) (arrived time.Time, breaks int) {
	l.guard.Lock()
	defer l.guard.Unlock()
	now := time.Now()
	if now.Before(l.back) {
		return now, -1
	}
	if l.sent += n; l.each > 0 && l.sent/l.each > l.breaks {
		l.breaks, l.back = l.breaks+1, now.Add(l.away)
	}
	l.seconds[now.Unix()] += n
	l.free = now.Add(max(l.free.Sub(now), 0) + time.Duration(n)*time.Second/(5*mib/2))
	return l.free, l.breaks
}

func (l *badLink) put(_ context.Context, _ blob.ID, data blob.Bytes) error {
	in, b := data.Reader(), make([]byte, 256<<10)
	_, began := l.carry(0)
	for {
		n, err := in.Read(b)
		if err == io.EOF {
			return nil
		}
		arrived, breaks := l.carry(n)
		if time.Sleep(time.Until(arrived)); err != nil || breaks != began || breaks < 0 {
			return errors.Join(err, ErrUnreachable)
		}
	}
}

// sendPacks sends packs of 20 MiB as a backup does.
func (l *badLink) sendPacks(ctx context.Context, c Config, n int) error {
	l.seconds = map[int64]int{}
	s, pack := newStore(l, c, Hooks{}), make(byteBlob, 20*mib)
	s.opened.Store(true)
	var work errgroup.Group
	for range n {
		work.Go(func() error { return s.PutBlob(ctx, "p1", pack, blob.PutOptions{}) })
	}
	return work.Wait()
}

// TestDisconnects: a job waits for a link that is down, and sends little twice. It gives up after
// Config.ReconnectTimeout.
func TestDisconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, each := range []int{90 * mib, 70 * mib} {
			l := &badLink{each: each, away: 2 * time.Minute}
			noError(t, l.sendPacks(t.Context(), Config{ReconnectTimeout: 5 * time.Minute}, 30))
			if times := float64(l.sent) / (600 * mib); times > 1.3 {
				t.Errorf("with a break after each %d MiB, the data were sent %.2f times", each/mib, times)
			} else {
				t.Logf("%d MiB: %.2f times", each/mib, times)
			}
		}
		l, began := &badLink{each: mib, away: time.Hour}, time.Now()
		wantError(t, l.sendPacks(t.Context(), Config{ReconnectTimeout: 5 * time.Minute}, 1), ErrUnreachable)
		if took := time.Since(began); took < 5*time.Minute || took > 6*time.Minute {
			t.Errorf("it has given up after %v", took)
		}
	})
}

// TestSilentDisconnect: a call that hangs is made again, but only if its first attempt has ended.
func TestSilentDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(&memoryBackend{}, Config{ReconnectTimeout: 5 * time.Minute}, Hooks{})
		s.opened.Store(true)
		var tries atomic.Int32
		noError(t, s.callNoResult(t.Context(), func(ctx context.Context) error {
			if tries.Add(1) == 1 {
				<-ctx.Done()
			}
			return ctx.Err()
		}))
		release := make(chan struct{})
		defer close(release)
		wantError(t, s.callNoResult(t.Context(), func(context.Context) error { tries.Add(1); <-release; return nil }),
			ErrHangs)
		if tries.Load() != 3 {
			t.Errorf("%d tries", tries.Load())
		}
	})
}

// TestLimit: the limit holds in each second, and is used. A slow upload does not count as one that hangs.
func TestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, limit := range []int{mib, 20 << 10} {
			l, began := &badLink{}, time.Now()
			noError(t, l.sendPacks(t.Context(), Config{Limit: int64(limit)}, 2))
			most := 0
			for _, n := range l.seconds {
				most = max(most, n)
			}
			if rate := 40 * mib / time.Since(began).Seconds(); most > limit*5/4 || rate < float64(limit)*0.95 {
				t.Errorf("the limit is %d, the busiest second has %d bytes, and the mean is %.0f", limit, most, rate)
			}
		}
	})
}

// TestSlowDown: a server takes 200 requests a second, and refuses the others. 128 readers all get their chunks, and
// few requests are refused. None is sent in the time that the server has asked for.
func TestSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		seconds, refused, began := map[int64]int{}, 0, time.Now()
		b := bucketOf(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
			came := time.Now()
			time.Sleep(20 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			if at := came.Sub(began); at > time.Second && at < 3*time.Second {
				t.Errorf("a request came after %v", at)
			}
			if seconds[came.Unix()]++; seconds[came.Unix()] <= 200 {
				fmt.Fprint(w, "x")
				return
			}
			if refused++; refused == 1 {
				w.Header().Set("Retry-After", "3")
			}
			refuse(http.StatusServiceUnavailable, "SlowDown", "")(w, nil)
		})
		s := newStore(b, Config{ReconnectTimeout: 5 * time.Minute}, Hooks{})
		s.opened.Store(true)
		var work errgroup.Group
		work.SetLimit(128)
		for range 1000 {
			work.Go(func() error { _, err := s.download(t.Context(), "p1", 0, 1); return err })
		}
		noError(t, work.Wait())
		if took := time.Since(began); refused > 800 || took > 30*time.Second {
			t.Errorf("%d requests were refused, and it took %v", refused, took)
		}
	})
}

// TestProxy: a bucket is reached through the proxy, unless it answers directly in a private network.
func TestProxy(t *testing.T) {
	near, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer near.Close()
	named := &url.URL{Scheme: "http", Host: "proxy.example"}
	var got []*url.URL
	for _, host := range []string{near.Addr().String(), porttest.Reserve(t, "127.0.0.1")} {
		via, err := proxyUnlessPrivate(http.ProxyURL(named))(&http.Request{URL: &url.URL{Host: host}})
		noError(t, err)
		got = append(got, via)
	}
	if !slices.Equal(got, []*url.URL{nil, named}) {
		t.Error(got)
	}
}
