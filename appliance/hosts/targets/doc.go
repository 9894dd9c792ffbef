// Package targets decides what the target server of this node offers: to hosts, the volumes that are exported or
// mapped to them; to other nodes, this node's replicas. Provider combines the two for package target.
//
// An exported volume has a target of its own, iqn.2026-11.app.pmsapp:NAME. The volume is LUN 1 there, unless the
// catalog says otherwise; LUN 0 answers hosts for which no LUN exists. All hosts with mapped LUNs share one target, in
// which each host finds its own LUNs. Both kinds of targets are views of units. There is one unit for each volume,
// with the same identity on every node. A unit is NOT READY where the volume is not served. On the node that serves
// it, which is usually the leader, it has the volume's mirror. While no node can serve the volume, the leader holds
// I/O.
//
// The files, in the order in which a host meets them: names.go (the names of targets), paths.go (which portals a host
// uses, and where its login is redirected to), logins.go and refusals.go (who may log in to what), view.go (what a
// host finds there), units.go (what answers its commands), waiting.go (held I/O), absence.go (hosts that do
// not wait that long), asking.go (questions for the node that serves a volume), groups.go (ALUA), moves.go (a volume
// that goes from one server to another), routes.go (logins that are relayed to it), deadends.go (relays that
// fail), entrances.go (by which addresses its hosts come). registry.go updates all of this when the catalog changes.
// nodetarget.go is for other nodes that use this node's replicas, verify.go for nodes that check which units hosts find
// at a portal. sources.go keeps out addresses that are about to lose a volume, and asksource.go tells a host its own
// address. reused_logins.go and reused_commands.go keep a host that still has a former disk from the next one behind
// the same target.
package targets
