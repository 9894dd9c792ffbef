package health

import (
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// This file has the rules for warnings about the settings of a machine that endanger its pools or its state.

func poolsWithFindings(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		warn := func(row warning.Of[warning.PoolFindings], kind string) {
			if findings := p.findingsOf(kind); findings != nil {
				out = append(out, row.About(f.subjectOf(p), warning.PoolFindings{Findings: findings}))
			}
		}

		warn(warning.PoolInactive, warning.FindingInactive)
		warn(warning.PoolNotAtBoot, warning.FindingNotAtBoot)
		warn(warning.FlushesIgnored, warning.FindingIgnoresFlushes)
	}

	return out
}

func statesIgnoringFlushes(f Facts) (out []warning.Warning) {
	for _, n := range f.nodesThatReported() {
		if findings := n.Machine.Findings.StateFlushes; len(findings) > 0 {
			out = append(out, warning.FlushesIgnored.About(warning.Node(n.Name),
				warning.PoolFindings{Findings: findings}))
		}
	}

	return out
}

func (p Pool) findingsOf(kind string) (all []warning.PoolFinding) {
	for _, finding := range p.Findings {
		if finding.Kind == kind {
			all = append(all, finding)
		}
	}

	return all
}

// isInactive tells whether a pool is closed only because its device is not activated.
func (p Pool) isInactive() bool { return p.findingsOf(warning.FindingInactive) != nil }
