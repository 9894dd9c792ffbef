package nodes

import (
	"context"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// Each call after which a node stops leading or serving only lists its steps. Package whatif says whom they cut off.

// Guards returns the guards of these calls.
func (m *Manager) Guards() []api.Guard {
	return []api.Guard{
		api.NewChoiceGuard(api.RemoveNodeEndpoint, m.choiceOfRemoval),
		api.NewChoiceGuard(api.ReplaceNodeEndpoint, m.choiceOfReplacement),
		api.NewGuard(api.TransferEndpoint, guard(m, m.planOfTransfer)),
		api.NewGuard(api.BeginMaintenanceEndpoint, guard(m, m.planOfMaintenance)),
		api.NewGuard(api.BeginDrillEndpoint, guard(m, m.planOfDrill)),
		api.NewGuard(api.ApplyUpdatesEndpoint, guard(m, m.planOfUpdates)),
		api.NewGuard(api.EncryptDisksEndpoint, guard(m, m.planOfEncryption)),
		api.NewGuard(api.DrainEndpoint, guard(m, m.planOfDrain)),
		api.NewGuard(api.ReplaceNodeEndpoint, guard(m, m.planOfReplacement)),
		api.NewGuard(api.RemoveNodeEndpoint, guard(m, m.planOfRemoval)),
		api.NewGuard(api.RemovePoolEndpoint, guard(m, m.planOfPoolRemoval)),
		api.NewGuard(api.AddReplicaEndpoint, guard(m, m.planOfReplicaMove)),
		api.NewGuard(api.RebalanceEndpoint, guard(m, m.planOfRebalance)),
		api.NewGuard(api.RemoveReplicaEndpoint, guard(m, m.planOfReplicaRemoval)),
	}
}

// plan has the steps of a call. It has none if the call moves nothing, or names something that does not exist.
type plan struct {
	steps []whatif.Step
	// checksAddress says that the call never lets a node lead that lacks the virtual address, whatever is accepted.
	checksAddress bool
	// maintained is the node whose maintenance begins, or zero.
	maintained ids.Node
}

func planOf(steps ...whatif.Step) plan { return plan{steps: steps} }

// guard returns the function that finds the harms of a call's plan.
func guard[Q, B any](m *Manager, describe func(api.Input[Q, B]) plan) func(context.Context,
	api.Input[Q, B]) []api.Harm {
	return func(ctx context.Context, in api.Input[Q, B]) []api.Harm {
		p := describe(in)
		if len(p.steps) == 0 || api.Accepts(ctx, api.CutsHost) {
			return nil
		}

		return p.harms(m.cfg.Status.FreshFacts(ctx))
	}
}

// harms returns the hosts that could not follow their volumes.
func (p plan) harms(f health.Facts) []api.Harm {
	f.HostPaths = withoutCanaries(f.HostPaths)

	obstacles := f.PathObstacles(p.steps...)
	if !p.checksAddress {
		obstacles = append(obstacles, f.AddressObstacles(p.steps...)...)
	}

	if !p.maintained.IsZero() {
		verdict := health.Readiness(f, p.maintained, health.Maintain)
		if len(verdict.ForAdmin().Refusals) == 0 { // Otherwise the handler refuses, whatever is accepted.
			obstacles = append(obstacles, verdict.Refusals...)
		}
	}

	return HarmsOf(obstacles)
}

// HarmsOf returns the harm cuts-host for each obstacle.
func HarmsOf(obstacles []health.Obstacle) (all []api.Harm) {
	for _, o := range obstacles {
		all = append(all, api.Harm{Kind: api.CutsHost, Hosts: o.Hosts, Volumes: o.Volumes,
			Text: o.Text + ". " + strings.TrimSuffix(humanize.Capital(o.Todo), ".")})
	}

	return all
}

// withNode returns the plan for the node that a call names.
func (m *Manager) withNode(name string, describe func(catalog.Node) plan) plan {
	n, err := requests.NodeNamed(m.cfg.Cluster.State(), name)
	if err != nil {
		return plan{}
	}

	return describe(n)
}

func (m *Manager) planOfTransfer(in api.Input[api.None, api.Transfer]) plan {
	if in.Body.To == "" {
		return planOf(whatif.HandOver(m.cfg.Name, ""))
	}

	return m.withNode(in.Body.To, func(n catalog.Node) plan {
		if n.ID == m.cfg.Cluster.Self() {
			return plan{}
		}

		return plan{steps: []whatif.Step{whatif.HandOver(m.cfg.Name, n.Name)}, checksAddress: true}
	})
}

func (m *Manager) planOfMaintenance(in api.Input[api.None, api.NewMaintenance]) plan {
	return m.withNode(in.Name, func(n catalog.Node) plan {
		return plan{steps: []whatif.Step{whatif.Stop(n.Name)}, checksAddress: true, maintained: n.ID}
	})
}

func (m *Manager) planOfDrill(in api.Input[api.None, api.Drill]) plan {
	if why, _ := drill.CheckKind(in.Body.Kind); why != "" {
		return plan{}
	}

	step := whatif.Stop(m.cfg.Name)
	if in.Body.Kind == drill.HandOver {
		step = whatif.HandOver(m.cfg.Name, "")
	}

	return plan{steps: []whatif.Step{step}, checksAddress: true}
}

func (m *Manager) planOfUpdates(api.Input[api.None, api.None]) plan {
	return plan{steps: m.rollingRestart()}
}

// planOfEncryption has steps only when the encryption is switched on, because each node restarts to convert its state.
func (m *Manager) planOfEncryption(in api.Input[api.None, api.EncryptDisks]) plan {
	if in.Body.Key == "" || m.cfg.Cluster.State().DiskEncryption.Key != "" {
		return plan{}
	}

	return plan{steps: m.rollingRestart(), checksAddress: true}
}

func (m *Manager) rollingRestart() (steps []whatif.Step) {
	for _, n := range m.cfg.Cluster.State().NodesByName() {
		steps = append(steps, whatif.Stop(n.Name))
	}

	return steps
}

func (m *Manager) planOfDrain(in api.Input[api.None, api.Drain]) plan {
	switch {
	case in.Body.Cancel:
		return plan{}
	case in.Body.Pool != "":
		return m.planWithoutPool(in.Name, in.Body.Pool)
	}

	return m.withNode(in.Name, func(n catalog.Node) plan { return planOf(whatif.HandOver(n.Name, "")) })
}

func (m *Manager) planOfReplacement(in api.Input[api.None, api.ReplaceNode]) plan {
	return m.withNode(in.Name, func(n catalog.Node) plan {
		if in.Body.Remove {
			return planOf(whatif.Removal(n.Name))
		}

		return planOf(whatif.HandOver(n.Name, ""))
	})
}

func (m *Manager) planOfRemoval(in api.Input[api.RemoveNodeQuery, api.None]) plan {
	return m.withNode(in.Name, func(n catalog.Node) plan {
		if n.ID == m.cfg.Cluster.Self() { // The handler refuses that.
			return plan{}
		}

		return planOf(whatif.Removal(n.Name))
	})
}

func (m *Manager) planOfPoolRemoval(in api.Input[api.None, api.RemovePool]) plan {
	return m.planWithoutPool(in.Name, in.Body.Pool)
}

// planWithoutPool is the plan for emptying one pool. Its replicas go to other nodes if they can, even if its own node
// has further pools.
func (m *Manager) planWithoutPool(node, pool string) plan {
	return m.withNode(node, func(n catalog.Node) plan {
		var volumes []string

		for _, v := range m.cfg.Cluster.State().Volumes {
			p, hasReplica := n.PoolWithID(catalog.PlaceOn(v.Replicas, n.ID).Pool)
			if hasReplica && v.ServedBy == n.ID && (p.Path == input.DiskPath(pool) || p.ID.String() == pool) {
				volumes = append(volumes, v.Name)
			}
		}

		if len(volumes) == 0 {
			return plan{}
		}

		return planOf(whatif.Recall(n.Name, volumes...))
	})
}

func (m *Manager) planOfReplicaMove(in api.Input[api.None, api.NewReplica]) plan {
	if in.Body.IsWithinNode() {
		return plan{}
	}

	return m.planWithoutReplica(in.Name, in.Body.Instead)
}

func (m *Manager) planOfRebalance(in api.Input[api.None, api.Rebalance]) (p plan) {
	for _, move := range in.Body.Moves {
		if !catalog.SameName(move.From, move.To) {
			p.steps = append(p.steps, m.planWithoutReplica(move.Volume, move.From).steps...)
		}
	}

	return p
}

func (m *Manager) planOfReplicaRemoval(in api.Input[api.LossQuery, api.None]) plan {
	return m.planWithoutReplica(in.Name, in.Path("node"))
}

func (m *Manager) planWithoutReplica(volume, node string) plan {
	return m.withNode(node, func(n catalog.Node) plan {
		for _, v := range m.cfg.Cluster.State().Volumes {
			if v.ServedBy == n.ID && (catalog.SameName(v.Name, volume) || v.ID.String() == volume) {
				return planOf(whatif.Recall(n.Name, v.Name))
			}
		}

		return plan{}
	})
}
