package cli

import (
	"cmp"
	"errors"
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

func (catalogCopiesShowCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showCatalogCopies(c.CatalogCopies(e.ctx)) })
}

type catalogCopiesSetCmd struct {
	URL          string `name:"url" help:"An https:// address that accepts files by PUT; - reads it from standard input." placeholder:"URL"`
	User         string `help:"The user at that server. The password is asked for, or read from standard input." placeholder:"NAME"`
	PasswordFile string `help:"Read the password from this file." type:"existingfile" placeholder:"FILE"`
	CA           string `name:"ca" help:"The server's own certificate, or that of its CA (PEM or DER); by default the CAs that the nodes trust." type:"existingfile" placeholder:"FILE"`
	Directory    string `help:"A directory on another disk or machine, which each storage node has." placeholder:"PATH"`
}

func (catalogCopiesSetCmd) examples() []example {
	return []example{
		{"Send the daily backup of the catalog to a WebDAV server, and type its password:",
			"pmsapp catalog copies set --url https://nas.lan/pmsapp/ --user backup"},
	}
}

func (cmd catalogCopiesSetCmd) Run(e *env) (err error) {
	wanted := api.SetCatalogCopies{User: cmd.User, Directory: cmd.Directory}

	wanted.URL, wanted.Password, err = cmd.secrets(e)
	if err != nil {
		return err
	}

	if cmd.CA != "" {
		wanted.CA, err = readCA(cmd.CA)
		if err != nil {
			return err
		}
	}

	return e.call(func(c *api.Client) error { return e.showCatalogCopies(c.SetCatalogCopies(e.ctx, wanted)) })
}

// secrets returns the URL and the password. If both come from a pipe, the URL is its first line.
func (cmd catalogCopiesSetCmd) secrets(e *env) (address, password string, err error) {
	address = cmd.URL
	needsPassword := cmd.User != "" || cmd.PasswordFile != ""

	file := cmd.PasswordFile
	if file == "-" {
		file = ""
	}

	switch {
	case needsPassword && address == "":
		return "", "", usageError{error: errors.New("--user and --password-file need --url")}
	case needsPassword && address == "-" && file == "" && e.terminal() == nil:
		lines, err := savedLines(e, "the URL and the password", "", 2)
		if err != nil {
			return "", "", err
		}

		return lines[0], lines[1], nil
	case address == "-":
		lines, err := secretLines(e, "the URL", "", 1)
		if err != nil {
			return "", "", err
		}

		address = lines[0]
	}

	if !needsPassword {
		return address, "", nil
	}

	lines, err := secretLines(e, "the password", file, 1)
	if err != nil {
		return "", "", err
	}

	return address, lines[0], nil
}

type catalogCopiesDisableCmd struct{}

func (catalogCopiesDisableCmd) Run(e *env, c *api.Client) error {
	return e.showCatalogCopies(c.RemoveCatalogCopies(e.ctx, api.RemoveCatalogCopiesQuery{}))
}

type catalogCopiesResetCmd struct{}

func (catalogCopiesResetCmd) Run(e *env, c *api.Client) error {
	return e.showCatalogCopies(c.RemoveCatalogCopies(e.ctx, api.RemoveCatalogCopiesQuery{Reset: true}))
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
