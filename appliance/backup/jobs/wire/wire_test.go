package wire

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/fault"
)

var errFull = fault.Named("full", fault.Conflict, "it is full", "make room")

const (
	fill  Method[int, None]      = "fill" // answers with so many bytes, each of which is that number
	back  Method[string, string] = "back" // asks the caller's echo
	echo  Method[string, string] = "echo"
	fails Method[None, None]     = "fails"
	waits Method[None, None]     = "waits"
)

func connect(t *testing.T) (caller, callee *Endpoint) {
	a, b := net.Pipe()
	ours, theirs := Handlers{}, Handlers{}
	Handle(ours, echo, func(_ context.Context, s string) (string, error) { return s + s, nil })
	Handle(theirs, back, func(_ context.Context, s string) (string, error) { return Call(callee, echo, s) })
	HandleFetch(theirs, fill, func(_ context.Context, n int) (None, []byte, error) {
		return None{}, append(block.Get(n)[:0], bytes.Repeat([]byte{byte(n)}, n)...), nil
	})
	Handle(theirs, fails, func(context.Context, None) (None, error) {
		return None{}, fault.In("size", fmt.Errorf("writing: %w", errFull))
	})
	Handle(theirs, waits, func(ctx context.Context, _ None) (None, error) { <-ctx.Done(); return None{}, nil })
	caller, callee = Open(a, ours), Open(b, theirs)
	t.Cleanup(func() { caller.Close(); caller.Wait(); callee.Wait() })
	return caller, callee
}

// TestCalls: calls go both ways at the same time, and each caller gets its own bytes.
func TestCalls(t *testing.T) {
	e, _ := connect(t)
	var work sync.WaitGroup
	for i := range 50 {
		work.Go(func() {
			size, b := i*1001, make([]byte, 1<<16)
			_, n, err := Fetch(e, fill, size, b)
			if err != nil || !bytes.Equal(b[:n], bytes.Repeat([]byte{byte(size)}, size)) {
				t.Errorf("%d bytes instead of %d: %v", n, size, err)
			}
			if got, err := Call(e, back, "a"); got != "aa" {
				t.Errorf("%q, %v", got, err)
			}
		})
	}
	work.Wait()
}

// TestErrors: an error keeps all that programs and people need, and the connection goes on.
func TestErrors(t *testing.T) {
	e, _ := connect(t)
	if _, err := Call(e, echo, ""); err == nil || errors.Is(err, ErrClosed) {
		t.Errorf("a method that is not known: %v", err)
	}
	_, err := Call(e, fails, None{})
	kind, hint := fault.Of(err)
	_, field := fault.Facts(err)
	if !errors.Is(err, errFull) || errors.Is(err, io.EOF) || kind != fault.Conflict || hint != "make room" ||
		field != "size" || err.Error() != "writing: it is full" {
		t.Errorf("%v, %v, %q, %q", err, kind, hint, field)
	}
}

// TestEnd: a response that does not fit the buffer ends the connection, and with it all calls and handlers.
func TestEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, other := connect(t)
		waited := make(chan error)
		go func() { _, err := Call(e, waits, None{}); waited <- err }()
		synctest.Wait()
		_, _, err := Fetch(e, fill, 10, make([]byte, 9))
		if cut := <-waited; !errors.Is(err, ErrClosed) || !errors.Is(cut, ErrClosed) {
			t.Errorf("%v, %v", err, cut)
		}
		other.Wait()
	})
}

// FuzzFrames: whatever arrives, the endpoint neither panics nor hangs.
func FuzzFrames(f *testing.F) {
	head := "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00"
	for _, seed := range []string{"Q" + head + "\x00{}", "Q" + head + "\x00[]", "A" + head + "\x01{}x", "X" + head} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		e := Open(struct {
			io.ReadCloser
			io.Writer
		}{io.NopCloser(bytes.NewReader(b)), io.Discard}, Handlers{})
		_, _, _ = Fetch(e, fill, 1, make([]byte, 1))
		e.Wait()
	})
}
