package lint

import (
	"go/ast"
	"path"
	"slices"
	"testing"
)

// askers has the ways by which the commands reach health.Readiness: each function has to use the next name. The command
// line asks by GET /v1/what-if, which nodes.Readiness answers.
var askers = map[string][][]string{
	"node maintenance": {{"nodes/maintenance", "BeginMaintenance", "health.Readiness"},
		{"nodes/maintenance", "Show", "shutdownBlocker", "health.Readiness"}, {"cli", "end", "readiness"}},
	"leader transfer": {{"nodes", "Transfer", "transferObstacles", "health.Readiness"},
		// The judge asks the part of the rule that is about the paths of hosts.
		{"nodes", "Transfer", "Judge"}, {"admin", "RefusePlan", "HarmsOfSteps"},
		{"nodes", "HarmsOfSteps", "PathObstacles"}, {"health", "Readiness", "obstacles", "PathObstacles"}},
	"drill": {{"nodes", "Drill", "PlanDrill", "planDrill", "drillRefusals", "health.Readiness"}},
	"leader beside": {{"hosts/leaderaffinity", "Beside", "whereToLead", "health.Readiness"},
		{"hosts/leaderaffinity", "observeHosts", "whereToLead"}},
	"cluster wait": {{"cli", "poll", "readiness", "WhatIf"}},
	"node restart": {{"cli", "tryAcquire", "firstObstacle", "judge", "readiness", "WhatIf"}, {"cli", "judgeMaintenance",
		"readiness"},
		{"cli", "judge", "unattendedWaits", "unattended.Waits"}},
	"upgrade check": {{"cli", "mayRestart", "readiness", "WhatIf"}},
	"upgrade apply": {{"nodes/updates", "advance", "turnObstacles", "health.Readiness"},
		{"nodes/updates", "isDue", "clusterObstacles", "health.Readiness"}},
	"what-if": {{"admin", "WhatIf", "Readiness"}, {"nodes", "Readiness", "health.Readiness"}},
}

// TestCommandsAskReadiness: one rule says whether a node may fail, restart or hand over now, and all commands ask it.
func TestCommandsAskReadiness(t *testing.T) {
	for command, ways := range askers {
		for _, way := range ways {
			uses := namesUsed(t, "appliance/"+way[0])
			for i := 1; i+1 < len(way); i++ {
				if !slices.Contains(uses[way[i]], way[i+1]) {
					t.Errorf("%s: %s.%s does not use %s", command, path.Base(way[0]), way[i], way[i+1])
				}
			}
		}
	}
}

// namesUsed returns what the functions and methods of a package call, by their names. A call of x.F counts as "F" and
// as "x.F".
func namesUsed(t *testing.T, dir string) map[string][]string {
	uses := map[string][]string{}
	eachFileIn(t, dir, func(_ string, file *ast.File) {
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			for n := range ast.Preorder(f) {
				if call, ok := n.(*ast.CallExpr); ok {
					uses[f.Name.Name] = append(uses[f.Name.Name], lastName(call.Fun))
					if s, ok := call.Fun.(*ast.SelectorExpr); ok {
						uses[f.Name.Name] = append(uses[f.Name.Name], lastName(s.X)+"."+s.Sel.Name)
					}
				}
			}
		}
	})
	return uses
}
