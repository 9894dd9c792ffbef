package repository

import (
	"bytes"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestDownloadLimit: many readers together keep the limit in each second, and a whole object is read at its pace.
func TestDownloadLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		asked, object, began := map[int64]int{}, make([]byte, 2*mib), time.Now()
		s := newStore(bucketOf(t, Config{}, func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if asked[time.Now().Unix()]++; asked[time.Now().Unix()] > mib/minChunk+1 {
				t.Error("a second has too many requests")
			}
			http.ServeContent(w, r, "", began, bytes.NewReader(object))
		}), Config{DownloadLimit: mib, Timeout: 3 * time.Second}, Hooks{})
		get := func(n int64) {
			if _, err := s.download(t.Context(), "p1", 0, n); err != nil {
				t.Error(err)
			}
		}
		var work sync.WaitGroup
		for range 32 {
			work.Go(func() { get(minChunk) })
		}
		work.Wait()
		if get(-1); time.Since(began).Round(time.Second) != 10*time.Second {
			t.Errorf("10 MiB have taken %v", time.Since(began))
		}
	})
}
