// Package protection has the checklist of what protects a cluster's data (docs/adr/protection.md). It does no I/O and
// keeps no state.
package protection

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Facts is what the checklist is made from.
type Facts struct {
	State     *catalog.State
	Backups   *api.BackupStatus // nil: there is no repository
	Receivers []api.Receiver
	Heartbeat api.Heartbeat
	PathGap   string // who could not follow a failover, and what helps; empty: all hosts could
}

// gap is what is missing before a checklist item is done. Its fields are those of api.ProtectionItem, and its zero
// value means that it is done.
type gap struct{ text, next, subject, command string }

type item struct {
	name, title, done string
	lacks             func(Facts) gap
}

func items() []item {
	return []item{
		{"replicas", "Two replicas", "Volumes are set up with replicas on two nodes.", Facts.checkReplicas},
		{"third-node", "A third node", "Three nodes or more belong to the cluster.", Facts.checkThirdNode},
		{"snapshots", "Snapshots", "A schedule makes snapshots of all volumes.", Facts.checkSnapshots},
		{"backups", "Backups", "A schedule sends backups to a repository.", Facts.checkBackups},
		{"notifications", "Notifications", "A receiver has accepted a message.", Facts.checkNotifications},
		{"weekly-report", "Weekly report", "It is sent each Monday, also if the cluster is healthy.",
			Facts.checkWeeklyReport},
	}
}

// recommendedItems returns the items that are not included in the totals Done and Of of api.Protection. Scripts compare
// these totals, so an upgrade must not change them.
func recommendedItems() []item {
	return []item{
		{"heartbeat", "Heartbeat", "A monitoring service notices when the whole cluster stops.", Facts.checkHeartbeat},
		{"standby", "Standby site", "The standby has a recovery point, and can take over.", Facts.checkStandby},
		{"host-paths", "Paths of hosts", "No host is known to lack a path to another node.", Facts.checkHostPaths},
	}
}

// Names returns the names of all items.
func Names() (all []string) {
	for _, x := range slices.Concat(items(), recommendedItems()) {
		all = append(all, x.name)
	}
	return all
}

// Checklist evaluates all items. A dismissed item is left out of the totals, unless it is done.
func (f Facts) Checklist() *api.Protection {
	out := &api.Protection{}
	all := items()
	if f.State.DiskEncryption.IsOn() { // encryption is optional, but should be finished once it has begun
		all = append(all, item{"encryption", "Encryption", "All disks are encrypted.", Facts.checkEncryption})
	}
	for _, x := range all {
		shown := f.judge(x)
		if shown.State == api.ItemDone {
			out.Done++
		}
		if shown.State != api.ItemDeclined {
			out.Of++
		}
		out.Items = append(out.Items, shown)
	}
	for _, x := range recommendedItems() {
		out.Recommended = append(out.Recommended, f.judge(x))
	}
	return out
}

func (f Facts) judge(x item) api.ProtectionItem {
	g := x.lacks(f)
	shown := api.ProtectionItem{Name: x.name, Title: x.title, State: api.ItemOpen, Text: g.text, Next: g.next,
		Subject: g.subject, Command: g.command}
	switch {
	case g == gap{}:
		shown.State, shown.Text = api.ItemDone, x.done
	case x.name == "backups" && f.hasOnlyCopies():
		return api.ProtectionItem{Name: x.name, Title: x.title, State: api.ItemDone,
			Text: "This site has only copies of the primary's volumes, and makes no backups of these."}
	case slices.Contains(f.State.Declined, x.name):
		shown.State = api.ItemDeclined
	}
	return shown
}

// hasOnlyCopies reports whether this is a standby site without a volume of its own that could be backed up.
func (f Facts) hasOnlyCopies() bool {
	return f.State.Pairing.Primary != nil && len(f.volumes(func(catalog.Volume) bool { return true })) == 0
}

func (f Facts) checkReplicas() gap {
	var with, without []string
	for _, n := range f.State.NodesByName() {
		if len(n.Pools) > 0 {
			with = append(with, n.Name)
		} else if !n.Witness {
			without = append(without, n.Name)
		}
	}
	single := f.volumes(func(v catalog.Volume) bool { return len(v.Replicas) < 2 })
	switch {
	case len(with) < 2 && len(without) > 0:
		return gap{"Node " + without[0] + " has no disk for replicas.", "add-disk", without[0],
			"pmsapp pool add DISK --node " + without[0]}
	case len(with) < 2:
		return gap{"With one storage node, a dead disk loses the data.", "add-node", "", "pmsapp node token"}
	case len(single) > 0:
		return gap{"There is only one replica of " + listSome(single) + ".", "add-replica", single[0],
			"pmsapp volume replica add " + single[0]}
	}
	return gap{}
}

func (f Facts) checkEncryption() gap {
	for _, n := range f.State.PresentNodes() {
		if !f.State.DiskEncryption.NodeStatus[n.ID].StateEncrypted || len(f.State.UnencryptedPoolPaths(n)) > 0 {
			return gap{"Node " + n.Name + " still has unencrypted disks.", "encrypt-disks", n.Name,
				"pmsapp encryption status"}
		}
	}
	return gap{}
}

func (f Facts) checkThirdNode() gap {
	if len(f.State.Nodes)-len(f.State.Former) >= 3 {
		return gap{}
	}
	return gap{"Guests stop when a node fails. The third node can be a small witness.", "add-witness", "",
		"pmsapp node token --witness"}
}

// checkSnapshots reports a gap unless an active schedule keeps snapshots of every volume. It ignores schedules that
// make backups, because these keep only their newest snapshot.
func (f Facts) checkSnapshots() gap {
	all := slices.DeleteFunc(f.State.SchedulesByName(), func(x catalog.Schedule) bool { return !x.BackupTo.IsZero() })
	if len(all) == 0 {
		return gap{"No schedule keeps snapshots, so a mistake in a guest cannot be undone.", "create-schedule", "",
			"pmsapp schedule create hourly --volumes '*' --every 1h --keep-hourly 24 --keep-daily 7"}
	}
	running := slices.DeleteFunc(slices.Clone(all), func(x catalog.Schedule) bool { return x.Paused })
	left := f.volumes(func(v catalog.Volume) bool {
		return !slices.ContainsFunc(running, func(x catalog.Schedule) bool { return x.Covers(v) })
	})
	switch {
	case len(running) == 0:
		return paused(all[0].Name)
	case len(left) > 0:
		return gap{"No schedule keeps snapshots of " + listSome(left) + ".", "change-schedule", running[0].Name,
			"pmsapp schedule set " + humanize.Arguments("--volumes '*'", running[0].Name)}
	}
	return gap{}
}

func paused(schedule string) gap {
	return gap{"The schedule " + schedule + " is paused.", "change-schedule", schedule,
		"pmsapp schedule resume " + humanize.Arguments("", schedule)}
}

// checkBackups reports no gap if every volume is backed up to a repository from which it could be restored. Otherwise
// it returns the gap of the repository that needs the fewest further set-up steps.
func (f Facts) checkBackups() gap {
	best, fewest := gap{"A fire or ransomware takes all replicas and snapshots.", "add-repository", "",
		"pmsapp repository add NAME ADDRESS"}, 0
	if f.Backups == nil {
		return best
	}
	for i, r := range f.Backups.Repositories {
		if g, steps := f.checkRepository(r); i == 0 || steps < fewest {
			best, fewest = g, steps
		}
	}
	if best != (gap{}) {
		return best
	}
	return f.unrestorable()
}

// unrestorable looks for a volume that is backed up only to repositories that fail or are not fully set up. It returns
// the gap of the first such repository, or the zero gap if there is no such volume.
func (f Facts) unrestorable() gap {
	isCovered := map[string]bool{}
	for _, r := range f.Backups.Repositories {
		if _, steps := f.checkRepository(r); steps == 0 {
			for _, name := range f.sentTo(r) {
				isCovered[name] = true
			}
		}
	}
	for _, r := range f.Backups.Repositories {
		if slices.ContainsFunc(f.sentTo(r), func(name string) bool { return !isCovered[name] }) {
			g, _ := f.checkRepository(r)
			return g
		}
	}
	return gap{}
}

// sentTo names the volumes that running schedules back up to a repository.
func (f Facts) sentTo(r api.Repository) (names []string) {
	for _, name := range r.Schedules {
		if x, err := f.State.ScheduleNamed(name); err == nil && !x.Paused {
			names = append(names, f.volumes(x.Covers)...)
		}
	}
	return names
}

// checkRepository returns the first set-up step that is missing for backups in r. The number is an upper bound on how
// many set-up steps remain, and 0 if none is missing.
func (f Facts) checkRepository(r api.Repository) (gap, int) {
	running := slices.IndexFunc(r.Schedules, func(name string) bool {
		x, err := f.State.ScheduleNamed(name)
		return err == nil && !x.Paused
	})
	switch {
	case r.ReadOnly:
		return gap{"This cluster only reads the repository " + r.Name + ".", "mend-repository", r.Name,
			"pmsapp repository show " + r.Name}, 8
	case !r.Confirmed:
		return gap{"The recovery sheet of " + r.Name + " is not confirmed.", "confirm-sheet", r.Name,
			"pmsapp repository confirm " + r.Name}, 6
	case len(r.Schedules) == 0:
		return gap{"No schedule sends backups to " + r.Name + ".", "schedule-backups", r.Name,
			"pmsapp schedule create NAME --volumes '*' --every 1d --keep-daily 14 --backup-to " + r.Name}, 5
	case running < 0:
		return paused(r.Schedules[0]), 4
	case len(f.Backups.Unprotected) > 0:
		return gap{"No schedule backs up " + listSome(f.Backups.Unprotected) + ".", "change-schedule",
			r.Schedules[running],
			"pmsapp schedule set " + humanize.Arguments("--volumes '*'", r.Schedules[running])}, 3
	case r.Trouble != "":
		return gap{"The backups to " + r.Name + " fail.", "mend-repository", r.Name,
			"pmsapp repository show " + r.Name}, 2
	case r.LastRun.IsZero():
		return gap{"The first backup is not complete yet.", "run-schedule", r.Schedules[running],
			"pmsapp schedule run " + humanize.Arguments("", r.Schedules[running])}, 1
	case r.BesidePool:
		return gap{"The repository " + r.Name + " is on the disk of a pool, and would be lost with it.",
			"add-repository", "", "pmsapp repository add NAME ADDRESS"}, 7 // Any other writable one is a better start.
	}
	return gap{}, 0
}

const addReceiver = "pmsapp notify add NAME smtps://SERVER --to MAILBOX --weekly"

func (f Facts) checkNotifications() gap {
	if len(f.Receivers) == 0 {
		return gap{"Nobody is notified when a disk or a node fails.", "add-receiver", "", addReceiver}
	}
	return deliveryGap(f.Receivers)
}

func (f Facts) checkWeeklyReport() gap {
	const why = "Without it you cannot tell a quiet cluster from one whose emails get lost."
	weekly := slices.DeleteFunc(slices.Clone(f.Receivers), func(r api.Receiver) bool { return !r.Weekly })
	switch {
	case len(f.Receivers) == 0:
		return gap{why, "add-receiver", "", addReceiver}
	case len(weekly) == 0:
		name := f.Receivers[0].Name
		return gap{why, "change-receiver", name, "pmsapp notify add " + name + " URL ITS-FLAGS --change --weekly"}
	}
	return deliveryGap(weekly)
}

func (f Facts) checkHostPaths() gap {
	if f.PathGap == "" {
		return gap{}
	}

	return gap{f.PathGap, "add-path", "", "pmsapp status --all"}
}

func (f Facts) checkHeartbeat() gap {
	switch {
	case f.Heartbeat.URL == "":
		return gap{"Nobody is notified when the whole site loses its power or its network.", "set-heartbeat", "",
			"pmsapp heartbeat set URL"}
	case f.Heartbeat.Error != "":
		return gap{"The heartbeat does not reach the monitoring service.", "set-heartbeat", "", "pmsapp heartbeat show"}
	}
	return gap{}
}

// checkStandby reports a gap until a pair has a whole recovery point. A warning reports a point that is too old.
func (f Facts) checkStandby() gap {
	p := &f.State.Pairing
	incomplete := gap{"The first copy to the standby is not complete yet.", "pair-standby", "", "pmsapp standby show"}
	switch g := p.Invitation; {
	case p.Primary != nil:
		if point, has := p.NewestWhole(); !has || point.Pinned == catalog.PinnedBeforeFailback {
			return incomplete
		}
	case g == nil:
		return gap{"After a fire, guests wait until their backups are restored.", "pair-standby", "",
			"pmsapp standby invite"}
	case !g.IsClaimed():
		return gap{"No site has used the invitation yet.", "pair-standby", "", "pmsapp standby show"}
	case g.Report.Promoted:
		return gap{"The standby was promoted, and pulls no more.", "pair-standby", "", "pmsapp standby show"}
	case g.Report.Whole.IsZero():
		return incomplete
	}
	return gap{}
}

// deliveryGap returns the zero gap if at least one of the receivers has accepted its latest message. Otherwise it
// returns a gap that asks the admin to test the first receiver.
func deliveryGap(all []api.Receiver) gap {
	if slices.ContainsFunc(all, func(r api.Receiver) bool { return r.State == api.Reached }) {
		return gap{}
	}
	name := all[0].Name
	if all[0].State == api.Failing {
		return gap{"Messages do not reach " + name + ".", "change-receiver", name, "pmsapp notify test " + name}
	}
	return gap{"The receiver " + name + " is not tested.", "test-receiver", name, "pmsapp notify test " + name}
}

// volumes returns the names of the volumes for which the given predicate is true. It leaves out scratch volumes, which
// need no protection, and those that the other site of a pair serves.
func (f Facts) volumes(matches func(catalog.Volume) bool) (names []string) {
	for v := range f.State.VisibleVolumes() {
		if !v.Scratch && !v.IsSuspended() && matches(v) {
			names = append(names, v.Name)
		}
	}
	return names
}

// listSome names the first of some volumes, and counts the others.
func listSome(names []string) string { return humanize.Abridged(names[:1], len(names)) }
