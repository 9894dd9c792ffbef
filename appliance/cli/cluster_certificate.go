package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type certificateCmd struct{}

// Help implements kong.HelpProvider.
func (certificateCmd) Help() string {
	return "A node's certificate changes only when the node's names or addresses change."
}

func (certificateCmd) Run(e *env, c *api.Client) error {
	shown, err := c.Certificate(e.ctx)
	if err != nil {
		return err
	}
	return e.show(shown, func(w io.Writer) { printCertificate(w, shown) })
}

// printCertificate prints the fingerprint of a node's certificate. Users compare it with the one that their browser
// shows when it asks whether to trust the node.
func printCertificate(w io.Writer, c api.Certificate) {
	fmt.Fprintf(w, "The SHA-256 of the certificate that %s shows to browsers:\n%s\n", c.Node, c.SHA256)
}
