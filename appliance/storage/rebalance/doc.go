// Package rebalance decides which replicas move without anybody asking for it: those that lie outside the class of
// their volume, and those of a pool that is filling up while another pool of its node and class has free space. It has
// no side effects. The controller carries the moves out (docs/adr/pool-moves.md). The moves that an admin asks
// for with `pool rebalance` are planned by package capacity.
package rebalance
