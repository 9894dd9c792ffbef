package repair

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

func (p *plan) freeSpace() {
	q := p.query
	n, _ := p.nodeNamed(q.Node)
	pool, isFound := find(n.Pools, func(x health.Pool) bool { return x.Path == q.Pool })

	title := p.DiskTitle(q.Node, q.Pool) + " of " + q.Node
	chosen := ""
	if isFound {
		chosen = humanize.Capital(title)
	}
	p.choose("pool", "pick-pool", chosen, "Free up space in "+title)

	s := p.add(step{Title: "Free space, or add some", Form: "free-space"},
		"When a pool is full, hosts cannot write to new blocks. They can still read, and overwrite blocks that no "+
			"snapshot or clone shares.")

	if others := p.DescribeOtherFiles(pool); others != "" {
		s.Text = append(s.Text, others+" Delete them, or move them away.")
	}

	kinds := []warning.Kind{warning.PoolFull.Kind, warning.PoolFills.Kind, warning.PoolLow.Kind}
	for _, w := range p.Warnings {
		if slices.Contains(kinds, w.Kind) && w.Subject == warning.Pool(q.Pool, q.Node) {
			s.Warnings = append(s.Warnings, w.Text)
		}
	}

	if pool.State != health.PoolOK {
		s.Warnings = append(s.Warnings, "The pool does not answer, so its free space is not known.")
	}
	s.Done = len(s.Warnings) == 0

	p.end("The pool has enough free space.").Form = "free-space"
}
