// Package replace gives up pools and nodes: it drains them, removes them, and replaces them by others, whether they
// work or are dead.
//
// Each call does what can be done now, and the client repeats it until everything is done. If the client asks for it,
// the leader does that in its place (orders.go, finish.go), and tells how far it is (seen.go, tasks.go). It
// also begins the replacements that an admin has ordered for the encryption (spares.go).
//
// All that has to last is in the catalog, so the leader may change between two steps.
// The decisions are pure (giveup.go, plan.go, trash.go,
// copies.go, swap.go, within.go, progress.go), and Manager carries them out (manager.go, drain.go, removepool.go,
// pool.go, node.go). DESIGN.md says why a call that is refused has changed nothing.
package replace
