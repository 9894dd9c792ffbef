package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

type joinCmd struct {
	Token   string `arg:"" optional:"" help:"What pmsapp node token printed on a node of the cluster; - reads it from standard input."`
	File    string `help:"The file that has the token." type:"existingfile" placeholder:"FILE"`
	Witness bool   `help:"Be a witness: vote, and have no pools."`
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
	c, err := config.Load(e.Config)
	if err != nil {
		return err
	}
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
