package nfs

import (
	"context"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// laggingExports is the list of a node that serves no share.
type laggingExports struct {
	Exports
	known []*Export
}

func (x *laggingExports) All() []*Export { return x.known }

func TestLaggingNodeGivesNoFinalRefusal(t *testing.T) {
	s := &Server{cfg: Config{Exports: &laggingExports{}, Current: func(context.Context) bool { return false }}}

	for name, err := range map[string]error{
		"MNT":       s.mnt(t.Context(), &rpc.Call{}, "/new", &rpc.Reply{}),
		"EXPORT":    s.mount(t.Context(), callOf(mountExport), &rpc.Reply{}),
		"SM_NOTIFY": s.releaseClientLocks(t.Context(), &rpc.Call{}, "client", 1),
	} {
		if !errors.Is(err, errExportsLag) {
			t.Errorf("%s: expected no reply because of %q, but got %v", name, errExportsLag, err)
		}
	}
}

func callOf(proc uint32) *rpc.Call {
	call := &rpc.Call{}
	call.Proc = proc

	return call
}

func TestMountLooksAgainAfterCatchingUp(t *testing.T) {
	for path, want := range map[string]error{"/new": nil, "/none": nfs3.ErrNoEnt} {
		exports := &laggingExports{}
		s := &Server{cfg: Config{Exports: exports, Current: func(context.Context) bool {
			exports.known = []*Export{{Path: "/new"}}
			return true
		}}}

		_, _, err := s.exportOfPath(t.Context(), path)
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", path, err, want)
		}
	}
}
