package exports

import (
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// SnapshotUnit returns the id of the logical unit through which hosts read a snapshot. It is the snapshot's id,
// converted to the type of volume ids.
func SnapshotUnit(x catalog.Snapshot) ids.Volume { return ids.Volume(x.ID) }

// snapshotGroup returns the port group of the node through which hosts read the snapshots of a volume. That is the
// leader, whichever node serves the volume itself. It returns 0 if no node serves the volume.
func snapshotGroup(s *catalog.State, v catalog.Volume) uint16 {
	if s.ServerOf(v).IsZero() {
		return 0
	}
	return s.Nodes[s.Leader].Group
}

// Snapshots returns the snapshots that hosts can read. A snapshot is left out if it is exported to a host that does
// not exist any more, or to the hosts of a volume that is not exported any more.
func Snapshots(s *catalog.State) (out []targets.Export) {
	for _, x := range s.SnapshotExports() {
		v := s.Volumes[x.Volume]
		if v.IsSuspended() {
			continue
		}
		g := Geometry(v)
		g.Size, g.Padding = x.Size, x.Padding
		e := targets.Export{LUN: targets.DefaultLUN, ReadOnly: true, Volume: SnapshotUnit(x),
			Name: v.Name + "@" + x.Name, Target: x.Export.Target, Geometry: g, Access: snapshotGroup(s, v),
			SolidState: isSolidState(s, v), Index: s.Index}
		if x.Export.Host == "" {
			o, ok := s.Exports[v.ID]
			if !ok {
				continue
			}
			e.Initiators, e.Paths = o.Initiators, targets.Paths(o.Paths)
			e.CHAP = iscsi.Credentials{Name: o.CHAPUser, Secret: o.CHAPSecret}
		} else {
			h, ok := s.Hosts[x.Export.Host]
			if !ok || len(h.IQNs) == 0 { // an empty list of initiators would allow any
				continue
			}
			e.Initiators, e.Paths = h.IQNs, targets.Paths(h.Paths)
			e.CHAP = iscsi.Credentials{Name: h.CHAPUser, Secret: h.CHAPSecret}
			e.Own = iscsi.Credentials{Name: h.MutualUser, Secret: h.MutualSecret}
		}
		e.From = s.Allowed(s.SnapshotSources(x))
		use := s.SnapshotTarget(x)
		e.Reused, e.Openers = use.Reused, openers(use.Openers)
		out = append(out, e)
	}
	return out
}
