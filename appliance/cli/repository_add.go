package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// repositoryFlags are the flags that a repository is added and changed with.
type repositoryFlags struct {
	KeyFile       string `help:"For S3: the file with the id of the access key in its first line, and the secret in its second; add asks for them by default, or reads standard input." type:"existingfile" placeholder:"FILE"`
	CA            string `name:"ca" help:"For S3: the server's own certificate, or that of its CA (PEM or DER); by default the CAs that the nodes trust." type:"existingfile" placeholder:"FILE"`
	SSHKeyFile    string `name:"ssh-key-file" help:"For SFTP: a private key without a passphrase; by default the cluster uses a key of its own." type:"existingfile" placeholder:"FILE"`
	Fingerprint   string `help:"For SFTP: the fingerprint of the server's key, as ssh-keygen -l prints it; add asks about it by default." placeholder:"SHA256:..."`
	Node          string `help:"The node that reaches the place; a directory needs it." placeholder:"NAME"`
	Removable     *bool  `help:"The place is often unplugged, as a USB disk is: a run is overdue only after 8 days." negatable:""`
	LockDays      *int   `help:"For S3 with object lock: every state of the last N days can be restored, whatever an intruder does; by default 30, if the bucket can do that, or if an existing repository had locks." type:"days" placeholder:"N"`
	Limit         *speed `help:"Send at most so many bytes a second, as in 5M; 0: no limit." placeholder:"SIZE"`
	DownloadLimit *speed `help:"Checks and garbage collection download at most so many bytes a second; 0: no limit." placeholder:"SIZE"`
	VerifyData    *int   `help:"Read back so many percent of the data in a month; by default 100, but 5 for S3." placeholder:"PERCENT"`
}

// keys reads the files that the flags name. If needsKey is set, the key for S3 is read even without --key-file.
func (f repositoryFlags) keys(e *env, needsKey bool) (k api.RepositoryKeys, err error) {
	k.Fingerprint = f.Fingerprint
	if needsKey || f.KeyFile != "" {
		key, err := readAccessKey(e, f.KeyFile)
		if err != nil {
			return k, err
		}
		k.KeyID, k.SecretKey = key.ID, key.Secret
	}
	if f.SSHKeyFile != "" {
		if k.PrivateKey, err = readPrivateKey(e, f.SSHKeyFile); err != nil {
			return k, err
		}
	}
	if f.CA != "" {
		k.CA, err = readCA(f.CA)
	}
	return k, err
}

// readPassphrase returns the passphrase of a repository. A file may also be the whole recovery sheet.
func readPassphrase(e *env, what, file string) (string, error) {
	var lines []string
	var err error
	if e.terminal() != nil && file == "" {
		lines, err = secretLines(e, what, file, 1)
	} else if text, from, failed := savedText(e, what, file, 1); failed != nil {
		err = failed
	} else if passphrase, found := repository.PassphraseOnSheet(text); found {
		lines = []string{passphrase}
	} else {
		lines, err = onlyLines(e, what, text, from, 1)
	}
	if err != nil {
		return "", err
	}
	return lines[0], nil
}

// readPrivateKey returns the text of a key for SSH, which the leader parses.
func readPrivateKey(e *env, file string) (string, error) {
	text, _, err := savedText(e, "the private key", file, 0)
	if text = strings.TrimSpace(text); err == nil && text == "" {
		err = fmt.Errorf("the private key is needed, and %s is empty", file)
	}
	return text, err
}

type repositoryAddCmd struct {
	Name           string `arg:"" help:"A name for the repository: letters, digits and hyphens."`
	Address        string `arg:"" help:"s3://HOST/BUCKET/PREFIX, sftp://USER@HOST/PATH, or the path of a directory."`
	PassphraseFile string `help:"For a repository that exists: the file that has only its passphrase; - is standard input. At a terminal it is asked for." type:"existingfile" placeholder:"FILE"`
	AsOf           *date  `help:"Add a bucket with object lock as it was at this time, only to restore from it." placeholder:"TIME"`
	repositoryFlags
}

func (repositoryAddCmd) examples() []example {
	return []example{{line: "pmsapp repository add offsite s3://s3.example.com/bucket/office"}}
}

// addTimeout is how long `repository add` retries while the cluster has no leader.
const addTimeout = 2 * time.Minute

// Help implements kong.HelpProvider.
func (repositoryAddCmd) Help() string {
	return "A repository's directory cannot be inside a pool, the state directory or a pmsApp share. The provider " +
		"Wasabi bills each object for at least 90 days.\n\n" +
		"Instead of two lines, --key-file also takes the CSV file, the JSON or the credentials file of AWS.\n\n" +
		"While a --removable disk is unplugged, its backups are not checked, and the pools keep the snapshot of its " +
		"last backup.\n\n" +
		"A new cluster that adds an existing repository locks objects for 30 days by default, and not for the " +
		"former --lock-days. That cluster locks nothing if its access key is not allowed to read locks.\n\n" +
		"Some S3 servers, such as MinIO, let clients choose timestamps. On such a server, an intruder with the " +
		"access key can hide backups from the program kopia, despite object lock. An intruder who also has the " +
		"passphrase can hide them from --as-of, too."
}

func (cmd repositoryAddCmd) Run(e *env) error {
	n, kind, err := cmd.request(e)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		if kind == address.SFTP && n.Fingerprint == "" {
			if n.Fingerprint, err = e.trustServer(c, n); err != nil {
				return err
			}
		}
		// If the leader dies after it has created the repository, only a retry of the same call can recover the
		// passphrase.
		c.Retry = addTimeout
		added, err := c.AddRepository(e.ctx, n)
		if printed, ok := errors.AsType[*api.Error](err); ok && printed.Field == "passphrase" && n.Passphrase == "" {
			t := e.promptTerminal()
			if t == nil {
				return api.Errorf(printed,
					"give the passphrase of its recovery sheet with --passphrase-file, or name an "+
						"empty place", "%s", printed.Message)
			}
			fmt.Fprintln(e.Err, "This place has a repository. Its passphrase is on the recovery sheet.")
			var typed []string
			if typed, err = e.askSecrets(t, "the passphrase", 1, false); err != nil {
				return err
			}
			n.Passphrase = typed[0]
			added, err = c.AddRepository(e.ctx, n)
		}
		if err != nil {
			return err
		}
		err = e.show(added, func(w io.Writer) { showAdded(w, added) })
		if err != nil || added.Sheet == nil || !e.mayOffer() {
			return err
		}
		return e.completeRepository(c, added.Name)
	})
}

// request reads the secrets, and builds the API request that adds the repository.
func (cmd repositoryAddCmd) request(e *env) (n api.NewRepository, _ address.Kind, err error) {
	a, err := address.Parse(cmd.Address)
	if err != nil {
		return n, "", withHint(err)
	}
	n = api.NewRepository{Name: cmd.Name, Address: cmd.Address, Node: cmd.Node, LockDays: cmd.LockDays,
		VerifyData: cmd.VerifyData, Removable: cmd.Removable != nil && *cmd.Removable}
	if cmd.DownloadLimit != nil {
		n.DownloadLimit = int64(*cmd.DownloadLimit)
	}
	if cmd.Limit != nil {
		n.Limit = int64(*cmd.Limit)
	}
	if cmd.AsOf != nil {
		n.AsOf = cmd.AsOf.Time
	}
	if a.Kind == address.S3 && cmd.KeyFile == "" && cmd.PassphraseFile == "-" && e.terminal() == nil {
		return n, "", usageError{error: errors.New("standard input can have the access key or the passphrase, but " +
			"not " +
			"both: give one of them in a file")}
	}
	if n.RepositoryKeys, err = cmd.keys(e, a.Kind == address.S3); err != nil {
		return n, a.Kind, err
	}
	n.Passphrase, err = passphraseIn(e, cmd.PassphraseFile)
	return n, a.Kind, err
}

// passphraseIn reads the passphrase that --passphrase-file names. It returns "" only if that flag is absent.
func passphraseIn(e *env, file string) (string, error) {
	switch file {
	case "":
		return "", nil
	case "-":
		file = ""
	}

	passphrase, err := readPassphrase(e, "the passphrase", file)
	if err == nil && passphrase == "" { // Without one, repository add would create a new repository.
		return "", errors.New("the passphrase is needed, and its line is empty")
	}

	return passphrase, err
}

// withHint converts an error of package fault into an api.ErrInvalid that includes the error's hint.
func withHint(err error) error {
	_, hint := fault.Of(err)
	return api.Errorf(api.ErrInvalid, hint, "%v", err)
}

// trustServer shows the cluster's public key and the fingerprint of an SFTP server, and returns the fingerprint if the
// person at the terminal says that it is right. A script must pass the fingerprint with --fingerprint instead.
func (e *env) trustServer(c *api.Client, n api.NewRepository) (fingerprint string, err error) {
	s, err := c.SFTPServer(e.ctx, n.Address, n.Node)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("The server's key has this fingerprint. Compare it with what ssh-keygen -l prints there for "+
		"the keys in /etc/ssh:\n    %s\n", s.Fingerprint)
	question := "Is it the same?"
	if n.PrivateKey == "" {
		text = fmt.Sprintf("Add this line to the file ~/.ssh/authorized_keys of the user on the server:\n    %s\n%s",
			s.PublicKey, text)
		question = "Is the line added, and the fingerprint the same?"
	}
	t := e.promptTerminal()
	if t == nil {
		if err := e.show(s, func(w io.Writer) { fmt.Fprint(w, text) }); err != nil {
			return "", err
		}
		return "", fmt.Errorf("the server is not known yet: if the fingerprint is right, repeat the command with "+
			"--fingerprint %s", humanize.Word(s.Fingerprint))
	}
	sure, err := e.askYesNo(t, text+question)
	if err == nil && !sure {
		err = errDeclined
	}
	return s.Fingerprint, err
}

func showAdded(w io.Writer, a api.AddedRepository) {
	if a.Sheet == nil {
		fmt.Fprintf(w, "Repository %s is added, and is only read.\n", a.Name)
	} else {
		fmt.Fprintf(w, "%s\n\nRepository %s is created.\n", strings.Join(a.Sheet.Lines, "\n"), a.Name)
	}
	for _, text := range a.Advice {
		fmt.Fprintln(w, text)
	}
}
