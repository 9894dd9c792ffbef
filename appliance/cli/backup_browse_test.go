package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/textfile/savedtest"
)

// TestGivenToBrowse: browse takes its secrets in all forms in which people save them, and only ever reads.
func TestGivenToBrowse(t *testing.T) {
	const secret = "Sécret 12345678"
	keys := savedtest.Files("id\n" + secret + "\n")
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	for form, saved := range savedtest.Files(secret + "\n") {
		err := errors.Join(os.WriteFile(one, []byte(saved), 0o600), os.WriteFile(two, []byte(keys[form]), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		e := &env{In: strings.NewReader(saved), Err: io.Discard}
		c, err := backupBrowseCmd{Address: "s3://s3.example/bucket", KeyFile: two}.config(e)
		if err != nil || c.Passphrase != secret || c.AccessKey != "id" || c.SecretKey != secret || !c.ReadOnly {
			t.Errorf("S3, %s: %+v, %v", form, c, err)
		}
		c, err = backupBrowseCmd{Address: "sftp://u@nas.example/b", PassphraseFile: one, SSHKeyFile: one,
			Fingerprint: "SHA256:x"}.config(e)
		if err != nil || c.Passphrase != secret || strings.TrimSpace(c.SSHKey) != secret || !c.ReadOnly {
			t.Errorf("SFTP, %s: %+v, %v", form, c, err)
		}
	}
}

// TestBrowseTrouble: what a repository has in its names and errors cannot command the terminal, and is said once.
func TestBrowseTrouble(t *testing.T) {
	var out strings.Builder
	report := errorPrinter(&out)
	for range 2 {
		report("vm1/\x1b[2J\n", errors.New("the entry \x1b[2J is damaged"))
	}
	if got := out.String(); strings.Contains(got, "\x1b") || strings.Count(got, "\n") != 1 {
		t.Errorf("it has printed %q", got)
	}
}
