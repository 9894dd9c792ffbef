// Package replace decommissions pools and nodes: it drains them, removes them, and replaces them by others, whether
// they work or are dead.
//
// Each API call takes the steps that are possible now, and the client repeats the call until everything is done. If the
// client asks for it, the leader repeats the steps in the client's place (removal_record.go, removal_loop.go), and
// reports its progress (removal_status.go, removal_tasks.go). It also begins the replacements that an admin has ordered
// for the encryption (spare_disks.go).
//
// All that has to last is in the catalog, so the leader may change between two steps.
// The decisions are pure (plan_*.go, progress.go), and Manager carries them out (manager.go, drain.go, pool_*.go,
// node_replace.go). DESIGN.md says why a call that is refused has changed nothing.
//
// last_copies.go asks for consent before a last copy is given up, and evacuation_preview.go has the guides' plan.
package replace
