package appliance

import (
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// reportUnverified adds the event for blocks that did not match their checksums after a crash, and are used.
func (n *node) reportUnverified(found replica.UnverifiedBlocks) {
	args := event.Args{Offset: found.Ranges[0].Off, Bytes: found.Bytes}
	for _, x := range found.Ranges {
		args.Ranges = append(args.Ranges, event.Range{Offset: x.Off, Bytes: x.Len})
	}

	n.events.Add(event.Event{Kind: event.DifferedAfterCrash, Node: n.cluster.Self(), Volume: found.Volume, Args: args})
}
