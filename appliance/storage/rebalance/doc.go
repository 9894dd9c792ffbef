// Package rebalance decides when replicas move without anybody asking for it, and when such a move is given up. Package
// placement chooses the moves (placement.Upkeep), and the controller carries them out (docs/adr/pool-moves.md). The
// package has no side effects.
package rebalance
