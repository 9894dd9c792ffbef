package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type poolRebalanceCmd struct {
	DryRun bool `help:"Show the moves, and change nothing."`
}

func (poolRebalanceCmd) examples() []example {
	return []example{
		{"See which replicas would leave the pools that are 75 % full, or a shared room:",
			"pmsapp pool rebalance --dry-run"},
		{"Move them, while guests run:", "pmsapp pool rebalance"},
	}
}

// Help implements kong.HelpProvider.
func (poolRebalanceCmd) Help() string {
	return "Replicas move from SSDs to hard disks only if guests would otherwise stop."
}

func (cmd poolRebalanceCmd) Run(e *env, c *api.Client) error {
	plan, err := c.PlanRebalance(e.ctx)
	if err != nil {
		return err
	}

	if len(plan.Moves) == 0 {
		return e.show(plan, func(w io.Writer) {
			fmt.Fprintln(w, "No pool needs a move, or none would help. Nothing was changed. If a pool is short of "+
				"space, pmsapp status says what it needs.")
		})
	}

	if cmd.DryRun {
		return e.showMoves(plan, "Nothing was changed. Without --dry-run, these replicas move.")
	}

	if err := e.confirm("Move these replicas?", func() (string, error) {
		var preview strings.Builder
		printMoves(&preview, plan)

		var table strings.Builder
		err := layOut(&table, preview.String(), widthOf(e.Out))

		return table.String() + "Guests go on, but may be slower during the copies.", err
	}); err != nil {
		return err
	}

	if _, err := c.Rebalance(e.ctx, plan); err != nil {
		return err
	}

	return e.showMoves(plan, "These moves have begun. Each old replica is deleted when the new one is in sync. "+
		"pmsapp task list shows the progress.")
}

func (e *env) showMoves(plan api.Rebalance, conclusion string) error {
	return e.show(plan, func(w io.Writer) {
		printMoves(w, plan)
		fmt.Fprintf(w, "\n%s\n", conclusion)
	})
}

func printMoves(w io.Writer, plan api.Rebalance) {
	header := []string{"VOLUME", "DATA", "FROM", "TO"}
	isNotable := func(m api.ReplicaMove) bool { return describeReason(m) != "space" }
	showsReasons := slices.ContainsFunc(plan.Moves, isNotable)
	if showsReasons {
		header = append(header, "REASON")
	}

	row(w, header...)
	for _, m := range plan.Moves {
		cells := []string{m.Volume, humanize.Bytes(m.Bytes), m.From + " " + m.FromPool, m.To + " " + m.ToPool}
		if showsReasons {
			cells = append(cells, describeReason(m))
		}

		row(w, cells...)
	}
}

func describeReason(m api.ReplicaMove) string {
	if m.JoinsRooms {
		return m.Reason + ", although replicas then share a room"
	}

	return m.Reason
}
