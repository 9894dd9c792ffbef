package cli

import (
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type repositorySetCmd struct {
	Name    string `arg:"" help:"The repository's name."`
	Address string `help:"Where the same repository is now." placeholder:"ADDRESS"`

	PassphraseFile string `help:"After a restore of the catalog: the recovery sheet, or a file that has only the passphrase; - asks for it, or reads standard input." type:"existingfile" placeholder:"FILE"`
	repositoryFlags
	restoreModeFlags
}

func (repositorySetCmd) examples() []example {
	return []example{{line: "pmsapp repository set offsite --limit 5M"}}
}

// Help implements kong.HelpProvider.
func (repositorySetCmd) Help() string {
	return "To use an HTTP proxy, run systemctl edit pmsapp on each storage node, add " +
		"Environment=HTTPS_PROXY=http://HOST:PORT under [Service], and restart the service. An s3+http:// " +
		"address uses HTTP_PROXY. Repositories at private addresses and SFTP bypass the proxy. Webhooks and the " +
		"catalog's backups use the proxy, unless NO_PROXY names their servers."
}

func (cmd repositorySetCmd) Run(e *env) error {
	if cmd.Address == "" && cmd.PassphraseFile == "" && cmd.mode() == "" && cmd.repositoryFlags == (repositoryFlags{}) {
		return usageError{error: errors.New("name what is to change, as with --limit 5M")}
	}
	keys, err := cmd.keys(e, false)
	if err != nil {
		return err
	}
	passphrase, err := passphraseIn(e, cmd.PassphraseFile)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		return e.printRepository(c.SetRepository(e.ctx, cmd.Name, api.SetRepository{Address: cmd.Address,
			Node: cmd.Node, Passphrase: passphrase, RestoreMode: cmd.mode(),
			RepositoryKeys: keys, Removable: cmd.Removable, LockDays: cmd.LockDays, Limit: (*int64)(cmd.Limit),
			DownloadLimit: (*int64)(cmd.DownloadLimit), VerifyData: cmd.VerifyData}))
	})
}
