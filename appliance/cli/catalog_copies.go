package cli

import (
	"cmp"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// catalogCopiesCmds are the commands about the places that get the daily backups of the catalog.
type catalogCopiesCmds struct {
	Show    catalogCopiesShowCmd    `cmd:"" help:"Show where each node copies the backups to."`
	Set     catalogCopiesSetCmd     `cmd:"" help:"Try a server, a directory or both, and use them instead of the present places."`
	Disable catalogCopiesDisableCmd `cmd:"" help:"Make no more copies. The existing ones stay."`
	Reset   catalogCopiesResetCmd   `cmd:"" help:"Let the configuration files decide again."`
}

type catalogCopiesShowCmd struct{}

func (catalogCopiesShowCmd) examples() []example {
	return []example{{"See where the backups of the catalog go:", "pmsapp catalog copies show"}}
}

func (catalogCopiesShowCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showCatalogCopies(c.CatalogCopies(e.ctx)) })
}

type catalogCopiesSetCmd struct {
	URL       string `name:"url" help:"An https:// address that accepts files by PUT; - reads it from standard input, because it may have a password." placeholder:"URL"`
	CA        string `name:"ca" help:"Certificates (PEM or DER) that the server's must be signed by; by default those that the nodes trust." type:"existingfile" placeholder:"FILE"`
	Directory string `help:"A directory on another disk or machine, which each storage node has." placeholder:"PATH"`
}

func (catalogCopiesSetCmd) examples() []example {
	return []example{
		{"Send the daily backup of the catalog to a WebDAV server; paste its URL:",
			"pmsapp catalog copies set --url -"},
	}
}

func (cmd catalogCopiesSetCmd) Run(e *env) (err error) {
	wanted := api.SetCatalogCopies{URL: cmd.URL, Directory: cmd.Directory}
	if cmd.URL == "-" {
		lines, err := secretLines(e, "the URL", "", 1)
		if err != nil {
			return err
		}

		wanted.URL = lines[0]
	}

	if cmd.CA != "" {
		wanted.CA, err = readCA(cmd.CA)
		if err != nil {
			return err
		}
	}

	return e.call(func(c *api.Client) error { return e.showCatalogCopies(c.SetCatalogCopies(e.ctx, wanted)) })
}

type catalogCopiesDisableCmd struct{}

func (catalogCopiesDisableCmd) examples() []example {
	return []example{{"Keep them only on the nodes:", "pmsapp catalog copies disable"}}
}

func (catalogCopiesDisableCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		return e.showCatalogCopies(c.RemoveCatalogCopies(e.ctx, api.RemoveCatalogCopiesQuery{}))
	})
}

type catalogCopiesResetCmd struct{}

func (catalogCopiesResetCmd) examples() []example {
	return []example{{"Follow [backup] in pmsapp.toml again:", "pmsapp catalog copies reset"}}
}

func (catalogCopiesResetCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		return e.showCatalogCopies(c.RemoveCatalogCopies(e.ctx, api.RemoveCatalogCopiesQuery{Reset: true}))
	})
}

// showCatalogCopies prints where the backups are copied to. If err is not nil, it only returns err.
func (e *env) showCatalogCopies(copies api.CatalogCopies, err error) error {
	if err != nil {
		return err
	}

	return e.show(copies, func(w io.Writer) {
		row(w, "NODE", "SERVER", "DIRECTORY", "SET BY", "NEWEST BACKUP", "FAULT")
		for _, n := range copies.Nodes {
			newest := "-"
			if !n.Newest.IsZero() {
				newest = n.Newest.Local().Format(time.DateTime)
			}

			row(w, n.Node, cmp.Or(n.Server, "-"), cmp.Or(n.Directory, "-"), setBy(copies.Source), newest, n.Fault)
		}
	})
}
