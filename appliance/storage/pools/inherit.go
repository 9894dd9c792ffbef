package pools

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Inherit writes the list of pools for a machine that takes the place of a node, and has not run yet. had are the pools
// of that node. Those whose paths are configured are left out: the start opens the pool that is there, or makes a new
// one if the old one was lost.
func Inherit(dir string, had []catalog.Pool, configured []string) error {
	var l list
	for _, p := range had {
		if !slices.Contains(configured, p.Path) {
			l.opened(p.ID, sight{name: p.Path})
		}
	}
	return l.write(dir, list{})
}

// Surviving divides the pools that a node had into those that this machine has, at their paths or at configured ones,
// and the others. It only reads.
func Surviving(had []catalog.Pool, configured []string) (here, absent []catalog.Pool) {
	for _, p := range had {
		if slices.ContainsFunc(append([]string{p.Path}, configured...), func(path string) bool {
			found, err := replica.Peek(path)
			return err == nil && found.Pool == p.ID
		}) {
			here = append(here, p)
		} else {
			absent = append(absent, p)
		}
	}
	return here, absent
}
