package effects

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/nfsclient/nfstest"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// host uses one volume, with the addresses and the credentials that it got at first. It learns of no change.
type host interface {
	// write makes one attempt, and logs in where it has no session.
	write(context.Context) error
	// logOut ends the sessions. The next write needs new ones.
	logOut(context.Context)
	close(context.Context)
	// canFollow is false for a host that knows only the portal of the node that serves it.
	canFollow() bool
}

type iscsiHost struct {
	login    initiator.Config
	lun      int
	portals  []string
	sessions []*initiator.Session // one for each portal; nil: there is none

	hasOneNode   bool // it knows only the own portal of one node
	hasWritten   bool
	isRedirected bool // that node has sent its first login elsewhere
}

func newISCSIHost(name, target string, lun int, portals []string) *iscsiHost {
	login := initiator.Config{Initiator: "iqn.2026-11.test:" + name, Target: target, Log: slog.New(slog.DiscardHandler)}

	return &iscsiHost{login: login, lun: lun, portals: portals, sessions: make([]*initiator.Session, len(portals))}
}

func (h *iscsiHost) canFollow() bool { return !h.hasOneNode || h.isRedirected }

// write tries all paths, because multipath software keeps each of them logged in.
func (h *iscsiHost) write(ctx context.Context) error {
	var results []error
	for path := range h.portals {
		results = append(results, h.writeBy(ctx, path))
	}

	if slices.Contains(results, nil) {
		h.hasWritten = true

		return nil
	}

	return errors.Join(results...)
}

func (h *iscsiHost) writeBy(ctx context.Context, path int) (err error) {
	if h.sessions[path] == nil || h.sessions[path].Err() != nil {
		h.sessions[path], err = h.logIn(ctx, path)
		if err != nil {
			return err
		}
	}

	for {
		err = writeFirstBlocks(ctx, h.sessions[path], h.lun)

		refusal, isRefused := errors.AsType[*initiator.StatusError](err)
		if !isRefused || refusal.Sense.Key != initiator.KeyUnitAttention {
			return err
		}
	}
}

// logIn follows one redirection.
func (h *iscsiHost) logIn(ctx context.Context, path int) (*initiator.Session, error) {
	login := h.login
	login.Portal, login.ISID = h.portals[path], iscsi.ISID{0x00, 0x02, 0x3d, 0, 0, byte(path + 1)}
	session, err := initiator.Dial(ctx, login)

	refusal, isRefused := errors.AsType[*initiator.RefusedError](err)
	if !isRefused || refusal.Status != iscsi.LoginMovedTemporarily {
		return session, err
	}

	h.isRedirected = h.isRedirected || !h.hasWritten

	for _, pair := range refusal.Keys {
		if pair.Key == iscsi.KeyTargetAddress {
			login.Portal, _, _ = strings.Cut(pair.Value, ",")
		}
	}

	return initiator.Dial(ctx, login)
}

func writeFirstBlocks(ctx context.Context, session *initiator.Session, lun int) error {
	const write10, blocks = 0x2a, 8

	ended := make(chan struct{})
	command := initiator.Command{LUN: initiator.LUN(lun), CDB: []byte{0: write10, 8: blocks, 9: 0},
		DataOut: []byte{blocks*512 - 1: 1}, Done: func(*initiator.Command) { close(ended) }}

	defer context.AfterFunc(ctx, session.Close)()
	session.Submit(&command)
	<-ended

	if command.Err != nil || command.Status == 0 {
		return command.Err
	}

	return &initiator.StatusError{Op: write10, Status: command.Status, Sense: initiator.ParseSense(command.Sense)}
}

func (h *iscsiHost) logOut(ctx context.Context) {
	for path, session := range h.sessions {
		if session != nil {
			session.Logout(ctx)
			h.sessions[path] = nil
		}
	}
}

func (h *iscsiHost) close(ctx context.Context) { h.logOut(ctx) }

// waitingHost has a volume that is unavailable, where a write would wait without an end. So only its session counts.
type waitingHost struct{ *iscsiHost }

func (h waitingHost) write(context.Context) error { return h.sessions[0].Err() }

func (h waitingHost) logOut(context.Context) {}

// nfsHost writes to a file that it holds open. NFS has no sessions, so it keeps its handle in a hand-over.
type nfsHost struct {
	client *nfsclient.Client
	path   string
	file   *nfs3.Handle
}

func (h *nfsHost) canFollow() bool { return true }

func (h *nfsHost) write(ctx context.Context) error {
	if h.file == nil {
		root, _, err := h.client.Mount(ctx, h.path)
		if err != nil {
			return err
		}

		where := nfs3.DirOp{Dir: root, Name: "disk"}
		made, err := h.client.Create(ctx, nfs3.CreateArgs{Where: where, How: nfs3.Unchecked})
		if err != nil {
			return err
		}

		h.file = &made.File
	}

	_, err := h.client.Write(ctx, *h.file, 0, []byte("data"), nfs3.FileSync)

	return err
}

func (h *nfsHost) logOut(context.Context) {}

func (h *nfsHost) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	_ = nfstest.Unmount(ctx, h.client, h.path) // Its server may be gone.
	h.client.Close()
}
