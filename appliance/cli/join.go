package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

type joinCmd struct {
	Token   string   `arg:"" optional:"" help:"What pmsapp node token printed on a node of the cluster; - reads it from standard input."`
	File    string   `help:"The file that has the token." type:"existingfile" placeholder:"FILE"`
	Witness bool     `help:"Be a witness: vote, and have no pools."`
	Link    []string `help:"An address of this machine on a direct cable to another node; repeat it for each cable. It is written to address.links in the configuration file." placeholder:"ADDRESS"`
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
	return textfile.Token(cmd.Token), nil
}

func (cmd joinCmd) Run(e *env) error {
	token, err := cmd.token(e)
	if err != nil {
		return err
	}
	return setup.WithLinks(e.Config, cmd.Link, func(c config.Config) error { return cmd.join(e, c, token) })
}

func (cmd joinCmd) join(e *env, c config.Config, token string) error {
	made, err := appliance.Join(e.ctx, c, token, cmd.Witness)
	if err != nil {
		return err
	}
	return e.show(made, func(w io.Writer) {
		fmt.Fprintf(w, "%s is a node of cluster %s.\n", c.Name, made.Cluster)
		if !cmd.Witness {
			tellPools(w, c.Pools, e.Config)
		}
		tellStart(w, e.Config)
	})
}
