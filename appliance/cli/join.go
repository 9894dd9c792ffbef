package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/cluster"
)

type joinCmd struct {
	Token   string   `arg:"" optional:"" help:"What pmsapp node token printed on a node of the cluster; - reads it from standard input."`
	File    string   `help:"The file that has the token." type:"existingfile" placeholder:"FILE"`
	Witness bool     `help:"Be a witness. Without pools, the token decides."`
	Link    []string `help:"An address of this machine on a direct cable to another node; repeat it for each cable." placeholder:"ADDRESS"`

	poolFlag

	Reinstalled bool `help:"This machine is the node of its name, and was reinstalled. It takes over that node's place, home address, cables, repositories and surviving pools."`
}

func (joinCmd) examples() []example {
	return []example{
		{line: "pmsapp join - --pool /srv/pool1"},
		{line: "pmsapp join - --reinstalled"},
		{line: "pmsapp join - --link 10.10.12.2"},
	}
}

// token returns the join token from the argument, from the file, or from standard input.
func (cmd joinCmd) token(e *env) (string, error) {
	switch {
	case (cmd.Token == "") == (cmd.File == ""):
		return "", usageError{error: errors.New("join takes one token: as an argument, with --file, or from standard " +
			"input with -")}
	case cmd.File != "" || cmd.Token == "-":
		return readToken(e, "the join token", cmd.File)
	}
	return strings.TrimSpace(cmd.Token), nil
}

// Help implements kong.HelpProvider.
func (joinCmd) Help() string {
	return "A new node first receives the catalog, which can take ten minutes with a million files in shares. Leave " +
		"it running, because a restart or another interruption begins the transfer again.\n\n" +
		"After --reinstalled, the old installation can never join the cluster again."
}

func (cmd joinCmd) Run(e *env) error {
	if cmd.Witness && cmd.Pool != nil {
		return usageError{error: errors.New("a witness has no pools: leave --pool or --witness out")}
	}

	token, err := cmd.token(e)
	if err != nil {
		return err
	}
	if cmd.Pool != nil {
		return cmd.joinByPlan(e, token)
	}

	var made bootstrap.Made
	var c config.Config
	var blocked []cluster.BlockedPort
	if err := setup.WithLinks(e.Config, cmd.Link, func(with config.Config) (err error) {
		c = with
		if err := e.acceptPools(c.Pools); err != nil {
			return err
		}

		cmd.Witness = cmd.Witness || (len(c.Pools) == 0 && cluster.IsWitnessToken(e.ctx, token))

		how := cluster.JoinOptions{Token: token, Witness: cmd.Witness, Reinstalled: cmd.Reinstalled}
		if blocked, err = cmd.probeNetwork(e, c, how); err != nil {
			return err
		}

		if made, err = bootstrap.Join(e.ctx, c, how); cluster.MustEncrypt(err) {
			made, err = bootstrap.JoinEncrypted(e.ctx, c, how)
		}
		if err != nil {
			return err
		}
		return made.Install(e.ctx, c.State)
	}); err != nil {
		return err
	}
	if cmd.Reinstalled {
		if err := setup.CompleteReinstalledConfig(e.ctx, e.Config, made); err != nil {
			fmt.Fprintf(e.Err, "Warning: this machine has joined, so do not repeat the command. But compare [address] "+
				"and [virtual] in %s with those of another node: %s\n", e.Config, escapeControls(err.Error()))
		}
	}

	made.Blocked = blocked

	return cmd.show(e, c, made)
}

// joinByPlan makes a storage node as the set-up page does.
func (cmd joinCmd) joinByPlan(e *env, token string) error {
	p := setup.Plan{Join: token, Pools: cmd.Pool, Links: cmd.Link, Reinstalled: cmd.Reinstalled}

	c, err := e.agreeOnPlan(&p)
	if err != nil {
		return err
	}

	if _, err := cmd.probeNetwork(e, c, cluster.JoinOptions{Token: token}); err != nil {
		return err
	}

	made, err := setup.Apply(e.ctx, e.Config, p)
	if err != nil {
		return err
	}

	return cmd.show(e, c, made)
}

// show reports the node that has joined.
func (cmd joinCmd) show(e *env, c config.Config, made bootstrap.Made) error {
	if made.Pending != nil && made.Pending.BindErr != nil {
		fmt.Fprintf(e.Err, "Warning: for now a restart of this machine needs the recovery sheet (%s). Open TCP port "+
			"7461 between all nodes.\n", escapeControls(made.Pending.BindErr.Error()))
	}

	if !cmd.Witness {
		e.arrangeLocalPools(c.Pools)
	}

	return e.show(made, func(w io.Writer) {
		fmt.Fprintf(w, "%s is a node of cluster %s.\n", c.Name, made.Cluster)
		if cmd.Reinstalled {
			printReinstalled(w, c.Name, made)
		}
		if !cmd.Witness && len(made.Kept) == 0 && (!cmd.Reinstalled || len(made.Lost) == 0) {
			printPoolHint(w, c.Pools, e.Config)
		}
		printStartCommand(w, e.Config)
	})
}

// probeNetwork warns of ports that cannot be reached. It asks only a person at a terminal whether to go on, because a
// script may open the firewall after the join.
func (cmd joinCmd) probeNetwork(e *env, c config.Config, how cluster.JoinOptions) ([]cluster.BlockedPort, error) {
	blocked := bootstrap.ProbeJoin(e.ctx, c, how)
	if len(blocked) == 0 {
		return nil, nil
	}

	fmt.Fprintln(e.Err, "Warning:", escapeControls(bootstrap.ExplainBlocked(blocked)))

	return blocked, e.confirm("Join nevertheless?", func() (string, error) {
		return "If you stop now, the token stays valid.", nil
	})
}

// printReinstalled prints what a reinstalled machine inherits from its former node.
func printReinstalled(w io.Writer, name string, made bootstrap.Made) {
	fmt.Fprintf(w, "When it starts, it takes the place of the former %s, which can never come back.\n", name)
	for _, p := range made.Kept {
		fmt.Fprintf(w, "The pool %s keeps its replicas.\n", p.Path)
	}
	for _, p := range made.Lost {
		fmt.Fprintf(w, "The former pool %s was not found. Connect or mount its disk. If it is lost, start the "+
			"node, give it a pool if it has none (pmsapp pool add), and type: pmsapp pool replace %s %s\n",
			p.Path, name, p.ID)
	}
}
