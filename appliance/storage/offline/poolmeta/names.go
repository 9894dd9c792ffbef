// Package poolmeta keeps a recent copy of the names and file trees of a pool's volumes in that pool, so that its disk
// can be read without a cluster (package offline), and so that volume force can prove files. The copy has no secrets.
//
// names.go has the records, names_log.go their file, writer.go decides what is saved, writer_trees.go saves file trees,
// loop.go says when, and proof.go serves volume force. DESIGN.md argues why a reader can tell which files it may trust.
package poolmeta

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Names is what a pool knows of the catalog.
type Names struct {
	Header
	Volumes   map[ids.Volume]Volume
	Snapshots map[ids.ID]Snapshot
	// IsDamaged says that a part of the log is lost, so that records may be missing or out of date.
	IsDamaged bool
}

func newNames() Names {
	return Names{Volumes: map[ids.Volume]Volume{}, Snapshots: map[ids.ID]Snapshot{}}
}

// Header says who has saved the names, when, and from which catalog state.
type Header struct {
	Cluster string      `json:"cluster,omitempty"`
	Node    string      `json:"node"`
	Time    time.Time   `json:"time"`
	Lineage ids.Lineage `json:"lineage"`
	Index   uint64      `json:"index"`
}

// ReplicaState says how a replica relates to its volume.
type ReplicaState string

// The states of a replica.
const (
	InSync      ReplicaState = "in sync"
	Stale       ReplicaState = "stale"        // it has left the in-sync set
	Former      ReplicaState = "former"       // the catalog does not list it in the volume's present lineage
	Resyncing   ReplicaState = "resyncing"    // it is being resynced or rebuilt
	RollingBack ReplicaState = "rolling back" // the volume is being rolled back to a snapshot
	Restoring   ReplicaState = "restoring"    // the volume is being restored from a backup, or imported
	Standby     ReplicaState = "standby"      // another site may be copying to the volume
)

// IsMixed reports whether the live bytes of a replica in this state may be of different times.
func (s ReplicaState) IsMixed() bool {
	return s == Resyncing || s == RollingBack || s == Restoring || s == Standby
}

// Volume describes a volume, and its replica in the pool.
type Volume struct {
	Name       string       `json:"name"`
	Size       int64        `json:"size"`
	Padding    int64        `json:"padding,omitempty"`
	IsShare    bool         `json:"share,omitempty"`
	IsDeleted  bool         `json:"deleted,omitempty"`
	State      ReplicaState `json:"state"`
	StaleSince time.Time    `json:"stale_since,omitzero"`
	Tree       Tree         `json:"tree,omitzero"`
	Lineage    ids.Lineage  `json:"lineage"`
	// FormerTree is the last tree before the lineage began. After `volume force` no catalog may have it any more.
	FormerTree Tree `json:"former_tree,omitzero"`
}

// Tree says where the pool has the file tree of a share, and of which catalog state it is.
type Tree struct {
	File    ids.ID      `json:"file"`
	Size    int64       `json:"size"` // of the image, which is at the beginning of the file
	Lineage ids.Lineage `json:"lineage"`
	Index   uint64      `json:"index"`
	Time    time.Time   `json:"time"`
}

// FileName returns the name of the tree's file among the pool's metadata.
func (t Tree) FileName() string { return "tree." + t.File.String() }

// Snapshot describes a snapshot.
type Snapshot struct {
	Volume    ids.Volume                 `json:"volume"`
	Name      string                     `json:"name"`
	Time      time.Time                  `json:"time"`
	Padding   int64                      `json:"padding,omitempty"`
	IsDeleted bool                       `json:"deleted,omitempty"`
	Files     *catalog.TreeImageLocation `json:"files,omitempty"`
}

// lookUp finds a volume, also in the trash. It is zero if the catalog does not have it.
func lookUp(s *catalog.State, id ids.Volume) (v catalog.Volume, isDeleted bool) {
	if trashed, ok := s.InTrash(id); ok {
		return trashed.Volume, true
	}

	return s.Volumes[id], false
}

func stateOf(v catalog.Volume, replica peer.Spec) ReplicaState {
	isMember := slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Pool == replica.Pool })
	stale, _ := v.StaleReplicaIn(replica.Pool)

	switch {
	case !isMember && stale.Copying:
		return Resyncing
	case v.Foreign || !v.HasReplicaIn(replica.Pool) || !v.Owns(replica.Pool, replica.Lineage):
		return Former
	case !isMember && !stale.Synced:
		return Resyncing
	case v.Rollback != nil:
		return RollingBack
	case v.Restoring != nil:
		return Restoring
	case v.IsSuspended():
		return Standby
	case !isMember:
		return Stale
	}

	return InSync
}

// updatedVolume returns the record that follows old, which is zero if there is none. A former replica keeps its record,
// because a restored catalog may know less of it than the pool.
func updatedVolume(old Volume, s *catalog.State, replica peer.Spec) Volume {
	v, isDeleted := lookUp(s, replica.Volume)
	state := stateOf(v, replica)

	if state == Former && old.Name != "" {
		if !old.State.IsMixed() {
			old.State = Former
		}

		return old
	}

	stale, _ := v.StaleReplicaIn(replica.Pool)
	next := Volume{Name: v.Name, Size: v.Size, Padding: v.Padding, IsShare: v.Share, IsDeleted: isDeleted,
		State: state, StaleSince: stale.Time, Lineage: v.Lineage, Tree: old.Tree, FormerTree: old.FormerTree}
	if next.Lineage != old.Lineage && old.Tree.Size > 0 {
		next.FormerTree = old.Tree
	}

	return next
}
