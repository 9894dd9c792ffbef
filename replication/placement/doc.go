// Package placement is the planner that chooses the pool of every new replica.
//
// Cluster.Plan takes a Goal, and returns moves, or refusals with their reasons. The controller places replicas by it,
// and the warnings, the previews and the commands of admins ask the same function, so that none of them counts on a
// move that the controller will not make. DESIGN.md lists the goals and the rules.
//
// The package has no clock and does no I/O.
package placement
