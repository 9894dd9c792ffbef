// Package capacity judges pools that are full or filling up, and advises how to free space in them.
//
//	pool.go              when a pool counts as full, and how much of it is reserved for the writes of hosts
//	used_space.go        how much space volumes, snapshots and the trash use
//	volume_growth.go     how much each volume has grown in the last day
//	advice.go            what an admin can delete or move to free space (with deletable.go and locked_snapshots.go)
//	relief.go            how a pool gets more space: by moves, by a larger layer, or by a disk of which size
//	placement.go         what the planner of moves, package placement, needs to know
//	reclaimable.go       which single deletion would end a shortage
//	soft_thresholds.go   when hosts are notified that a pool fills up, and in how many days it will be full
//	overprovisioning.go  how far a pool may be over-provisioned
//	capacity.go          how much space the whole cluster has for volumes
//	snapshot_space.go    whether a new or a locked snapshot may fill a pool
//	rollback_space.go    whether there is enough space to roll a volume back to a snapshot
//	flatten_space.go     whether there is enough space to flatten a clone
//
// The package has no clock and does no I/O. Package storage gathers the numbers. To reclaim space, package
// trashreclaim purges deleted volumes, and the controller deletes scheduled snapshots.
package capacity
