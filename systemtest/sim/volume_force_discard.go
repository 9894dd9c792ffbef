package sim

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// An admin who was told that a diverged replica cannot be rescued may remove it, and so discards its lost writes
// (docs/STORAGE.md). This file follows which replicas that applies to. All others must still be rescued.

// discardStep says how far an admin has come in discarding the lost writes of a replica.
type discardStep uint8

const (
	discardOffered discardStep = iota + 1 // an event has reported that the rescue has failed
	discardAsked                          // the admin has asked for the replica's removal since
)

// noteFailedRescue is called for each event of the controller.
func (c *Cluster) noteFailedRescue(e controller.LogEvent) {
	if e.Kind != event.VolumeStale || e.Args.Case != event.NotRescued {
		return
	}

	vol := c.volIndex(e.Volume)
	if key, isListed := c.replicaOn(vol, e.Node); isListed {
		c.discards[key] = max(c.discards[key], discardOffered)
	}
}

// noteRemovalRequest is called when an admin asks to remove the replica of a volume from a node.
func (c *Cluster) noteRemovalRequest(vol int, node ids.Node) {
	if key, isListed := c.replicaOn(vol, node); isListed && c.discards[key] == discardOffered {
		c.discards[key] = discardAsked
	}
}

// replicaOn returns the replica that the committed catalog lists for a volume on a node.
func (c *Cluster) replicaOn(vol int, node ids.Node) (key replicaKey, isListed bool) {
	var places []catalog.Place
	if v := c.committedVolume(vol); v != nil {
		places = v.Replicas
	}

	for _, p := range places {
		if p.Node == node {
			return replicaKey{p.Pool, vol}, true
		}
	}

	return key, false
}

// takeDiscard tells whether an admin has discarded the lost writes of a replica. That holds for one rescue only.
func (c *Cluster) takeDiscard(key replicaKey) bool {
	step := c.discards[key]
	delete(c.discards, key)

	return step == discardAsked
}
