package api

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// endless is a snapshot that is too large to be read to its end.
type endless struct{}

func (endless) Size() int64 { return 1 << 60 }
func (endless) Data(ctx context.Context, off, end int64, fn func(off, length int64) error) error {
	return fn(off, end-off)
}
func (endless) ReadAt(context.Context, []byte, int64) error { return nil }
func (endless) Close()                                      {}

func openEndless(context.Context, string, string) (SnapshotData, error) {
	return endless{}, nil
}

// TestHead: every call answers HEAD as it answers GET, but without a body. A HEAD request needs no Idempotency-Key,
// and leaves no entry in the event log.
func TestHead(t *testing.T) {
	token := sha256.Sum256([]byte("init"))
	f := &fake{leading: true, volumes: map[string]NewVolume{}, tokens: callers()}
	f.openSnapshot = openEndless
	s := newServer(f, func() [32]byte { return token })
	s.Metrics(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("metrics")) }))
	// net/http itself leaves out the body, and closes the connection when the fake back end panics.
	web := httptest.NewUnstartedServer(s)
	web.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	web.StartTLS()
	t.Cleanup(web.Close)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	t.Cleanup(client.CloseIdleConnections)
	status := func(method, path string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, web.URL+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer init")
		answer, err := client.Do(r)
		if err != nil {
			return 0
		}
		answer.Body.Close()
		return answer.StatusCode
	}
	answered := 0
	for _, c := range s.calls {
		method, path, _ := strings.Cut(c.pattern, " ")
		if method != http.MethodGet {
			continue
		}
		path = strings.NewReplacer("{", "", "}", "").Replace(path)
		want := 0
		if strings.HasSuffix(path, "/data") {
			want = http.StatusOK // a GET would never end
		} else {
			want = status(http.MethodGet, path)
		}
		if want == http.StatusOK {
			answered++
		}
		if got := status(http.MethodHead, path); got != want {
			t.Errorf("HEAD %s: %d, and GET: %d", path, got, want)
		}
	}
	if answered < 10 || len(f.did) != 0 {
		t.Errorf("%d calls were answered, and the event log has %q", answered, f.did)
	}
}
