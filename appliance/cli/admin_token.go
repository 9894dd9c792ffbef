package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

type adminTokenCmd struct {
	New bool `help:"Make a new one, for all nodes; the former one ends at once."`
}

func (adminTokenCmd) examples() []example {
	return []example{
		{"See whether this machine has the admin token:", "pmsapp admin token"},
		{"Make a new admin token:", "pmsapp admin token --new"},
	}
}

// adminTokenOption is the option of the commands that remove a node.
type adminTokenOption struct {
	KeepAdminToken bool `help:"Leave the admin token valid, although the disk of the removed node has it."`
}

// adminToken is the result of the command `pmsapp admin token`.
type adminToken struct {
	File  string `json:"file"`
	Holds bool   `json:"holds"` // File exists, and the token in it is the cluster's admin token
}

func (cmd adminTokenCmd) Run(e *env) error {
	c, err := config.Load(e.Config)
	if err != nil {
		return fmt.Errorf("%w: this command is for a node's own machine", err)
	}
	out := adminToken{File: filepath.Join(c.State, admintoken.FileName)}
	if cmd.New {
		if err := e.newAdmin(out.File); err != nil {
			return err
		}
		out.Holds = true
		return e.show(out, func(w io.Writer) {
			fmt.Fprintf(w, "The new admin token is in %s; the former one has ended.\n", out.File)
			fmt.Fprintln(w, "Copy it to where commands are typed that are not a node's own machine.")
		})
	}
	if out.Holds, err = e.isAdmin(c, out.File); err != nil {
		return err
	}
	return e.show(out, func(w io.Writer) {
		if out.Holds {
			fmt.Fprintf(w, "The cluster's admin token is in %s.\n", out.File)
			return
		}
		fmt.Fprintf(w, "This machine does not have the cluster's admin token. pmsapp admin token --new makes another "+
			"one; the former one ends then.\n")
	})
}

// newAdmin makes a new admin token for the cluster, and writes it to file. It first writes the token to a temporary
// file in the same directory, then sends it to the cluster, and then renames the file. So if the command is interrupted
// after the cluster has switched tokens, the new token is not lost.
func (e *env) newAdmin(file string) error {
	return e.call(func(c *api.Client) error {
		token, err := api.AnotherToken(c.Token())
		if err != nil {
			return err
		}
		next, err := ownfile.Prepare(file, []byte(token+"\n"))
		if err != nil {
			return err
		}
		err = c.NewAdmin(e.ctx, token)
		var refused *api.Error
		if errors.As(err, &refused) && refused.Status < 500 {
			return errors.Join(err, os.Remove(next))
		}
		if err != nil {
			return fmt.Errorf("%w: it is not known whether the cluster accepts the new token, which is in %s", err,
				next)
		}
		return os.Rename(next, file)
	})
}

// isAdmin reports whether a file contains the cluster's admin token. To find out, it makes an API call with that token
// to this machine's node.
func (e *env) isAdmin(c config.Config, file string) (bool, error) {
	if !exists(file) {
		return false, nil
	}
	token, err := admintoken.Read(file)
	if err != nil {
		return false, err
	}
	cl, err := api.NewClient([]string{dialAddress(ownaddress.ListeningAPI(e.ctx, c))}, token)
	if err != nil {
		return false, err
	}
	defer cl.Close()
	if _, err = cl.Status(e.ctx, true); errors.Is(err, api.ErrToken) {
		return false, nil
	}
	return err == nil, err
}
