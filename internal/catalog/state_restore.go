package catalog

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/outcome"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// A catalog that is restored from a backup is older than the replicas (invariant 6): docs/adr/catalog-restore.md.

// baseStep is the distance between the first epochs of two histories of a catalog. No history has that many
// take-overs.
const baseStep = 100_000_000

// historyNumber returns the number of the history that a restore of the catalog begins. It is the count of minutes
// since 2026, so two restores from one backup get different epochs and different Losses. Even with a wrong clock it is
// higher than the number of the former history, whose last epoch is the parameter after. Epochs stay below 1<<53,
// because some programs read the numbers in JSON as floating-point numbers.
func historyNumber(after uint64, now time.Time) uint64 {
	minutes := now.Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)) / time.Minute
	return max(after/baseStep+1, uint64(min(max(minutes, 0), 50_000_000)))
}

// lossStep is the distance between the first Losses of two histories of a volume. No history has that many losses.
// The values must differ, because the NFS write verifier depends on Losses, and clients take an unchanged verifier to
// mean that no write was lost.
const lossStep = 1 << 20

// TimesLost returns how many times acknowledged writes that were not flushed may have been lost in this history. It is
// for people to read.
func (v *Volume) TimesLost() uint64 { return v.Losses % lossStep }

// RestoredState returns the first state of a new history, made from the catalog in a backup. The replicas may be newer
// than that catalog, so nothing that it says about them is trusted. Every volume, even in the trash, waits for
// `volume force`. No replica is moved or deleted, and no host holds a reservation or a lock. The list of volumes that
// were deleted for good is emptied, so leftover replicas of these volumes are only reported, and not deleted. The nodes
// become Former and have to join again. The parameter admin is the SHA-256 digest of the new admin token. The parameter
// now is used for the event log and for the number of the history. A backup below Floor is raised to it.
func RestoredState(old *State, lineage ids.Lineage, admin []byte, now time.Time) *State {
	s := restoredState(old.raisedToFloor(), lineage, admin, now)
	s.forgetPendingWork()
	s.AdminTokenNodes = nil
	s.CatalogKey.Needed = false // No backup of this lineage has left a node.
	s.restorePairing(false)
	s.skipLUNs()
	s.appendEvents([]Event{{Index: s.Index, Time: now, Kind: "catalog-restored", Text: fmt.Sprintf(
		"the catalog was restored from a backup of its index %d: %d volumes wait for volume force", s.Index,
		len(s.Volumes)), Args: s.encodeEventArgs(map[string]any{"index": s.Index, "count": len(s.Volumes)})}})
	s.auditNewLineage("was restored from a backup of the catalog: entries after that backup are missing", now)
	return s
}

// restoredState converts an old state to the first state of a new lineage, as RestoredState describes. It adds no
// event, and skips no LUN numbers.
func restoredState(old *State, lineage ids.Lineage, admin []byte, now time.Time) *State {
	s := old.clone()
	s.Lineage, s.Admin, s.LineageKeys, s.SealedSecrets = lineage, admin, nil, nil
	s.Base = historyNumber(old.Epoch, now) * baseStep
	s.Epoch, s.Leader = s.Base, ids.Node{}
	s.Former = slices.SortedFunc(maps.Keys(s.Nodes), func(a, b ids.Node) int { return slices.Compare(a[:], b[:]) })
	s.JoinTokens, s.Requests = nil, nil
	s.PoolMoves = nil // they may have ended since the backup, so either copy of a replica may be the newer one
	s.Removals = nil  // they may have been cancelled since
	s.Maintenance, s.Votes = ids.Node{}, Votes{}
	if s.Upgraded >= TaskResultsSince {
		s.Tasks = TaskLog{Last: s.Base} // The former history may have given out further ids.
	}
	s.DiskEncryption.ConvertingNode, s.DiskEncryption.NodeStatus, s.DiskEncryption.Interrupt,
		s.DiskEncryption.Spares = ids.Node{}, nil, false, nil
	// The cluster that has made the backup may still have the home addresses.
	s.Homes = nil
	// The original cluster may still run. If the restored cluster sent heartbeats, too, the monitoring service would
	// not notice a failure of the original.
	s.Heartbeat = Heartbeat{}
	// Nor may it take the original's virtual address, or displace the original's backups of the catalog by its own.
	s.Overrides = Overrides{UPS: old.Overrides.UPS}
	// Targets with other names may have been exported since the backup, so the history of target names is incomplete.
	s.TargetHistory.Partial = s.Upgraded >= IdentitiesSince
	s.APITokens = nil     // some tokens may have been revoked since the backup, and all of them name the former CA
	s.SecondFactors = nil // since the backup, codes may have been used and phones lost
	s.dropPasswords()     // they may have been changed since the backup
	s.Outcomes = map[ids.Volume][]outcome.Record{}
	s.Reservations = map[ids.Volume]reservation.State{}
	for id, r := range old.Reservations {
		s.Reservations[id] = reservation.State{Seq: r.Seq + 1}
	}
	s.Volumes, s.Trash = map[ids.Volume]Volume{}, map[ids.Volume]TrashedVolume{}
	for id, v := range old.Volumes {
		if v.Hidden != nil {
			// The volume may have been restored and used since the backup, or may never have been purged.
			h := *v.Hidden
			h.Purged, h.Until = false, Forever
			v.Hidden = &h
		}
		v.Follows = ids.Node{}
		s.Volumes[id] = v.asForeign()
	}
	for id, t := range old.Trash {
		// the volume may have been restored from the trash, and used, since the backup
		t.Volume, t.Until = t.Volume.asForeign(), Forever
		s.Trash[id] = t
	}
	for _, r := range old.Repositories {
		s.setRepository(r.afterCatalogRestore())
	}
	s.Nodes = map[ids.Node]Node{}
	for id, n := range old.Nodes {
		n.Draining, n.Pools = false, slices.Clone(n.Pools)
		n.Version = max(n.Version, restoredSince) // nodes with an older program cannot join (checkSupportsRestored)
		for i := range n.Pools {
			n.Pools[i].Draining = false
		}
		s.Nodes[id] = n
	}
	s.Trees = map[ids.Volume]*filetree.Tree{}
	for id, t := range old.Trees {
		s.Trees[id] = t.WithNewGeneration(crc32.Checksum(slices.Concat(id[:], lineage[:]), castagnoli()))
	}
	return s
}

// dropPasswords keeps all users from logging in, until an admin sets new passwords.
func (s *State) dropPasswords() {
	s.Users = maps.Clone(s.Users)
	for name, u := range s.Users {
		u.Password = ""
		s.Users[name] = u
	}
}

// asForeign converts a volume of a backup to its form in the restored catalog. None of its replicas leaves or is
// deleted, because what the backup says about them may be outdated.
func (v Volume) asForeign() Volume {
	v.Foreign = true
	v.Cursors, v.ScrubDeadline = Cursors{}, time.Time{}
	v.Scratch = false // it may have become an ordinary volume since then
	v.Leaving, v.Retired = nil, nil
	v.endFileRestore("the catalog was restored")
	v.endEligibility()
	v.Version++
	return v
}

// Deletions collects the volumes that are purged while a Raft log is replayed. The log entries may be uncommitted, so
// RestoreToTrash can undo these purges.
type Deletions struct {
	all       []TrashedVolume
	trees     map[ids.Volume]*filetree.Tree
	snapshots map[ids.Volume][]Snapshot
}

// Note compares the states before and after a command, and adds the volume that the command has deleted for good, if
// any.
func (d *Deletions) Note(before, after *State) {
	if len(after.Volumes)+len(after.Trash) >= len(before.Volumes)+len(before.Trash) {
		return // the number falls only when a command has deleted a volume for good
	}
	note := func(t TrashedVolume) {
		id := t.Volume.ID
		_, served := after.Volumes[id]
		if _, trashed := after.Trash[id]; served || trashed {
			return
		}
		t.Since, t.Until, t.Volume.Hidden = after.Index, Forever, nil
		d.all = append(d.all, t)
		if list := before.Snapshots[id]; list != nil {
			if d.snapshots == nil {
				d.snapshots = map[ids.Volume][]Snapshot{}
			}
			d.snapshots[id] = list
		}
		if t.Volume.Share {
			if d.trees == nil {
				d.trees = map[ids.Volume]*filetree.Tree{}
			}
			d.trees[id] = before.Trees[id]
		}
	}
	for _, v := range before.Volumes {
		note(TrashedVolume{Volume: v})
	}
	for _, t := range before.Trash {
		note(t)
	}
}

// RestoreToTrash returns the state with the collected volumes in the trash. If there would be too many volumes, the
// oldest deletions are left out.
func (d *Deletions) RestoreToTrash(s *State) *State {
	s = s.clone()
	for _, t := range slices.Backward(d.all) {
		if len(s.Volumes)+len(s.Trash) >= MaxVolumes || len(t.Volume.InSync) == 0 {
			continue
		}
		s.setTrash(t)
		s.setSnapshots(t.Volume.ID, d.snapshots[t.Volume.ID])
		if tree := d.trees[t.Volume.ID]; tree != nil {
			s.setTree(t.Volume.ID, tree)
		}
	}
	return s
}

// IsFormer tells whether a node is known only from a backup: its machine has not joined again since the restore.
func (s *State) IsFormer(n ids.Node) bool { return slices.Contains(s.Former, n) }

// adoptForeign applies `volume force` to a volume that is known only from a backup of the catalog. The volume continues
// with the replica at b.Place, which may be in any pool.
//
// The volume's other replicas stay and are resynced, with two exceptions. A replica on the same node as b.Place is
// dropped, because a node has only one replica of a volume. So is a replica that would raise the number of replicas.
// The dropped replicas, and those in b.Others, go to Volume.Retired. Once the upgrade is finished, letOthersLeave keeps
// them for their snapshots.
func (s *State) adoptForeign(v *Volume, b ForceVolume) error {
	n, ok := s.Nodes[b.Place.Node]
	switch {
	case !ok:
		return ErrNoNode
	case !slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.ID == b.Place.Pool }):
		return invalid("node %s has no such pool", n.Name)
	case b.Lineage.IsZero() || b.From.IsZero() || b.From == b.Lineage:
		return invalid("%s: a replica of lineage %s is to begin %s", v.Name, b.From, b.Lineage)
	case len(b.Others) > MaxNodes*MaxPools:
		return invalid("%s: %d other replicas", v.Name, len(b.Others))
	case b.Size != 0 && (b.Size < v.Size || b.Size > maxSize || b.Size%int64(v.Logical) != 0):
		return invalid("volume %s has %d bytes, and cannot have %d", v.Name, v.Size, b.Size)
	}
	replicas := []Place{b.Place}
	for _, p := range v.Replicas {
		switch {
		case p == b.Place:
		case !HasNode(replicas, p.Node) && len(replicas) < max(1, min(len(v.Replicas), MaxReplicas)):
			replicas = append(replicas, p)
		default:
			v.Retired = append(slices.Clone(v.Retired), p)
		}
	}
	for _, p := range b.Others {
		if !slices.Contains(replicas, p) && !slices.Contains(v.Retired, p) {
			v.Retired = append(slices.Clone(v.Retired), p)
		}
	}
	v.Replicas, v.Foreign = replicas, false
	if s.MayWrite(othersLeaveSince) == nil {
		s.letOthersLeave(v)
	}
	size := max(v.Size, b.Size)
	v.Size, v.Padding = size, v.paddingAt(size)
	v.Losses = max(v.Losses/lossStep+1, s.Base/baseStep) * lossStep
	return nil
}

// letOthersLeave turns the Retired places of an adopted volume into leaving replicas, as if an admin had removed them.
// This protects snapshots that only they may have: the leader deletes a Retired replica at once, but removes a leaving
// one only after checking that other replicas have its snapshots (invariant 27). A place stays in Retired if its node
// has another replica of the volume, because a node cannot operate two replicas of one volume.
func (s *State) letOthersLeave(v *Volume) {
	v.Replicas, v.Leaving = slices.Clone(v.Replicas), slices.Clone(v.Leaving)
	v.Retired = slices.DeleteFunc(slices.Clone(v.Retired), func(p Place) bool {
		isKnown := slices.ContainsFunc(s.Nodes[p.Node].Pools, func(q Pool) bool { return q.ID == p.Pool })
		if !isKnown || HasNode(v.Replicas, p.Node) {
			return false
		}
		v.Replicas = append(v.Replicas, p)
		v.Leaving = append(v.Leaving, LeavingReplica{Node: p.Node, Why: WhyAsked})
		return true
	})
}

// AdoptVolume adds a volume to a restored catalog that does not know it, because the volume was created after the
// backup and only its replicas were found. Like the other volumes it waits for volume force. If the command is
// repeated with the same id and name, it adds the places that were found since.
type AdoptVolume struct {
	Epoch uint64 `json:"Epoch"`
	// Only these fields of Volume are used: ID, Lineage, Name, Size, Region, Logical, Memory, and Replicas, which lists
	// where replicas were found.
	Volume Volume `json:"Volume"`
}

func (b AdoptVolume) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.adoptVolume(b)
}

func (s *State) adoptVolume(b AdoptVolume) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v := b.Volume
	if old, ok := s.Volumes[v.ID]; ok {
		if old.Name != v.Name || !old.Foreign {
			return fmt.Errorf("volume %s is known, as %s: %w", v.ID, old.Name, ErrInUse)
		}
		return s.adoptMore(old, v.Replicas)
	}
	if t, ok := s.Trash[v.ID]; ok {
		return fmt.Errorf("volume %s, %s, is in the trash: %w", v.ID, t.Volume.Name, ErrInUse)
	}
	if err := s.checkVolumeName(v.Name, v.ID); err != nil {
		return err
	}
	switch {
	case s.Base == 0:
		return invalid("volume %s: the catalog was never restored from a backup", v.Name)
	case v.Size > maxSize:
		return invalid("volume %s: %d bytes", v.Name, v.Size)
	}
	if err := s.checkNewVolume(v); err != nil {
		return err
	}
	found := Volume{ID: v.ID, Lineage: v.Lineage, Name: v.Name, Size: v.Size, Region: v.Region, Logical: v.Logical,
		Memory: v.Memory, Version: 1,
		Replicas: v.Replicas, InSync: slices.Clone(v.Replicas), Foreign: true}
	s.wantMore(&found)
	s.setVolume(found)
	return nil
}

// adoptMore adds further places where replicas of an adopted volume were found. The volume is then to have at least
// that many replicas.
func (s *State) adoptMore(v Volume, found []Place) error {
	for _, p := range found {
		n, ok := s.Nodes[p.Node]
		if !ok || !slices.ContainsFunc(n.Pools, func(q Pool) bool { return q.ID == p.Pool }) {
			return invalid("volume %s: a replica is on no known pool", v.Name)
		}
		if len(v.Replicas) < MaxReplicas && !HasNode(v.Replicas, p.Node) {
			v.Replicas, v.InSync = append(slices.Clone(v.Replicas), p), append(slices.Clone(v.InSync), p)
			v.Version++
		}
	}
	s.wantMore(&v)
	s.setVolume(v)
	return nil
}

// checkSupportsRestored returns an error if a node's program is too old for a restored catalog.
func (s *State) checkSupportsRestored(n Node) error {
	if s.Base != 0 && n.Version < restoredSince {
		return fmt.Errorf("%w: %s needs version %d, because the catalog was restored from a backup, and has version "+
			"%d", ErrOldNode, n.Name,
			restoredSince, n.Version)
	}
	return nil
}

// NewestEventTime returns the time of the newest event in the log, by the clock of the leader that recorded it. For a
// backup, this is about when it was made. It is zero if there are no events.
func (s *State) NewestEventTime() (t time.Time) {
	for _, e := range s.Events {
		if e.Time.After(t) {
			t = e.Time
		}
	}
	return t
}
