package luns

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MapLUN gives a volume to hosts, or changes whether one of them may write. The catalog accepts the change only from
// the leader that serves the volume (invariant 17 in docs/dev/INVARIANTS.md).
func (b *Backend) MapLUN(ctx context.Context, request string, w api.NewMap) (api.Map, error) {
	return b.MapLUNSameNumber(ctx, request, w, nil)
}

// MapLUNSameNumber is MapLUN. If the request names no LUN number, it prefers one that is also free on the hosts in the
// parameter next, to which the volume will be mapped afterwards.
func (b *Backend) MapLUNSameNumber(ctx context.Context, request string, w api.NewMap, next []string) (api.Map, error) {
	v, err := b.VolumeNamed(w.Volume)
	if err != nil {
		return api.Map{}, err
	}

	hosts, err := hostsOfRequest(w)
	if err != nil {
		return api.Map{}, err
	}

	if _, isExported := b.Cluster.State().Exports[v.ID]; isExported {
		return b.exportToHosts(ctx, request, v, w, hosts)
	}

	again, err := b.Requests.Applied(ctx, request)
	if err != nil {
		return api.Map{}, err
	}

	before := b.Cluster.State()
	switch {
	case again:
	case w.Change:
		err = b.changeMap(ctx, request, v, w)
	default:
		before, err = b.addMaps(ctx, request, v, w, slices.Concat(hosts, next))
	}
	if err != nil {
		return api.Map{}, err
	}

	// Make the LUN available before the call returns, because the admin may point the host at it right afterwards.
	if err := b.ApplyExports(); err != nil {
		return api.Map{}, err
	}
	b.AwaitReachable(ctx, v.ID)

	return b.showNewMaps(before, v, hosts, again && !w.Change)
}

func hostsOfRequest(w api.NewMap) ([]string, error) {
	switch {
	case len(w.Hosts) == 0:
		return []string{w.Host}, nil
	case w.Host != "" || w.Change:
		return nil, api.Errorf(api.ErrInvalid.In("hosts"), "send either host, which a change needs, or hosts",
			"hosts takes the place of host and change")
	case len(w.Hosts) > catalog.MaxHosts:
		return nil, api.Errorf(api.ErrInvalid.In("hosts"), "", "hosts: a cluster has at most %d", catalog.MaxHosts)
	}

	return w.Hosts, nil
}

// mayKeepOrChange compares a request with the access that one of its hosts has. Only a change alters that.
func mayKeepOrChange(v catalog.Volume, w api.NewMap, host string, hasVolume, isReadOnly bool) error {
	command := fmt.Sprintf("pmsapp lun map %s %s", v.Name, host)

	switch {
	case w.Change && !hasVolume:
		return api.Errorf(api.ErrNotFound, command+" gives it the volume", "%s is no LUN of %.80s", v.Name, host)
	case w.Change || !hasVolume || isReadOnly == w.ReadOnly:
		return nil
	case isReadOnly:
		return api.Errorf(api.ErrConflict, command+" --change lets it write", "%s is mapped to %s already, read-only",
			v.Name, host)
	}

	return api.Errorf(api.ErrConflict, command+" --change --read-only forbids that",
		"%s is mapped to %s already, which may write", v.Name, host)
}

// addMaps commits the mappings of a request as one command, and returns the state from which it has planned them. The
// list all begins with the request's hosts, and goes on with those that should get the same LUN number later.
func (b *Backend) addMaps(ctx context.Context, request string, v catalog.Volume, w api.NewMap, all []string) (
	*catalog.State, error) {
	// Two calls that looked at the same catalog would choose the same free number.
	end, err := b.numberLock.lock(ctx, ids.Volume{})
	if err != nil {
		return nil, err
	}
	defer end()

	st, hosts := b.Cluster.State(), all[:max(1, len(w.Hosts))]
	then := st

	var commands []catalog.Body
	for i, host := range hosts {
		w.Host = host
		old, isMapped := grants.VolumeOf(then, v.ID).MapTo(host)
		if err := cmp.Or(MayMap(then, v, w), mayKeepOrChange(v, w, host, isMapped, old.ReadOnly)); err != nil {
			return nil, err
		}

		m := catalog.Mapping{Host: host, LUN: old.LUN, ReadOnly: w.ReadOnly}
		if w.LUN != nil {
			m.LUN = *w.LUN
		} else if !isMapped {
			m.LUN = then.ChooseLUN(host, v.ID, all[i+1:]...)
		}

		commands = append(commands, catalog.MapLUN{Epoch: st.Epoch, Volume: v.ID, Map: m})
		if after, err := then.After(time.Now(), commands[i]); err == nil { // Otherwise the commit says why.
			then = after
		}
	}

	if err := MayAddWriters(ctx, st, v, nil, hosts...); err != nil && !w.ReadOnly {
		return nil, err
	}

	return st, b.Requests.Commit(ctx, request, commands...)
}

// changeMap sets whether a host may write. The host's sessions end first, so that no write is under way afterwards.
func (b *Backend) changeMap(ctx context.Context, request string, v catalog.Volume, w api.NewMap) error {
	st := b.Cluster.State()
	m, isMapped := grants.VolumeOf(st, v.ID).MapTo(w.Host)
	if err := cmp.Or(MayMap(st, v, w), mayKeepOrChange(v, w, w.Host, isMapped, m.ReadOnly),
		requests.MayWrite(st, catalog.ExportHostsSince, "changing a mapping")); err != nil {
		return err
	}

	change := catalog.SetMapReadOnly{Epoch: st.Epoch, Volume: v.ID, Host: m.Host, ReadOnly: w.ReadOnly}

	switch {
	case w.ReadOnly && !m.ReadOnly:
		return b.revokeAccess(ctx, request, v.Name, hostSet{Volume: v.ID, Host: m.Host},
			catalog.RevokeAccess{SetReadOnly: &change})
	case w.ReadOnly:
		return b.Requests.Commit(ctx, request)
	}

	if err := MayAddWriters(ctx, st, v, nil, m.Host); err != nil {
		return err
	}

	return b.Requests.Commit(ctx, request, change)
}

// showNewMaps describes the mapping of the first host, with the warnings for all that lacked one in the state before.
func (b *Backend) showNewMaps(before *catalog.State, v catalog.Volume, hosts []string, isRepeated bool) (api.Map,
	error) {
	st := b.Cluster.State()

	var warnings, hints []string
	for _, host := range hosts {
		m, isMapped := grants.VolumeOf(st, v.ID).MapTo(host)
		if !isMapped {
			return api.Map{}, errUndoneSince(v.Name + " was mapped to " + host)
		}

		if _, wasMapped := grants.VolumeOf(before, v.ID).MapTo(host); !wasMapped || isRepeated {
			warnings = append(warnings, reuseWarning(before, v, m))
			hints = append(hints, numberHint(before, v, m), reservationHint(before, v, m))
		}
	}

	first, _ := grants.VolumeOf(st, v.ID).MapTo(hosts[0])
	out := b.ShowMap(st, v.ID, first)
	out.Warning, out.Hint = joinSentences(warnings), joinSentences(hints)

	return out, nil
}

func joinSentences(all []string) string {
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), " ")
}
