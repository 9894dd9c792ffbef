package groups

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// TestCache: if several calls need the groups of a user, they are looked up once, and again after five minutes. While
// the directory service does not answer, the old result is used.
func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		answer, fails := []uint32{20, 21}, error(nil)
		c := newCache(quiet(), func(ctx context.Context, uid uint32) ([]uint32, error) {
			asked++
			time.Sleep(time.Second) // in the synctest bubble's time
			return answer, fails
		})
		is := func(what string, calls int, want ...uint32) {
			t.Helper()
			if got := c.Of(t.Context(), 7); !slices.Equal(got, want) || asked != calls {
				t.Errorf("%s: %v after %d look-ups, want %v after %d", what, got, asked, want, calls)
			}
		}
		both := make(chan []uint32)
		go func() { both <- c.Of(t.Context(), 7) }()
		synctest.Wait()
		is("two at once", 1, 20, 21)
		if got := <-both; len(got) != 2 {
			t.Error(got)
		}
		answer = []uint32{22}
		time.Sleep(4 * time.Minute)
		is("within five minutes", 1, 20, 21)
		time.Sleep(2 * time.Minute)
		go func() { both <- c.Of(t.Context(), 7) }()
		synctest.Wait()
		is("while it is looked up anew", 2, 20, 21)
		if got := <-both; !slices.Equal(got, answer) {
			t.Error(got)
		}
		fails = errors.New("no answer")
		time.Sleep(6 * time.Minute)
		is("no answer", 3, 22)
		is("not asked at once again", 3, 22)
		fails = nil
		time.Sleep(time.Minute)
		is("again", 4, 22)
	})
}

// TestStuck: a directory service that hangs delays a call by five seconds at most.
func TestStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(quiet(), func(ctx context.Context, _ uint32) ([]uint32, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		begun := time.Now()
		all := make(chan []uint32)
		for uid := range uint32(12) {
			go func() { all <- c.Of(t.Context(), uid) }()
		}
		for range 12 {
			if got := <-all; got != nil {
				t.Error(got)
			}
		}
		if took := time.Since(begun); took != lookupTimeout {
			t.Error(took)
		}
	})
}

func TestBound(t *testing.T) {
	c := newCache(quiet(), func(context.Context, uint32) ([]uint32, error) { return []uint32{1}, nil })
	for uid := range uint32(maxUsers + 100) {
		if got := c.Of(t.Context(), uid); len(got) != 1 {
			t.Fatal(uid, got)
		}
	}
	if len(c.users) != maxUsers {
		t.Error(len(c.users))
	}
}

// TestByID looks up users of this machine.
func TestByID(t *testing.T) {
	if _, err := exec.LookPath("id"); err != nil {
		t.Skip("the program id is missing (Debian package coreutils)")
	}
	if got, err := runIDCommand(t.Context(), 0); err != nil || !slices.Contains(got, 0) {
		t.Error("root:", got, err)
	}
	if got, err := runIDCommand(t.Context(), 4_000_000_001); err == nil {
		t.Error("nobody:", got)
	}
	if got, err := parse("1 x"); err == nil {
		t.Error(got)
	}
}
