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
// The files, in the order in which a host meets them:
//
//   - names.go has the names of targets.
//   - login_redirect.go decides which portals a host uses, and where its login is redirected to.
//   - login.go, login_refusals.go and login_tls.go decide who may log in to what.
//   - final_refusals.go keeps a node whose catalog lags from refusing a host for good, and login_current.go from
//     admitting one.
//   - view.go has what a host finds at a target, and unit.go the logical units that answer its commands.
//   - unit_hold_device.go holds I/O, and login_lockout.go handles hosts that do not wait that long.
//   - forward_retry.go retries commands that are forwarded to the node that serves a volume.
//   - alua_groups.go has the target port groups, and unit_pause.go holds I/O while a volume changes its server.
//   - relay_routes.go relays logins to that server, and relay_dead_ends.go detects relays that fail.
//   - session_addresses.go reports by which addresses the hosts of a volume connect.
//
// registry.go updates all of this when the catalog changes. The other files have special cases:
//
//   - node_target.go is for other nodes that use this node's replicas.
//   - login_verifier.go is for nodes that check which units hosts find at a portal.
//   - source_restriction.go keeps out addresses that are about to lose a volume.
//   - source_query.go reports to a host the address from which its connection comes.
//   - reused_target_logins.go and reused_target_commands.go keep a host that still has a former disk away from the
//     next disk behind the same target.
//   - host_fence.go does the same, for each LUN, after a disk's content has gone back.
//   - host_fence_report.go reports the initiators that are kept away by either.
//   - used_paths.go remembers hosts with multipath, which no fence can keep away.
package targets
