package health

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the rules for warnings about disks.

// Disk describes the health of a disk that stores a node's pools or its state directory. Nodes send it to each other as
// JSON, so its keys must not change.
type Disk struct {
	Name    string   `json:"Name"` // the kernel's name
	Model   string   `json:"Model,omitempty"`
	Serial  string   `json:"Serial,omitempty"`
	Pools   []string `json:"Pools,omitempty"`   // the paths of the pools on it
	Faults  []string `json:"Faults,omitempty"`  // why it counts as failing; none: it does not
	Wear    *int64   `json:"Wear,omitempty"`    // in percent; nil: not known
	Worn    bool     `json:"Worn,omitempty"`    // it does not fail, but Wear is so high that it should be replaced
	Unknown bool     `json:"Unknown,omitempty"` // it reports no health data at present
}

// diskWarnings applies the rules of this file.
func diskWarnings(f Facts) []warning.Warning {
	return f.applyRules(pathsUnused, disksFailing, disksSlow, disksWearingTogether)
}

func (d Disk) label(n Node) warning.Disk {
	return warning.Disk{Node: n.Name, Name: d.Name, Model: d.Model, Serial: d.Serial, Pools: d.Pools}
}

// UnusedPath is a path in a node's configuration that leads to no open pool.
type UnusedPath struct {
	Path string   `json:"Path"`
	Why  string   `json:"Why"`
	Pool ids.Pool `json:"Pool,omitzero"` // the missing pool that was there; zero: none
}

// pathsUnused warns of configured pool paths at which no pool is open. If the catalog still lists the missing pool for
// the node, the path is skipped, because another warning reports that pool. So a missing pool is reported here if its
// disk was moved to another node, or if an older release has dropped it from the catalog.
func pathsUnused(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		for _, u := range cmp.Or(n.Machine, &Machine{}).Unused {
			if !slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.ID == u.Pool }) {
				out = append(out, warning.PoolUnused.About(warning.Pool(u.Path, n.Name),
					warning.Report{Summary: u.Why}))
			}
		}
	}
	return out
}

// notifiedWarnings returns the warnings of a kind that the catalog records as alarms, which means that they have lasted
// long enough to be notified.
func (f Facts) notifiedWarnings(kind warning.Kind) (all []warning.Warning) {
	for _, a := range f.State.Alarms {
		if a.Kind == string(kind) {
			all = append(all, warning.OfAlarm(a))
		}
	}
	slices.SortFunc(all, func(a, b warning.Warning) int { return cmp.Compare(a.Text, b.Text) })
	return all
}

// knowsNoDisks tells whether a node of the cluster cannot report on its disks, for example while it restarts. Existing
// warnings about its disks are kept during that time.
func (f Facts) knowsNoDisks(name string) bool {
	return slices.ContainsFunc(f.Nodes, func(n Node) bool {
		return n.Name == name && (n.Machine == nil || n.Machine.DisksPending)
	})
}

// reportsNoHealth tells whether the disk that a warning is about is still present, but reports no health data. The
// warning is kept in that case, because missing data does not mean that the disk has recovered: a failing disk may stop
// reporting, and its node forgets the earlier reports at a reboot.
func (f Facts) reportsNoHealth(w warning.Warning) bool {
	return slices.ContainsFunc(f.Nodes, func(n Node) bool {
		return n.Name == w.Subject.Name && slices.ContainsFunc(cmp.Or(n.Machine, &Machine{}).Disks, func(d Disk) bool {
			return d.Unknown && d.label(n).Key() == w.Part
		})
	})
}

func disksFailing(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		for _, d := range cmp.Or(n.Machine, &Machine{}).Disks {
			if len(d.Faults) > 0 {
				out = append(out, warning.DiskFailing.About(warning.Node(n.Name),
					warning.DiskFailure{Disk: d.label(n), Faults: d.Faults}))
			} else if d.Worn && d.Wear != nil {
				out = append(out, warning.DiskWorn.About(warning.Node(n.Name),
					warning.Wear{Disk: d.label(n), Percent: *d.Wear}))
			}
		}
	}
	for _, w := range append(f.notifiedWarnings(warning.DiskFailing.Kind),
		f.notifiedWarnings(warning.DiskWorn.Kind)...) {
		if !w.IsAboutRepairs() && (f.knowsNoDisks(w.Subject.Name) || f.reportsNoHealth(w)) {
			out = append(out, w)
		}
	}
	return out
}

// Two disks count as wearing out together if both have used minPairWear percent of their rated life, and their wear
// differs by at most maxWearDifference. Equal wear is typical of mirrored disks that were bought together, because they
// get the same writes.
const minPairWear = 70

var maxWearDifference = threshold{5, 10}

// disksWearingTogether warns of pairs of equally worn disks that store replicas of the same volume.
func disksWearingTogether(f Facts) (out []warning.Warning) {
	type worn struct {
		warning.Wear
		pools []ids.Pool
	}
	var all []worn
	for _, n := range f.Nodes {
		for _, d := range cmp.Or(n.Machine, &Machine{}).Disks {
			if d.Wear == nil || *d.Wear < minPairWear {
				continue
			}
			w := worn{Disk: d.label(n), Percent: *d.Wear}
			for _, p := range n.Pools {
				if slices.Contains(d.Pools, p.Path) {
					w.pools = append(w.pools, p.ID)
				}
			}
			all = append(all, w)
		}
	}
	notified := f.notifiedWarnings(warning.DisksWear.Kind)
	for i, a := range all {
		for _, b := range all[i+1:] {
			w := warning.DisksWear.About(warning.Link(a.Node, b.Node), warning.WornPair{First: a.Wear, Second: b.Wear})
			known := slices.ContainsFunc(notified, func(t warning.Warning) bool { return t.ID == w.ID })
			if a.Node != b.Node && max(a.Percent-b.Percent, b.Percent-a.Percent) <= maxWearDifference.at(known) &&
				f.mirrors(a.pools, b.pools) {
				out = append(out, w)
			}
		}
	}
	for _, w := range notified {
		if f.knowsNoDisks(w.Subject.Name) || f.knowsNoDisks(w.Subject.Node) {
			out = append(out, w)
		}
	}
	return out
}

// mirrors tells whether some volume has a replica in each of two sets of pools.
func (f Facts) mirrors(a, b []ids.Pool) bool {
	return slices.ContainsFunc(f.Volumes, func(v Volume) bool {
		in := func(pools []ids.Pool) bool {
			return slices.ContainsFunc(v.Replicas, func(r Replica) bool { return slices.Contains(pools, r.Pool) })
		}
		return in(a) && in(b)
	})
}
