package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/backup/browse"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

type backupBrowseCmd struct {
	Address        string `arg:"" help:"s3://HOST/BUCKET/PREFIX, sftp://USER@HOST/PATH, or the path of a directory."`
	PassphraseFile string `help:"The file that has only the passphrase; by default it is asked for, or read from standard input." type:"existingfile" placeholder:"FILE"`
	KeyFile        string `help:"For S3: the file with the id of the access key in its first line, and the secret in its second; by default they are asked for." type:"existingfile" placeholder:"FILE"`
	CA             string `name:"ca" help:"For S3: the server's own certificate, or that of its CA (PEM or DER); by default the CAs that this machine trusts." type:"existingfile" placeholder:"FILE"`
	SSHKeyFile     string `name:"ssh-key-file" help:"For SFTP: a private key without a passphrase." type:"existingfile" placeholder:"FILE"`
	Fingerprint    string `help:"For SFTP: the fingerprint of the server's key, as on the recovery sheet." placeholder:"SHA256:..."`
	AsOf           *date  `help:"Show a bucket with object lock as it was at this time." placeholder:"TIME"`
	Port           uint16 `help:"The port on 127.0.0.1; by default any that is free." placeholder:"PORT"`
}

func (backupBrowseCmd) examples() []example {
	return []example{{line: "pmsapp backup browse s3://s3.example.com/bucket/office"}}
}

// browseResult is what the command prints with --json.
type browseResult struct {
	Backups      int    `json:"backups"`
	Port         uint16 `json:"port"`
	MountOptions string `json:"mount_options"`
	URL          string `json:"url"`
}

// Help implements kong.HelpProvider.
func (backupBrowseCmd) Help() string {
	return "The program kopia can read a repository, too. But it separates hard links, leaves out special files, " +
		"and changes names that are not UTF-8. Files named %pmsapp.json describe the originals. kopia reads a " +
		"copy of a bucket only if kopia repository sync-to has made that copy, whereas pmsApp also reads a copy " +
		"by rclone."
}

func (cmd backupBrowseCmd) Run(e *env) error {
	cfg, err := cmd.config(e)
	if err != nil {
		return err
	}
	r, err := repository.Open(e.ctx, cfg, repository.Hooks{})
	if err != nil {
		return withHint(err)
	}
	defer r.Close()
	all, err := r.List(e.ctx)
	if err != nil {
		return withHint(err)
	}
	if len(all) == 0 {
		return errors.New("the repository has no backups")
	}
	if r.IsListIncomplete() {
		fmt.Fprintln(e.Err, "Warning: a part of the list of backups is corrupt, so the newest may be missing")
	}
	reader := r.NewReader(e.ctx)
	defer reader.Close()
	s, err := browse.Listen(browse.Config{Backups: all, Port: cmd.Port, OnReadError: errorPrinter(e.Err),
		Open: func(ctx context.Context, id string) (restore.Source, error) { return reader.Files(ctx, id) }})
	if err != nil {
		return err
	}
	// Whoever can enter the mount point can read all backups, so suggest a mount point in root's home directory.
	_ = e.show(browseResult{len(all), s.Port(), s.MountOptions(), s.URL("")}, func(w io.Writer) {
		fmt.Fprintf(w, "The repository has %s. Until you press Ctrl-C, they are in the folders VOLUME/BACKUP of this "+
			"mount:\n    mkdir -p /root/backups\n    mount -t nfs -o %s 127.0.0.1:/ /root/backups\n"+
			"Programs with libnfs need no mount:\n    nfs-ls %s\n", plural(len(all), "backup"), s.MountOptions(),
			humanize.Word(s.URL("")))
	})
	return s.Serve(e.ctx)
}

// config reads the secrets, and returns the configuration with which to open the repository.
func (cmd backupBrowseCmd) config(e *env) (c repository.Config, err error) {
	a, err := address.Parse(cmd.Address)
	switch {
	case err != nil:
		return c, withHint(err)
	case a.Kind == address.SFTP && (cmd.SSHKeyFile == "" || cmd.Fingerprint == ""):
		return c, usageError{error: errors.New("SFTP needs --ssh-key-file, with a key that the server accepts, and " +
			"--fingerprint, which is on the recovery sheet")}
	case a.Kind == address.S3 && cmd.KeyFile == "" && cmd.passphraseFile() == "" && e.terminal() == nil:
		return c, usageError{error: errors.New("standard input can have the access key or the passphrase, but not " +
			"both: give one of them in a file")}
	}
	files := repositoryFlags{KeyFile: cmd.KeyFile, CA: cmd.CA, SSHKeyFile: cmd.SSHKeyFile}
	keys, err := files.keys(e, a.Kind == address.S3)
	if err != nil {
		return c, err
	}
	passphrase, err := readPassphrase(e, "the passphrase", cmd.passphraseFile())
	if err != nil {
		return c, err
	}
	c = repository.Config{Address: a.String(), Passphrase: repository.TypedPassphrase(passphrase), ReadOnly: true,
		AccessKey: keys.KeyID, SecretKey: keys.SecretKey, CA: keys.CA, SSHKey: keys.PrivateKey,
		Fingerprint: repository.TypedFingerprint(cmd.Fingerprint)}
	if cmd.AsOf != nil {
		c.AsOf = cmd.AsOf.Time
	}
	return c, nil
}

// passphraseFile returns the file with the passphrase, or "" for standard input.
func (cmd backupBrowseCmd) passphraseFile() string {
	if cmd.PassphraseFile == "-" {
		return ""
	}
	return cmd.PassphraseFile
}

// errorPrinter returns a callback that prints a warning for each path in a backup that cannot be read. The callback
// skips a warning that is identical to the previous one.
func errorPrinter(w io.Writer) func(path string, err error) {
	var mu sync.Mutex
	last := ""
	return func(path string, err error) {
		mu.Lock()
		defer mu.Unlock()
		if line := fmt.Sprintf("Warning: %q cannot be read: %s\n", path, escapeControls(err.Error())); line != last {
			last = line
			fmt.Fprint(w, line)
		}
	}
}
