package share

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// quietShare is a share whose client has made a directory, and may send that call again.
type quietShare struct {
	*Share
	w          *world
	call       nfs.Caller
	isExported atomic.Bool
}

func (s *quietShare) open() {
	device := handle{s.w, s.w.epoch}

	opened, err := Open(s.w.t.Context(), Config{Device: device, Catalog: device, Now: time.Now,
		MayExpireReplies: s.isExported.Load, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		s.w.t.Fatal(err)
	}

	s.w.t.Cleanup(func() { opened.Close(nil) })
	s.Share = opened
}

func (s *quietShare) send() error {
	_, err := s.Mkdir(s.w.t.Context(), s.call, nfs.Name{Dir: s.Root(), Name: "directory"}, mode())
	return err
}

func TestReplyLastsForItsLifetimeOfService(t *testing.T) {
	const outage = 10 * rpc.ReplyLifetime

	for name, interrupt := range map[string]func(s *quietShare){
		"no outage": func(*quietShare) {},
		"no leader": func(s *quietShare) {
			s.Close(nil)
			time.Sleep(outage)
			s.open()
		},
		"no export": func(s *quietShare) {
			s.isExported.Store(false)
			time.Sleep(outage)
			s.isExported.Store(true)
		},
		"a volume that hangs": func(s *quietShare) {
			s.w.delay.Store(int64(outage))
			time.Sleep(outage)
			s.w.delay.Store(0)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &quietShare{w: newWorld(t, 1<<20, 1), call: newClient(1).next()}
			s.w.dead = false
			s.isExported.Store(true)
			s.open()

			time.Sleep(time.Second)
			if err := s.send(); err != nil {
				t.Fatal(err)
			}

			interrupt(s)
			time.Sleep(rpc.ReplyLifetime)
			if err := s.send(); err != nil {
				t.Errorf("%s: the retransmission got %v, want the first answer", name, err)
			}

			time.Sleep(2 * agingInterval)
			if err := s.send(); !errors.Is(err, nfs3.ErrExist) {
				t.Errorf("%s: the late call got %v, want that it is executed, and finds the directory", name, err)
			}
		})
	}
}

func TestExpiryKeepsYoungerRepliesAndChangesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, _, client := fixture(t, 1<<20)
		for i := range 2 * expiryStep {
			touch(t, s, client, fmt.Sprint(i))
		}

		time.Sleep(rpc.ReplyLifetime/2 + time.Second) // not at the instant in which the replies age
		touch(t, s, client, "young")
		changed := w.now().Latest()
		time.Sleep(rpc.ReplyLifetime)

		if oldest, newest := w.now().ReplyNumbers(); oldest != newest || newest == 0 {
			t.Errorf("the replies %d to %d are left, want only the newest", oldest, newest)
		}
		if got := w.now().Latest(); got != changed {
			t.Errorf("the tree's last change is at %d, want %d, so that schedules see none", got, changed)
		}
		w.check()
	})
}
