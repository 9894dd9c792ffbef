package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxSnapshotExports bounds how many snapshots can be exported at once. Each one is a logical unit on every node.
const MaxSnapshotExports = 256

// ErrNoReaders is returned when the export of a snapshot names no host, and the snapshot's volume is not exported.
// Without a host, a snapshot is exported to the hosts of its volume.
var ErrNoReaders = fault.New(fault.Conflict, "the volume has no target of its own, whose hosts could read the snapshot",
	"name the host that may read it: --host")

// SnapshotExport makes a snapshot readable by hosts, as a read-only LUN.
type SnapshotExport struct {
	// Target is the name of its target; it stays the same when the volume or the snapshot is renamed.
	Target string `json:"Target"`
	// the host that may read it; empty: the hosts that the volume is exported to, while it is exported
	Host string `json:"Host,omitempty"`
	// From has the source addresses that may read the snapshot. If it is zero, the source addresses of Host apply or,
	// without a Host, those of the volume's export.
	From SourceAddresses `json:"From,omitzero"`
	// Asked is the log index at which a plugin has last asked for the export. Such an export may be evicted when a new
	// one would exceed MaxSnapshotExports. It is 0 if somebody else has made the export.
	Asked uint64 `json:"Asked,omitempty"`
}

type (
	// ExportSnapshot exports a snapshot, or changes which hosts may read it. Only the leader that serves the volume
	// can do so (invariant 17). The leader chooses the name of the target; a snapshot that is exported already keeps
	// its name.
	ExportSnapshot struct {
		Epoch    uint64         `json:"Epoch"`
		Volume   ids.Volume     `json:"Volume"`
		Snapshot ids.ID         `json:"Snapshot"`
		Export   SnapshotExport `json:"Export"`
	}
	// UnexportSnapshot ends the export of a snapshot. It succeeds if there is none.
	UnexportSnapshot struct {
		Epoch    uint64     `json:"Epoch"`
		Volume   ids.Volume `json:"Volume"`
		Snapshot ids.ID     `json:"Snapshot"`
	}
)

func (b ExportSnapshot) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.exportSnapshot(b)
}

func (b UnexportSnapshot) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.unexportSnapshot(b)
}

// SnapshotExports returns all snapshots that are exported, in no particular order. Those of volumes in the trash do
// not count.
func (s *State) SnapshotExports() (out []Snapshot) {
	for v, list := range s.Snapshots {
		if _, ok := s.Volumes[v]; !ok {
			continue
		}
		for i := range list {
			if list[i].Export != nil {
				out = append(out, list[i])
			}
		}
	}
	return out
}

func (s *State) exportSnapshot(b ExportSnapshot) error {
	if err := s.mayExport(b.Epoch, b.Volume); err != nil {
		return err
	}
	x, i, err := s.changeSnapshot(b.Epoch, b.Volume, b.Snapshot)
	if err != nil {
		return err
	}
	e := b.Export
	if x.Export != nil {
		e.Target = x.Export.Target
	}
	_, exported := s.Exports[b.Volume]
	_, known := s.Hosts[e.Host]
	all := s.SnapshotExports()
	switch {
	case s.Volumes[b.Volume].Share:
		return fmt.Errorf("%s: %w", s.Volumes[b.Volume].Name, ErrOnlyFiles)
	case e.Target == "" || len(e.Target) > 223 || e.Target != strings.ToLower(e.Target):
		return invalid("a target cannot be named %.20q", e.Target)
	case e.Host == "" && !exported:
		return fmt.Errorf("%s: %w", s.Volumes[b.Volume].Name, ErrNoReaders)
	case e.Host != "" && !known:
		return ErrNoHost
	case x.Export == nil && len(all) >= MaxSnapshotExports:
		return fmt.Errorf("%w exported snapshots: at most %d are allowed", ErrLimit, MaxSnapshotExports)
	case slices.ContainsFunc(all, func(o Snapshot) bool { return o.ID != x.ID && o.Export.Target == e.Target }):
		return fmt.Errorf("a target named %s: %w", e.Target, ErrNameTaken)
	}
	if err := e.From.check(); err != nil {
		return err
	}
	x.Export = &e
	s.putSnapshot(i, x)
	s.claimTarget(e.Target, x.ID)
	return nil
}

func (s *State) unexportSnapshot(b UnexportSnapshot) error {
	x, i, err := s.changeSnapshot(b.Epoch, b.Volume, b.Snapshot)
	switch {
	case err == ErrNoSnapshot:
		return nil
	case err != nil:
		return err
	}
	x.Export = nil
	s.putSnapshot(i, x)
	return nil
}

// putSnapshot replaces the snapshot at index i in the list of its volume.
func (s *State) putSnapshot(i int, x Snapshot) {
	list := slices.Clone(s.Snapshots[x.Volume])
	list[i] = x
	s.setSnapshots(x.Volume, list)
}

// snapshotInUse returns ErrInUse if a snapshot is exported, or if its volume is being rolled back to it.
func (s *State) snapshotInUse(x *Snapshot) error {
	if x.Export != nil {
		return fmt.Errorf("snapshot %s is exported: %w", x.Name, ErrInUse)
	}
	v, ok := s.Volumes[x.Volume]
	if !ok {
		v = s.Trash[x.Volume].Volume
	}
	if g := v.Rollback; g != nil && (g.To == x.ID || g.Before == x.ID) {
		return fmt.Errorf("%s is being rolled back to a snapshot, and needs snapshot %s: %w", v.Name, x.Name, ErrInUse)
	}
	return nil
}

// checkNoSnapshotExports returns ErrInUse if a snapshot of the volume is exported.
func (s *State) checkNoSnapshotExports(v Volume) error {
	for _, x := range s.Snapshots[v.ID] {
		if x.Export != nil {
			return fmt.Errorf("%s: %w", v.Name, s.snapshotInUse(&x))
		}
	}
	return nil
}

// checkNoSnapshotExportsTo returns ErrInUse if a snapshot is exported to the host.
func (s *State) checkNoSnapshotExportsTo(host string) error {
	for _, x := range s.SnapshotExports() {
		if x.Export.Host == host {
			return fmt.Errorf("snapshot %s of %s is exported to %s: %w", x.Name, s.Volumes[x.Volume].Name, host,
				ErrInUse)
		}
	}
	return nil
}

// endSnapshotExports ends the exports of all snapshots of a volume.
func (s *State) endSnapshotExports(v ids.Volume) {
	for i, x := range s.Snapshots[v] {
		if x.Export != nil {
			x.Export = nil
			s.putSnapshot(i, x)
		}
	}
}
