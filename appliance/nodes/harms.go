package nodes

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Guards returns the guards of the calls by which a node stops serving on purpose.
func (m *Manager) Guards() []api.Guard {
	return []api.Guard{
		api.NewGuard(api.TransferEndpoint, m.harmsOfTransfer),
		api.NewGuard(api.BeginMaintenanceEndpoint, m.harmsOfMaintenance),
		api.NewGuard(api.BeginDrillEndpoint, m.harmsOfDrill),
		api.NewGuard(api.ApplyUpdatesEndpoint, m.harmsOfUpdates),
	}
}

func (m *Manager) harmsOfTransfer(ctx context.Context, in api.Input[api.None, api.Transfer]) []api.Harm {
	return m.harmsOfMove(ctx, api.WhatIf{Command: api.IfTransfer, Node: in.Body.To})
}

func (m *Manager) harmsOfMaintenance(ctx context.Context, in api.Input[api.None, api.NewMaintenance]) []api.Harm {
	return m.harmsOfMove(ctx, api.WhatIf{Command: api.IfMaintenance, Node: in.Name})
}

func (m *Manager) harmsOfDrill(ctx context.Context, in api.Input[api.None, api.Drill]) []api.Harm {
	if why, _ := drill.CheckKind(in.Body.Kind); why != "" {
		return nil
	}

	return m.harmsOfMove(ctx, api.WhatIf{Command: api.IfDrillHandOver}) // A failure needs the same paths.
}

func (m *Manager) harmsOfUpdates(ctx context.Context, _ api.Input[api.None, api.None]) []api.Harm {
	return m.harmsOfMove(ctx, api.WhatIf{Command: api.IfRestart})
}

// harmsOfMove returns the hosts that could not follow their volumes. A drill finds the next leader by itself, so its
// own volumes do not count. A refusal hides no harm, because the handler may wait for its end.
func (m *Manager) harmsOfMove(ctx context.Context, move api.WhatIf) (all []api.Harm) {
	r, err := m.Readiness(ctx, move)
	if err != nil {
		return nil
	}

	for _, o := range r.Cautions {
		volumes := slices.DeleteFunc(o.Volumes, drill.IsCanaryName)
		losesPath := o.Kind == api.ObstaclePathLost && len(volumes) > 0
		if !losesPath && o.Kind != api.ObstacleAddressLost {
			continue
		}

		h := api.Harm{Kind: api.CutsHost, Text: o.Text, Hosts: o.Hosts, Volumes: volumes}
		if o.Todo != "" {
			h.Text += ". " + strings.TrimSuffix(humanize.Capital(o.Todo), ".")
		}

		all = append(all, h)
	}

	return all
}
