package luns

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// This file revokes the access of hosts to volumes: "Why exports change in this order" in ../DESIGN.md has the
// argument. If a volume is delegated, the I/O of the hosts has to be stopped on its serving node. revoke_remote.go has
// the code that runs on that node.

// hostSet names the hosts that lose a volume: one host to which it is mapped or, if Host is empty, all hosts that its
// own export lets in.
type hostSet struct {
	Volume ids.Volume `json:"Volume"`
	Host   string     `json:"Host"`
	// Restrictions, if set, replaces Volume and Host. Then only the sessions that these restrictions forbid have to
	// end, which may include sessions with other volumes of the same node (revoke_addresses.go).
	Restrictions []targets.SourceRestriction `json:"Only,omitempty"`
}

// revocation revokes the access of hosts to a volume. Its fields are callbacks for the steps that depend on the running
// node.
type revocation struct {
	// awaitServed waits a moment until the volume is served.
	awaitServed func(context.Context)
	// currentService returns the Service in the newest state of the catalog.
	currentService func() lookup.Service
	// lockOut ends the I/O of the hosts on the serving node.
	lockOut func(context.Context, lookup.Service) (readmit func(), err error)
	commit  func(context.Context, lookup.Service) error // commits the change, and updates the targets
}

// maxRevokeAttempts limits how many times a revocation is attempted. A revocation starts over if the volume has moved
// to another serving node meanwhile.
const maxRevokeAttempts = 5

// run ends the I/O of the hosts, and then commits the change. If another node has begun to serve the volume in the
// meantime, the catalog refuses the change, and run starts over on that node. If the epoch has changed, run gives up:
// another leader may have changed the export since the caller looked at it.
func (t revocation) run(ctx context.Context) (err error) {
	for range maxRevokeAttempts {
		t.awaitServed(ctx)
		s := t.currentService()
		readmit, failed := t.lockOut(ctx, s)
		if err = failed; err == nil {
			// The hosts stay locked out until the outcome is known, even if the caller gives up.
			err = t.commit(context.WithoutCancel(ctx), s)
			readmit()
		}
		if now := t.currentService(); err == nil || ctx.Err() != nil || now == s || now.Epoch != s.Epoch {
			return err
		}
	}
	return err
}

// revokeAccess revokes the access of hosts to a volume, and commits the catalog command c. name is the volume's name.
func (b *Backend) revokeAccess(ctx context.Context, request, name string, p hostSet, c catalog.RevokeAccess) error {
	return revocation{
		awaitServed:    func(ctx context.Context) { b.AwaitServed(ctx, p.Volume) },
		currentService: func() lookup.Service { return lookup.ServiceOf(b.Cluster.State(), p.Volume) },
		lockOut: func(ctx context.Context, s lookup.Service) (func(), error) {
			if err := b.Requests.RefuseHarms(ctx, lookup.GuardByService(s, c)); err != nil {
				return nil, err
			}
			return b.lockOut(ctx, name, p, s)
		},
		commit: func(ctx context.Context, s lookup.Service) error {
			body := lookup.GuardByService(s, c)
			if err := b.Requests.Propose(ctx, catalog.Command{Request: request, Body: body}); err != nil {
				return err
			}
			return b.ApplyExports() // before the hosts are let in again
		},
	}.run(ctx)
}

// sessionEndTimeout is how long the sessions of hosts may take to end.
const sessionEndTimeout = 15 * time.Second

// lockOut ends the I/O of hosts with a volume on the node that serves it, and keeps them out there until the returned
// function readmit is called.
func (b *Backend) lockOut(ctx context.Context, name string, p hostSet, s lookup.Service) (readmit func(), err error) {
	if err := rehearsal.Stop(ctx); err != nil {
		return nil, err
	}

	const again = "repeat the command in a few seconds"
	ctx, cancel := context.WithTimeout(ctx, sessionEndTimeout)
	defer cancel()
	if s.Node.IsZero() || s.Node == b.Cluster.Self() {
		if readmit, err = b.lockOutLocally(ctx, p); err != nil {
			return nil, api.Errorf(api.ErrBusy, again, "%s: %v", name, err)
		}
		return readmit, nil
	}
	// Cancel the RPC below when the volume's Service changes. If the serving node dies, the leader moves the volume,
	// and there is no need to wait for the dead node.
	panicguard.Go(b.Log, func() error {
		defer cancel()
		await.True(ctx, func() bool { return lookup.ServiceOf(b.Cluster.State(), p.Volume) != s })
		return nil
	})
	o := lockoutRequest{ID: ids.New(), Hosts: p, Service: s}
	if _, err := cluster.Call(ctx, b.Cluster, s.Node, LockoutMethod, o); err != nil {
		b.readmitRemotely(ctx, o) // the node may have locked the hosts out despite the error
		return nil, api.Errorf(api.ErrBusy, again, "%s serves %s, and could not end the I/O of its hosts: %v",
			b.Cluster.State().NodeName(s.Node), name, err)
	}
	return func() { b.readmitRemotely(ctx, o) }, nil
}

// lockOutLocally ends the sessions of hosts on this node, and refuses new ones until undo is called.
func (b *Backend) lockOutLocally(ctx context.Context, p hostSet) (undo func(), err error) {
	if len(p.Restrictions) > 0 {
		return b.Targets.RestrictSources(ctx, p.Restrictions)
	}
	if p.Host != "" {
		return b.Targets.CloseHost(ctx, p.Host)
	}
	return b.Targets.Close(ctx, p.Volume)
}

// readmitTimeout is how long one attempt may take to tell a node that hosts may come back, and readmitPause is the time
// between two attempts. readmitWait is how long the admin's call waits for these attempts. That is long enough for the
// leader to move the volumes of a dead node to another node.
const (
	readmitTimeout = 3 * time.Second
	readmitPause   = 100 * time.Millisecond
	readmitWait    = 10 * time.Second
)

// readmitRemotely tells a volume's serving node to catch up with this node's state of the catalog, and then to lift the
// lockout. It retries until that node has answered or no longer serves the volume. In the second case that node lifts
// the lockout by itself.
func (b *Backend) readmitRemotely(ctx context.Context, o lockoutRequest) {
	over := readmitRequest{ID: o.ID, Index: b.Cluster.State().Index}
	serves := func() bool {
		return b.Cluster.IsLeader() && lookup.ServiceOf(b.Cluster.State(), o.Hosts.Volume) == o.Service
	}
	retryWhileServed(ctx, b.Log, serves, func(ctx context.Context) error {
		_, err := cluster.Call(ctx, b.Cluster, o.Service.Node, ReadmitMethod, over)
		if err != nil {
			b.Log.Debug("a node could not be asked to let hosts in again", "node", o.Service.Node.String(), "err", err)
		}
		return err
	})
}

// retryWhileServed calls the function send until it succeeds, or until the function serves returns false. It ignores
// the cancellation of ctx. It blocks for at most readmitWait, and then keeps retrying in the background. The retries
// may take long, because a node keeps serving its volumes if only its link to the leader has failed.
func retryWhileServed(ctx context.Context, log *slog.Logger, serves func() bool, send func(context.Context) error) {
	ctx = context.WithoutCancel(ctx)
	done := panicguard.Go(log, func() error { // ends at the latest when this node stops leading
		for serves() {
			one, cancel := context.WithTimeout(ctx, readmitTimeout)
			err := send(one)
			cancel()
			if err == nil {
				break
			}
			time.Sleep(readmitPause)
		}
		return nil
	})
	select {
	case <-done:
	case <-time.After(readmitWait):
	}
}

// LockOutIdleHosts returns an error if a host has a session through which it could use the volume. Otherwise it locks
// the volume's hosts out of the serving node, which s names, until the returned function undo is called.
func (b *Backend) LockOutIdleHosts(ctx context.Context, v catalog.Volume, s lookup.Service) (undo func(), err error) {
	st := b.Cluster.State()
	var who []string
	if _, exported := st.Exports[v.ID]; exported && hasTarget(st, v.ID) {
		if who, err = b.loggedInInitiators(ctx, targets.TargetName(v.Name)); err != nil {
			return nil, err
		}
	}
	if len(st.Maps[v.ID]) > 0 {
		all, err := b.loggedInInitiators(ctx, targets.CommonName(b.Cluster.ID()))
		if err != nil {
			return nil, err
		}
		for _, m := range st.Maps[v.ID] {
			if slices.ContainsFunc(all, func(iqn string) bool { return slices.Contains(st.Hosts[m.Host].IQNs, iqn) }) {
				who = append(who, m.Host)
			}
		}
	}
	if len(who) > 0 {
		take := "pmsapp lun unexport " + v.Name
		if maps := st.Maps[v.ID]; len(maps) > 0 {
			take = "pmsapp lun unmap " + v.Name + " " + maps[0].Host
		}
		return nil, api.Errorf(api.ErrConflict, "stop what uses it, and log out there; or take it from the host: "+take,
			"%s is in use, and a host must not see it change: %s", v.Name, strings.Join(who, ", "))
	}
	var undos []func()
	undo = func() {
		for _, f := range undos {
			f()
		}
	}
	hostSets := []hostSet{{Volume: v.ID}} // a host may have logged in meanwhile
	for _, m := range st.Maps[v.ID] {
		hostSets = append(hostSets, hostSet{Volume: v.ID, Host: m.Host})
	}
	for _, p := range hostSets {
		readmit, err := b.lockOut(ctx, v.Name, p, s)
		if err != nil {
			undo()
			return nil, err
		}
		undos = append(undos, readmit)
	}
	return undo, nil
}
