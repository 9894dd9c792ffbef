package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// This file gives each disk one name, which it keeps when it fails, is pulled or is removed from the cluster.

// DiskName is the kernel's name for the disk of a pool, as its node has last reported it.
type DiskName struct {
	name    string
	label   string // its model and serial number
	pool    ids.Pool
	since   time.Time // when the pool was first seen on this disk
	started time.Time // when the node's process started; after a reboot another disk may have the name
}

// DiskNames returns the names of the disks by their pools: those that the nodes report now, and those of
// f.FormerDiskNames that cannot be mistaken for another disk.
func (f Facts) DiskNames() map[warning.Subject]DiskName {
	all := map[warning.Subject]DiskName{}
	maps.Copy(all, f.FormerDiskNames)
	maps.DeleteFunc(all, func(s warning.Subject, _ DiskName) bool { return f.formerDiskName(s) == "" })
	for _, p := range f.Pools() {
		s := f.subjectOf(p)
		if name := f.reportedDiskName(s); name != "" && all[s].name != name {
			n, _ := f.Node(p.Node)
			all[s] = DiskName{name: name, label: labelOf(n, name), pool: f.poolAt(s).ID, since: f.Now,
				started: n.Machine.Started}
		}
	}
	return all
}

// DiskTitle returns what the headline calls a pool, such as "disk sdb" or "pool /srv/pool1".
func (f Facts) DiskTitle(node, path string) string {
	if group := joinedpath.Group(path); group != "" {
		return "pool " + group
	}

	s := warning.Pool(path, node)
	if name := cmp.Or(f.reportedDiskName(s), f.formerDiskName(s)); name != "" {
		return "disk " + name
	}
	if isDevice(path) {
		return "disk " + path[strings.LastIndex(path, "/")+1:]
	}
	return "pool " + path
}

// DiskLabel returns the model and the serial number of a pool's disk, by which an admin finds it in the machine. It is
// empty if they are not known.
func (f Facts) DiskLabel(node, path string) string {
	s := warning.Pool(path, node)
	n, _ := f.nodeNamed(node)
	if name := f.reportedDiskName(s); name != "" {
		return labelOf(n, name)
	}

	if f.formerDiskName(s) != "" {
		return f.FormerDiskNames[s].label
	}

	return ""
}

func labelOf(n Node, disk string) string {
	d := n.Machine.Disks[slices.IndexFunc(n.Machine.Disks, func(d Disk) bool { return d.Name == disk })]
	if d.Serial == "" {
		return d.Model
	}

	return strings.TrimPrefix(d.Model+", serial number "+d.Serial, ", ")
}

// DiskTitleAt is like DiskTitle, for something that has happened at an earlier time. A directory may have been on
// another disk then, so it keeps its path unless it was already seen on its present disk.
func (f Facts) DiskTitleAt(node, path string, at time.Time) string {
	if d, isKnown := f.FormerDiskNames[warning.Pool(path, node)]; !isDevice(path) && (!isKnown || at.Before(d.since)) {
		return "pool " + path
	}
	return f.DiskTitle(node, path)
}

// reportedDiskName returns the name of a pool's disk, if the pool lies on exactly one disk, and no other pool lies on
// that disk. A directory that is not open has none: its disk may be unmounted, so that the path lies on another one.
func (f Facts) reportedDiskName(s warning.Subject) string {
	p := f.poolAt(s)
	n, _ := f.Node(p.Node)
	disks := slices.DeleteFunc(slices.Clone(cmp.Or(n.Machine, &Machine{}).Disks), func(d Disk) bool {
		return !slices.Contains(d.Pools, s.Name)
	})
	if len(disks) == 1 && len(disks[0].Pools) == 1 &&
		(isDevice(s.Name) || (!p.isDiscouraged() && (p.State == PoolOK || p.IsFailing()))) {
		return disks[0].Name
	}
	return ""
}

// formerDiskName returns the name that a pool's disk had, unless the name or the path may now stand for something else.
func (f Facts) formerDiskName(s warning.Subject) string {
	d, p := f.FormerDiskNames[s], f.poolAt(s)
	n, isMember := f.nodeNamed(s.Node)
	switch {
	case !isMember, !p.ID.IsZero() && p.ID != d.pool:
		return ""
	case n.Machine == nil:
		return d.name
	case !n.Machine.Started.Equal(d.started), slices.ContainsFunc(n.Machine.Disks, func(o Disk) bool {
		return o.Name == d.name && !slices.Equal(o.Pools, []string{s.Name})
	}):
		return ""
	}
	return d.name
}

func isDevice(pool string) bool { return capacity.IsDevice(pool) }
