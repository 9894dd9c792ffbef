package appliance

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/nodes/power"
	"github.com/pmsapp/pmsapp/internal/event"
)

// loops returns all background loops of the node.
func (n *node) loops() []base.Loop {
	all := slices.Concat(
		[]base.Loop{n.catalogCache.Loop(n.cluster.State, admintoken.StaleCopyRemover(n.cfg.State)),
			nodes.StateDiskLoop(n.replicas.StateDisk, n.cluster.IsLeader, n.controller, n.log),
			ownaddress.WatchLoop(n.cfg, n.addrs, n.fail), n.listeningLoop(),
			n.shares.RpcbindLoop(n.log)},
		[]base.Loop{n.machineCheck.loop(), n.poolMetadataLoop()},
		[]base.Loop{n.power.Loop(power.Node{Self: n.cluster.Self(), State: n.cluster.State, Events: n.events,
			Stop: n.Stop, Admin: powerAdmin{n.admin, n.nodes}})},
		n.events.Loops(),
		n.outages.Loops(),
		n.pools.Loops(n.cluster.Refresh),
		n.singlePath.Loops(),
		[]base.Loop{n.clusterTime.Loop()},
		n.adoptionLoops(),
		n.registry.Loops())
	if n.encryption.Encrypted {
		all = append(all, n.pools.MappingLoop())
	}
	if !n.id.witness {
		all = append(all, n.vipClients.Loops(n.cluster, n.virtual, n.log)...)
		all = append(all, n.evacuationLoop())
	}
	return all
}

// reportPanic records in the event log that a background loop has panicked.
func (n *node) reportPanic(loop string) {
	n.events.Add(event.Event{Kind: event.LoopPanicked, Node: n.cluster.Self(), Args: event.Args{Name: loop}})
}
