package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// ChangeSources changes from which addresses hosts may log in, or under which names. Exactly one of the pointers is
// set.
//
// One change can revoke an address's access to many volumes. The proposer has ended the I/O from that address on the
// nodes that serve them, and blocks it there (invariant 17). A node that began to serve one of the volumes after that
// would not block the address. So the command is refused unless Servings lists each volume that loses an address, and
// no node has begun to serve a listed volume since (its Volume.Servings is unchanged).
type ChangeSources struct {
	Epoch    uint64          `json:"Epoch"`
	Servings []VolumeServing `json:"Servings,omitempty"`

	Export   *SetExport      `json:"Export,omitempty"`
	Snapshot *ExportSnapshot `json:"Snapshot,omitempty"`
	Host     *SetHostSources `json:"Host,omitempty"`
	Member   *SetGroupMember `json:"Member,omitempty"`
	Login    *SetHostLogin   `json:"Login,omitempty"`
}

// VolumeServing names a volume, and how many times a node had begun to serve it (Volume.Servings) when the proposer
// read the catalog.
type VolumeServing struct {
	Volume  ids.Volume `json:"Volume"`
	Serving uint64     `json:"Serving"`
}

func (b ChangeSources) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	kept := map[ids.Volume]bool{}
	for _, w := range b.Servings {
		v, ok := s.Volumes[w.Volume]
		if !ok || v.Servings != w.Serving || v.LastServed != b.Epoch || v.Foreign {
			return Result{}, fmt.Errorf("%s: %w", cmp.Or(v.Name, w.Volume.String()), ErrNotServed)
		}
		kept[v.ID] = true
	}
	before := s.clone()
	if err := b.change(s); err != nil {
		return Result{}, err
	}
	for _, l := range accessLosses(before, s) {
		if !kept[l.Volume] {
			return Result{}, fmt.Errorf("%s: its hosts were not kept out: %w", s.Volumes[l.Volume].Name, ErrNotServed)
		}
	}
	return Result{}, nil
}

// change applies the one command that b contains, without checking b.Servings.
func (b ChangeSources) change(s *State) error {
	var all []func() error
	if b.Export != nil {
		all = append(all, func() error { return s.setExport(*b.Export) })
	}
	if b.Snapshot != nil {
		all = append(all, func() error { return s.exportSnapshot(*b.Snapshot) })
	}
	if b.Host != nil {
		all = append(all, func() error { return s.setHostSources(*b.Host) })
	}
	if b.Member != nil {
		all = append(all, func() error { return s.setGroupMember(*b.Member) })
	}
	if b.Login != nil {
		all = append(all, func() error { return s.setHostLogin(*b.Login) })
	}
	if len(all) != 1 {
		return invalid("one change of source addresses is needed, and there are %d", len(all))
	}
	return all[0]()
}

// AccessLoss says that some addresses or initiators lose their access to a volume. It refers to the own rule of the
// volume's export, unless Host or Snapshot is set.
type AccessLoss struct {
	Volume     ids.Volume
	Host       string     // the host to which the volume is mapped, or which its export names
	IsExport   bool       // it is the latter
	Snapshot   ids.ID     // the snapshot that is exported
	Remaining  origin.Set // the addresses that keep their access
	Initiators []string   // the initiators whose sessions end, from whichever address
}

// AccessLosses returns the access that addresses would lose by the command, or the error for which its change would be
// refused. It ignores Servings.
func (s *State) AccessLosses(b ChangeSources) ([]AccessLoss, error) {
	after := s.clone()
	if err := b.change(after); err != nil {
		return nil, err
	}
	return accessLosses(s, after), nil
}

// accessLosses compares who is allowed by the exports and LUN mappings that exist in both states. The result is in the
// order of the volumes' ids.
func accessLosses(before, after *State) (out []AccessLoss) {
	compare := func(l AccessLoss, host string, was, is SourceAddresses) {
		l.Remaining = after.Allowed(is)
		l.Initiators = slices.Concat(l.Initiators, before.Hosts[host].InitiatorsLosingSessions(after.Hosts[host]))
		if !l.Remaining.Covers(before.Allowed(was)) || len(l.Initiators) > 0 {
			out = append(out, l)
		}
	}
	for _, v := range before.sortedVolumes() {
		e, isExported := before.Exports[v.ID]
		var moved []string // These initiators have joined one of the export's hosts, and must log in by its rule.
		if len(e.Hosts) > 0 {
			moved = initiatorsNotIn(e.Initiators, after.Exports[v.ID].Initiators)
		}
		if isExported && e.HasOwnRule() {
			compare(AccessLoss{Volume: v.ID, Initiators: moved}, "", e.From, after.Exports[v.ID].From)
		}
		for _, h := range e.HostNames() {
			compare(AccessLoss{Volume: v.ID, Host: h, IsExport: true}, h, before.Hosts[h].From, after.Hosts[h].From)
		}
		for _, m := range before.Maps[v.ID] {
			compare(AccessLoss{Volume: v.ID, Host: m.Host}, m.Host, before.Hosts[m.Host].From,
				after.Hosts[m.Host].From)
		}
		for _, x := range before.Snapshots[v.ID] {
			if !before.IsReadable(x) {
				continue
			}
			now := after.Snapshots[v.ID]
			i := slices.IndexFunc(now, func(o Snapshot) bool { return o.ID == x.ID })
			was, is := before.SnapshotSources(x), after.SnapshotSources(now[i])
			if x.Export.Host != "" {
				compare(AccessLoss{Volume: v.ID, Snapshot: x.ID}, x.Export.Host, was, is)
				continue
			}
			if e.HasOwnRule() {
				compare(AccessLoss{Volume: v.ID, Snapshot: x.ID, Initiators: moved}, "", was, is)
			}
			for _, h := range e.HostNames() {
				compare(AccessLoss{Volume: v.ID, Snapshot: x.ID, Host: h, IsExport: true}, h,
					x.Export.sourcesOr(before.Hosts[h].From), now[i].Export.sourcesOr(after.Hosts[h].From))
			}
		}
	}
	return out
}

// IsReadable reports whether hosts can read a snapshot: it is exported to a host, or to the hosts of a volume that is
// exported itself.
func (s *State) IsReadable(x Snapshot) bool {
	_, exported := s.Exports[x.Volume]
	return x.Export != nil && (x.Export.Host != "" || exported)
}
