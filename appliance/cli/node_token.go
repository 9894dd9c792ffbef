package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

type nodeTokenCmd struct {
	Witness bool   `help:"The machine is to be a witness: it votes and has no pools."`
	List    bool   `help:"List the join tokens and who has used them, instead of making one."`
	End     string `name:"revoke" help:"Revoke the join token with this ID, instead of making one. A machine that has used it and is no node yet does not become one." placeholder:"ID"`

	Reinstalled bool `help:"The machine is a node that was reinstalled, so it may join a cluster that has seven nodes."`
}

func (cmd nodeTokenCmd) Run(e *env) error {
	if cmd.List && cmd.End != "" || cmd.Witness && (cmd.List || cmd.End != "") {
		return usageError{error: errors.New("give only one of --witness, --list and --revoke ID")}
	}
	return e.call(func(c *api.Client) error {
		switch {
		case cmd.List:
			all, err := c.JoinTokens(e.ctx)
			if err != nil {
				return err
			}
			return e.show(all, func(w io.Writer) { joinTokenTable(w, all, time.Now()) })
		case cmd.End != "":
			if err := c.EndJoinToken(e.ctx, cmd.End); err != nil {
				return err
			}
			return e.done("Nobody can join with the token %s any more.", cmd.End)
		}
		if err := cmd.checkClusterSize(e, c); err != nil {
			return err
		}
		t, err := c.NewToken(e.ctx, cmd.Witness)
		if err != nil {
			return err
		}
		return e.show(t, func(w io.Writer) { fmt.Fprintln(w, t.Token) })
	})
}

// checkClusterSize refuses a token with which no further machine could join, and says if that machine would make the
// number of votes even. A script only gets a warning, because it may make room or reinstall a node afterwards.
func (cmd nodeTokenCmd) checkClusterSize(e *env, c *api.Client) error {
	if cmd.Reinstalled {
		return nil
	}

	status, err := c.Status(e.ctx, false)
	if err != nil || status.Leader == "" {
		return nil // the call for the token says what is wrong
	}

	isPerson := e.promptTerminal() != nil && widthOf(e.Out) > 0
	note, err := judgeNewNode(status.Nodes, isPerson)
	if note != "" && (!e.JSON || len(status.Nodes) >= catalog.MaxNodes) { // programs may parse both streams as one
		fmt.Fprintln(e.Err, note)
	}

	return err
}

// judgeNewNode returns a note about one more node beside the given ones, or the refusal for a person.
func judgeNewNode(nodes []api.Node, isPerson bool) (note string, refusal error) {
	full := fmt.Sprintf("the cluster has %d nodes already, and no more are allowed", len(nodes))
	awaitsFormerNode := slices.ContainsFunc(nodes, func(n api.Node) bool { return n.State == api.NodeNotJoined })

	switch {
	case awaitsFormerNode: // it joins under its old name
		return "", nil
	case len(nodes) >= catalog.MaxNodes && isPerson:
		return "", api.Errorf(api.ErrConflict,
			cluster.FullClusterHint+"; for a node that was reinstalled: --reinstalled", "%s", full)
	case len(nodes) >= catalog.MaxNodes:
		return "Warning: " + full + ", so only a reinstalled node can join now; " + cluster.FullClusterHint, nil
	}

	even := warning.DescribeEvenVotes(len(nodes) + 1)
	if even != "" {
		return "Note: a new node makes the number of votes even. " + even, nil
	}

	return "", nil
}

func joinTokenTable(w io.Writer, all []api.JoinToken, now time.Time) {
	row(w, "ID", "FOR", "EXPIRES", "USED", "BY", "FROM")
	for _, t := range all {
		role := "storage node"
		if t.Witness {
			role = "witness"
		}
		expires := t.Expires.Local().Format(time.DateTime)
		if t.Expires.Before(now) {
			expires = "expired"
		}
		used, by, from := "no", "", ""
		if u := t.Used; u != nil {
			used, by, from = "yes", u.Node, u.From
			if !u.Time.IsZero() {
				used = u.Time.Local().Format(time.DateTime)
			}
			if u.Node == "" {
				by = fmt.Sprintf("%q, no node", u.Name)
			}
		}
		row(w, t.ID, role, expires, used, by, from)
	}
}
