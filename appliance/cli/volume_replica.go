package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type replicaCmd struct {
	Add    replicaAddCmd    `cmd:"" help:"Give a volume one more replica."`
	Raise  replicaRaiseCmd  `cmd:"" help:"Give all volumes and shares that have one replica a second one."`
	Remove replicaRemoveCmd `cmd:"" help:"Remove a replica of a volume, and delete its data on that node."`
	Move   replicaMoveCmd   `cmd:"" help:"Move a replica to another node or pool, or rebuild a lost one on another node."`
}

type replicaAddCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	Node   string `help:"The node that gets it; by default the one with the most unprovisioned space." placeholder:"NODE"`
	Pool   string `help:"The pool on that node; by default the one with the most unprovisioned space." placeholder:"PATH"`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
}

func (replicaAddCmd) examples() []example {
	return []example{{line: "pmsapp volume replica add vm1"}}
}

func (cmd replicaAddCmd) Run(e *env, c *api.Client) error {
	r := api.NewReplica{Node: cmd.Node, Pool: cmd.Pool, OverSubscribe: cmd.OverSubscribe}
	if r.Node == "" {
		v, err := findVolume(e, c, cmd.Volume)
		if err != nil {
			return err
		}
		r.Replicas = stayingReplicas(v) + 1
	}
	return e.printChangedVolume(c.AddReplica(e.ctx, cmd.Volume, r))
}

type replicaMoveCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	From   string `required:"" help:"The node whose replica leaves when the new one is in sync." placeholder:"NODE"`
	To     string `help:"The node that gets the new one; by default the one with the most unprovisioned space." placeholder:"NODE"`
	Pool   string `help:"The pool on that node; by default the one with the most unprovisioned space. Without --to: another pool of the node that has the replica." placeholder:"PATH"`
	Cancel bool   `help:"End a move to another pool of the node: the replica stays where it is."`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
}

func (replicaMoveCmd) examples() []example {
	return []example{
		{line: "pmsapp volume replica move vm1 --from node2 --to node3"},
		{line: "pmsapp volume replica move vm1 --from node2 --pool /srv/pool2"},
	}
}

// Help implements kong.HelpProvider.
func (replicaMoveCmd) Help() string {
	return "A move between the pools of a node takes the replica's snapshots and related clones along. Clones of " +
		"another class stay, so the data that they share is then stored in both pools."
}

func (cmd replicaMoveCmd) Run(e *env, c *api.Client) error {
	if cmd.Cancel {
		return cmd.cancel(e, c)
	}

	v, err := c.AddReplica(e.ctx, cmd.Volume, api.NewReplica{Node: cmd.To, Pool: cmd.Pool, Instead: cmd.From,
		OverSubscribe: cmd.OverSubscribe})
	if err == nil {
		e.printUnmovable(c, cmd.From, cmd.Volume)
	}

	return e.printChangedVolume(v, err)
}

// cancel stops the move of a replica between pools, by requesting a move to the pool that already stores it.
func (cmd replicaMoveCmd) cancel(e *env, c *api.Client) error {
	v, err := findVolume(e, c, cmd.Volume)
	if err != nil {
		return err
	}
	for _, r := range v.Replicas {
		switch m := r.Move; {
		case r.Node != cmd.From || m == nil:
		case m.Reason == "asked":
			return e.printChangedVolume(c.AddReplica(e.ctx, cmd.Volume, api.NewReplica{Instead: r.Node, Pool: r.Pool}))
		default:
			return api.Errorf(api.ErrConflict, "pmsapp resync pause stops all copies for a while",
				"the cluster has begun this move itself, %s, and would begin it again", moveReason(m))
		}
	}
	return e.done("No replica of %s on %s moves to another pool. Nothing was changed.", v.Name, cmd.From)
}

// moveReason says why a replica moves to another pool.
func moveReason(m *api.PoolMove) string {
	return cmp.Or(map[string]string{"class": "for the class of the volume", "full": "because its pool is filling up",
		"drain": "because its pool is being emptied"}[m.Reason], "as an admin has asked")
}

// moveProgress says in a few words how far the move of a replica to another pool is.
func moveProgress(m *api.PoolMove) string {
	switch {
	case m.State == "failed":
		return "cannot move to pool " + m.To
	case m.Total > 0:
		return fmt.Sprintf("moves to pool %s %d%%", m.To, 100*m.Done/m.Total)
	}
	return "moves to pool " + m.To
}

type replicaRemoveCmd struct {
	Volume  string `arg:"" help:"The volume's name."`
	Node    string `required:"" xor:"which" help:"The node whose replica is to go." placeholder:"NODE"`
	Missing bool   `required:"" xor:"which" help:"Lower the number of replicas to what the volume has now, so that it is no longer degraded."`
	lossOption
}

func (replicaRemoveCmd) examples() []example {
	return []example{
		{line: "pmsapp volume replica remove vm1 --node node2"},
		{"Accept that a volume has fewer replicas, after some were lost:",
			"pmsapp volume replica remove vm1 --missing"},
	}
}

// Help implements kong.HelpProvider.
func (replicaRemoveCmd) Help() string {
	return "A replica with the only copy of a snapshot cannot be removed until the snapshot is copied to another " +
		"replica. If part of the snapshot is unreadable, save the rest with pmsapp snapshot read, and delete the " +
		"snapshot. Moving the replica or draining its node gives up such a partly unreadable snapshot."
}

func (cmd replicaRemoveCmd) Run(e *env) error {
	if cmd.Missing {
		return e.call(func(c *api.Client) error { return cmd.lowerReplicaCount(e, c) })
	}

	return cmd.accepting(e, cmd.Node, api.PlanQuery{Volume: cmd.Volume}, func(c *api.Client) error {
		if err := c.RemoveReplicaAccepting(e.ctx, cmd.Volume, cmd.Node, cmd.ids()); err != nil {
			return err
		}
		v, _ := findVolume(e, c, cmd.Volume) // the replica is removed already, so an error here does not matter
		return e.done("The replica of %s on %s leaves; its data there is deleted as soon as the node is reachable.%s",
			cmd.Volume, cmd.Node, lastCopyWarning(v, cmd.Node))
	})
}

// lowerReplicaCount lowers a volume's wanted replica count to the number of replicas that it has now.
func (cmd replicaRemoveCmd) lowerReplicaCount(e *env, c *api.Client) error {
	before, err := findVolume(e, c, cmd.Volume)
	if err != nil {
		return err
	}
	v, err := c.ForgoReplicas(e.ctx, cmd.Volume)
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) {
		if before.Missing() == 0 {
			fmt.Fprintf(w, "Nothing is missing: %s has all replicas that it is to have. Nothing was changed.\n",
				before.Name)
			return
		}
		wanted := max(v.Wanted, 1)
		fmt.Fprintf(w, "%s is to have %s from now on: no other one is made by itself. pmsapp volume replica add %s "+
			"makes another one.\n", v.Name, plural(wanted, "replica"), v.Name)
	})
}

// lastCopyWarning warns if a volume keeps only one copy. It does not count the replica that is being removed, whose
// node is in the parameter left. The text is empty unless exactly one copy remains.
func lastCopyWarning(v api.Volume, left string) string {
	var on []string
	for _, r := range v.Replicas {
		if r.Leaves == "" && r.Node != left {
			on = append(on, r.Node)
		}
	}
	if len(on) != 1 {
		return ""
	}
	return fmt.Sprintf("\nOnly %s has %s from now on: if it dies, hosts wait, and without its disk the data is lost. "+
		"pmsapp volume replica add %s makes another copy.", on[0], v.Name, v.Name)
}
