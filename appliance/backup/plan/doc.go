// Package plan decides what the leader does with a repository: which job is next, whether this cluster may write, which
// backup is the base of the next one, what a run names, and what is deleted. It is pure: callers pass the catalog, the
// time, and what they have found in the repository. Package jobs carries the decisions out, and DESIGN.md argues why
// they keep invariants 33 to 40.
package plan
