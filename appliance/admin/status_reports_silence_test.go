package admin

import (
	"context"
	"io"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOnlyOneLateAnswerOfAHealthyNodeIsExcused(t *testing.T) {
	type machines = map[ids.Node]health.Machine

	node := ids.Node{1}

	for name, c := range map[string]struct {
		before   machines
		err      error
		isSilent bool
	}{
		"late once":          {machines{node: {}}, context.DeadlineExceeded, false},
		"the caller left":    {nil, context.Canceled, false},
		"late again":         {nil, context.DeadlineExceeded, true},
		"late after a fault": {machines{node: {Fault: "stuck"}}, context.DeadlineExceeded, true},
		"a closed stream":    {machines{node: {}}, io.EOF, true},
	} {
		now := nodeReports{silent: map[ids.Node]error{node: c.err}}.excusingLate(nodeReports{health: c.before})
		if got := now.silent[node] != nil; got != c.isSilent {
			t.Errorf("%s: expected silence: %t, got %t", name, c.isSilent, got)
		}
	}
}
