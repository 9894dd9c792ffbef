package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/calls"
	"github.com/pmsapp/pmsapp/appliance/check"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

func (b *Backend) ownHealth() health.Machine {
	h := b.Node.Home()
	out := health.Machine{State: h.Path, Size: h.Size, Free: h.Free, Since: h.Since,
		Full: errors.Is(h.Err, replica.ErrFull), Clock: time.Now()}
	if h.Err != nil {
		out.Fault = h.Err.Error()
	}
	if err := b.Cluster.NoState(); err != nil {
		out.Fault, out.Gone = err.Error(), true
	}
	out.Power = b.Node.Power()
	if b.Backups != nil {
		at, err := b.Backups.Newest()
		if out.Backup = at; err != nil {
			out.NoBackup = err.Error()
		}
	}
	return out
}

// healthOf asks all nodes that do not count as dead. Nodes that do not answer within the limit are not in the result.
func (b *Backend) healthOf(ctx context.Context, limit time.Duration) map[ids.Node]health.Machine {
	opinions := b.Cluster.Opinions()
	there := slices.DeleteFunc(calls.Others(b.Cluster), func(id ids.Node) bool { return opinions[id] == cluster.Dead })
	all, _ := calls.Ask[health.Machine](ctx, b.Cluster, limit, there, "health", struct{}{})
	now := time.Now()
	all[b.Cluster.Self()] = b.ownHealth()
	for id, h := range all {
		h.Ahead = h.Clock.Sub(now)
		all[id] = h
	}
	return all
}

// stateDisks warns of state directories that are full, almost full, on a disk that fails, or without the node's files.
func stateDisks(all map[string]health.Machine) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		h := all[name]
		where := fmt.Sprintf("the state directory %s of node %s", h.State, name)
		switch {
		case h.Gone:
			out = append(out, where+" does not have the node's files any more: the node goes on only until it is "+
				"stopped, cannot be started again, and does not become the leader; put the files back now, or see "+
				"\"A node lost its catalog\" in docs/RECOVERY.md")
		case h.Full:
			out = append(out, where+" is full: the node can take part in no change, and cannot lead: make room there")
		case h.Fault != "":
			out = append(out,
				fmt.Sprintf("%s: %s since %s: the node can take part in no change; look at the disk (dmesg, "+
					"smartctl -a)", where, h.Fault, clock(h.Since)))
		case check.NearlyFull(h.Size, h.Free):
			out = append(out, fmt.Sprintf("%s is almost full: %d MiB are free: make room there before nothing can be "+
				"changed", where, h.Free>>20))
		}
	}
	return out
}

// backupsOld warns of nodes that could not make a backup of the catalog, or whose newest backup is old.
func backupsOld(all map[string]health.Machine) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		h := all[name]
		switch age := h.Clock.Sub(h.Backup); {
		case h.NoBackup != "":
			out = append(out, fmt.Sprintf("node %s could not back the catalog up: %s", name, h.NoBackup))
		case !h.Backup.IsZero() && age > backupOld:
			out = append(out, fmt.Sprintf("node %s's newest backup of the catalog is %d days old; its log says why",
				name,
				int(age.Hours()/24)))
		}
	}
	return out
}

// backupOld is the age from which a backup counts as old. It is three times the age at which the next one is due.
const backupOld = 72 * time.Hour

// powerTroubles warns of what nodes say about their UPS.
func powerTroubles(all map[string]health.Machine) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if p := all[name].Power; p != "" {
			out = append(out, fmt.Sprintf("node %s: %s", name, p))
		}
	}
	return out
}

// filling warns if the files of all shares take much of what a catalog can have. part is what they take, from 0 to 1.
func filling(part float64) []string {
	if part < 0.75 {
		return nil
	}
	return []string{
		fmt.Sprintf("the files of all shares take %.0f %% of what a catalog can have; at 100 %% nobody can "+
			"make another: move some to another cluster, or pack them into archives", part*100)}
}

// mayDiffer is by how much clocks may differ without a warning. NTP keeps them closer, and a question takes less time.
const mayDiffer = 10 * time.Second

// clocksApart warns of nodes whose clocks differ from those of most nodes.
func clocksApart(all map[string]health.Machine) (out []string) {
	if len(all) < 2 {
		return nil
	}
	names := slices.Sorted(maps.Keys(all))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(all[a].Ahead, all[b].Ahead) })
	const set = "; set them by NTP (chrony or systemd-timesyncd): certificates, events and files are dated by them"
	first, last := names[0], names[len(names)-1]
	if len(names) == 2 {
		if d := all[last].Ahead - all[first].Ahead; d > mayDiffer {
			out = append(out, fmt.Sprintf("the clock of node %s is %v ahead of that of node %s%s", last,
				d.Round(time.Second),
				first, set))
		}
		return out
	}
	middle := all[names[(len(names)-1)/2]].Ahead
	for _, name := range names {
		switch d := all[name].Ahead - middle; {
		case d > mayDiffer:
			out = append(out, fmt.Sprintf("the clock of node %s is %v ahead of the others'%s", name,
				d.Round(time.Second),
				set))
		case d < -mayDiffer:
			out = append(out, fmt.Sprintf("the clock of node %s is %v behind the others'%s", name,
				-d.Round(time.Second),
				set))
		}
	}
	return out
}

// MayChange implements api.Backend. It refuses changes while the leader's state directory is full. A change for which
// there is no space in the catalog's log would end the leadership of this node and, for a while at least, the service
// of all volumes.
func (b *Backend) MayChange() error {
	h := b.Node.Home()
	if !errors.Is(h.Err, replica.ErrFull) {
		return nil
	}
	return api.Errorf(api.ErrConflict, "make room there: df "+h.Path,
		"the state directory %s of the leader, %s, is full: "+
			"nothing can be changed", h.Path, b.Name)
}
