package luns

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file changes source addresses, and the initiators of hosts. Like revoke.go, it locks hosts out, commits the
// change, and readmits them. But it does so for many volumes at once, and only for the sessions that lose access:
// "Taking addresses away" in ../DESIGN.md has the argument.

// addressLockout says which addresses have to be locked out, and on which nodes, before a change of source addresses is
// committed.
type addressLockout struct {
	servings []catalog.VolumeServing
	requests []lockoutRequest // one for each node; their IDs are not set
}

// addressLockoutFor returns the lockout that must precede a change which takes access from the given source addresses.
// It returns an error if an affected volume is not served.
func addressLockoutFor(st *catalog.State, losses []catalog.AccessLoss) (out addressLockout, err error) {
	for i, l := range losses {
		v, s := st.Volumes[l.Volume], lookup.ServiceOf(st, l.Volume)
		if s.Node.IsZero() {
			return addressLockout{}, api.Errorf(api.ErrConflict, lookup.WithdrawHint(st, v),
				"%s would lose %s, which is unavailable",
				cmp.Or(strings.Join(l.Initiators, ", "), "an address"), v.Name)
		}
		if i == 0 || losses[i-1].Volume != l.Volume {
			out.servings = append(out.servings, catalog.VolumeServing{Volume: v.ID, Serving: s.Number})
		}
		n := targets.SourceRestriction{Unit: l.Volume, Host: l.Host, Allowed: l.Remaining, Initiators: l.Initiators,
			IsExport: l.IsExport}
		if !l.Snapshot.IsZero() { // hosts read snapshots at the leader
			n.Unit, s.Node = ids.Volume(l.Snapshot), st.Leader
		}
		at := slices.IndexFunc(out.requests, func(o lockoutRequest) bool { return o.Service.Node == s.Node })
		if at < 0 {
			at, out.requests = len(out.requests), append(out.requests, lockoutRequest{Hosts: hostSet{Volume: v.ID},
				Service: s})
		}
		out.requests[at].Hosts.Restrictions = append(out.requests[at].Hosts.Restrictions, n)
	}
	return out, nil
}

// changeSources commits a change of source addresses. Before the commit it stops the I/O from all addresses that lose
// access to a volume.
func (b *Backend) changeSources(ctx context.Context, request string, c catalog.ChangeSources) (err error) {
	for range maxRevokeAttempts {
		// The catalog refuses the command if a volume has got another server, or a new export, in the meantime.
		if err = b.tryChangeSources(ctx, request, c); !errors.Is(err, catalog.ErrNotServed) || ctx.Err() != nil {
			break
		}
	}
	return err
}

func (b *Backend) tryChangeSources(ctx context.Context, request string, c catalog.ChangeSources) error {
	losses, err := b.Cluster.State().AccessLosses(c)
	if err != nil {
		return err
	}
	if len(losses) > 0 || c.Login != nil { // An initiator must not be added while another call locks the others out.
		end, err := b.lockAddresses(ctx)
		if err != nil {
			return err
		}
		defer end()
		// Ignore the caller's cancellation, so that a program that times out early and retries still succeeds
		// eventually. Each step has a timeout of its own.
		ctx := context.WithoutCancel(ctx)
		ban, err := b.awaitAddressLockout(ctx, c)
		if err != nil {
			return err
		}
		c.Servings = ban.servings
		if err := b.Requests.RefuseHarms(ctx, c); err != nil {
			return err
		}
		for _, o := range ban.requests {
			readmit, err := b.lockOut(ctx, b.Cluster.State().Volumes[o.Hosts.Volume].Name, o.Hosts, o.Service)
			if err != nil {
				return err
			}
			defer readmit()
		}
	}
	// The addresses stay out until the outcome is known, even if the caller gives up.
	if err := b.Requests.Propose(context.WithoutCancel(ctx), catalog.Command{Request: request, Body: c}); err != nil {
		return err
	}
	return b.ApplyExports() // before the addresses are let in again
}

// awaitAddressLockout returns the lockout for a change. It waits a moment for volumes that are not served, as after a
// failover.
func (b *Backend) awaitAddressLockout(ctx context.Context, c catalog.ChangeSources) (out addressLockout, err error) {
	await.Within(ctx, lookup.MoveLimit, func() bool {
		st := b.Cluster.State()
		var losses []catalog.AccessLoss
		if losses, err = st.AccessLosses(c); err != nil {
			return true
		}
		out, err = addressLockoutFor(st, losses)
		return err == nil
	})
	return out, err
}

// lockAddresses serializes the calls that revoke source addresses. Each such call locks out all addresses except those
// that remain allowed after its own change. If two calls ran concurrently, their combined changes could forbid an
// address that neither call has locked out.
func (b *Backend) lockAddresses(ctx context.Context) (end func(), err error) {
	return b.addressLock.lock(ctx, ids.Volume{})
}
