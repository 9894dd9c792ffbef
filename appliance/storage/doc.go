// Package storage implements the API calls and background loops that manage pools: the disks and directories that store
// replicas.
//
//   - Which pools there are: adding one (pool_calls.go), and a node's pools across restarts (package pools). The disks
//     of the machines (disks.go, package disks) are known from the kernel (package blockdev) and from their own reports
//     (package smart).
//   - How full they are: the figures of all nodes (space_usage.go), how fast they grow (package growth), and how hosts
//     are notified (space_lun_thresholds.go). The trash is reclaimed when a pool fills (space_trash.go,
//     package trashreclaim). A thin pool or zpool below a pool may have less space (space_layers.go, disks/layers).
//   - How much they may provision to volumes (space_provisioning.go), and the settings for that (space_settings.go).
//   - How several disks become one pool (pool_join.go, package joined).
//   - Whether the next boot brings a pool back, and whether its layers pass flushes on (pool_findings.go,
//     disks/activation).
//   - Which pool has a replica: fast and slow pools (pool_classes.go, package classes), and moves between the pools of
//     a node (pool_moves.go), which the leader also begins by itself (package rebalance).
//   - Draining, removing and replacing pools and nodes (package replace), and what the nodes do for that
//     (replace_adapter.go, replace_new_pool.go).
//   - Whether the replicas are equal (scrub*.go), and how much bandwidth scrubs and resyncs may use
//     (resync_throttle.go).
//   - Whether the disks are encrypted, and who unlocks them (package diskencryption, and package luks on each machine).
//   - How a disk is read without a cluster (package offline).
//
// The API calls are methods of Manager, which gets its dependencies in a Config. It fetches facts about other nodes by
// RPC (rpc.go). Whether a pool is too full is not judged here, but in package health/capacity.
package storage
