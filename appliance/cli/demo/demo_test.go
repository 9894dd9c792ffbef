package demo

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
)

// memory is a disk in memory that the test can stop.
type memory struct {
	mu   sync.Mutex
	b    []byte
	hold chan struct{}
}

func (m *memory) wait() {
	m.mu.Lock()
	h := m.hold
	m.mu.Unlock()
	time.Sleep(time.Millisecond)
	if h != nil {
		<-h
	}
}
func (m *memory) ReadAt(_ context.Context, p []byte, off int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	copy(p, m.b[off:])
	return nil
}
func (m *memory) WriteAt(_ context.Context, p []byte, off int64) error {
	m.wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	copy(m.b[off:], p)
	return nil
}

func TestLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &memory{b: make([]byte, 1<<20)}
		l := drill.NewLoad(m, 4096, 100, 1)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- l.Run(ctx, time.Minute) }()
		time.Sleep(time.Second)
		killed := time.Now()
		m.mu.Lock()
		m.hold = make(chan struct{})
		m.mu.Unlock()
		time.Sleep(2 * time.Second)
		m.mu.Lock()
		close(m.hold)
		m.hold = nil
		m.mu.Unlock()
		time.Sleep(time.Second)
		cancel()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		if g := l.LongestPause(killed); g < 1900*time.Millisecond || g > 2100*time.Millisecond {
			t.Fatal(g)
		}
		if n, err := l.Verify(t.Context()); err != nil || n != 96 {
			t.Fatal(n, err)
		}
		m.b[4096+7*drill.BlockSize+100]++
		_, err := l.Verify(t.Context())
		if !errors.Is(err, drill.ErrLost) || !strings.Contains(err.Error(), "block 7 ") {
			t.Fatal(err)
		}
	})
}

func TestImage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "image")
	data := bytes.Repeat([]byte("0123456"), 300000)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	m := &memory{b: bytes.Repeat([]byte{0xff}, 4<<20)}
	i, err := openImage(path, 4<<20)
	if err != nil {
		t.Fatal(err)
	}
	none := func(int64) {}
	if err := i.copyTo(t.Context(), m, none); err != nil || !bytes.Equal(m.b[:len(data)], data) {
		t.Fatal(err)
	}
	if err := i.compare(t.Context(), m, none); err != nil {
		t.Fatal(err)
	}
	m.b[len(data)-1]++
	if err := i.compare(t.Context(), m, none); !errors.Is(err, errDiffers) {
		t.Fatal(err)
	}
	for _, bad := range []struct {
		path  string
		space int64
		want  string
	}{{path, 1 << 20, "has space for 1048576"}, {filepath.Dir(path), 1 << 30, "not a regular file"},
		{path + "x", 1, "no such file"}} {
		if _, err := openImage(bad.path, bad.space); !errors.Is(err, errImage) ||
			!strings.Contains(err.Error(), bad.want) {
			t.Error(err)
		}
	}
}
