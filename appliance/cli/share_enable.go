package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareEnableCmd struct {
	Port int `help:"The port. Without it: the one that nodes use already, or 2049." placeholder:"2049"`
}

func (cmd shareEnableCmd) Run(e *env) error {
	return e.setNFS(api.SetNFS{On: new(true), Port: cmd.Port})
}

func (e *env) setNFS(set api.SetNFS) error {
	return e.call(func(c *api.Client) error {
		x, err := c.SetNFS(e.ctx, set)
		if err != nil {
			return err
		}
		serves := func(n api.NodeNFS) bool { return n.Address != "" }
		if *set.On && len(x.Nodes) > 0 && !slices.ContainsFunc(x.Nodes, serves) {
			return fmt.Errorf("NFS is switched on, but no node listens yet; --port names another port. %s: %s",
				x.Nodes[0].Name, cmp.Or(x.Nodes[0].Fault, "it has not followed yet"))
		}
		return e.show(x, func(w io.Writer) {
			for _, n := range x.Nodes {
				switch {
				case n.Fault != "":
					fmt.Fprintf(w, "%s: %s.\n", n.Name, n.Fault)
				case !serves(n):
					fmt.Fprintf(w, "%s does not listen for NFS.\n", n.Name)
				case *set.On:
					fmt.Fprintf(w, "%s listens for NFS at %s.\n", n.Name, n.Address)
				default:
					fmt.Fprintf(w, "%s still listens at %s, because its file has address.nfs.\n", n.Name, n.Address)
				}
			}
		})
	})
}
