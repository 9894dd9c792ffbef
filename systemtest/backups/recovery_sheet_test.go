package backups

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// reader is somebody with a recovery sheet, at a shell of a new machine.
type reader struct {
	*site
	dir   string
	env   []string
	input string // what he types when a command asks
}

func newReader(t *testing.T, binary string, paper sheet) *reader {
	s, kopia := newSite(t, testsite.Options{Binary: binary, Nodes: 1}), backupservers.Kopia(t)
	r := &reader{site: s, dir: t.TempDir()}
	s.Must(os.Symlink(binary, filepath.Join(r.dir, "pmsapp")))
	s.Must(os.Symlink(kopia.Path, filepath.Join(r.dir, "kopia")))
	s.Must(os.WriteFile(filepath.Join(r.dir, "sheet.txt"), []byte(paper), 0o600))
	r.env = append(kopia.Env, "PATH="+r.dir+":"+os.Getenv("PATH"), "KOPIA_PASSWORD="+paper.passphrase(),
		"PMSAPP_API="+s.Nodes[0].Config.Address.API, "PMSAPP_TOKEN_FILE="+s.TokenFile())
	return r
}

func (r *reader) shell(line string) (string, error) {
	ctx, cancel := context.WithTimeout(r.Ctx, waitLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Dir, cmd.Env, cmd.Stdin = r.dir, r.env, strings.NewReader(r.input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// follow runs each command of a sheet, from top to bottom. It only fills in what the sheet leaves to its reader, and
// answers questions by flags. allow is called if a server does not know the key of the new cluster.
func (r *reader) follow(paper sheet, allow func(key string)) {
	r.T.Helper()
	id := ""
	for _, line := range paper.lines("") {
		if regexp.MustCompile(`^[A-Z][a-z ]+:`).MatchString(line) { // This is a fact, and no command.
			continue
		}
		line = strings.NewReplacer(" SCHEDULE", " nightly", " ID DIRECTORY", " "+id+" out", " KEY", " key",
			" CA", " ca.pem", " COPY", " "+r.dir+"/copy",
			" pmsapp: ", fmt.Sprintf(" %d ", os.Getuid())).Replace(line)
		switch {
		case strings.HasPrefix(line, "pmsapp repository add"):
			line += " --passphrase-file sheet.txt"
		case strings.HasPrefix(line, "pmsapp backup restore"):
			line += " --former-cluster-off"
		case strings.HasPrefix(line, "pmsapp repository take-over"):
			line += " --yes"
		}
		out, err := r.shell(line)
		if key := regexp.MustCompile(`ssh-ed25519 \S+ pmsapp`).FindString(out); err != nil && key != "" {
			allow(key)
			out, err = r.shell(line)
		}
		if err != nil {
			r.T.Fatalf("%s: %v\n%s", line, err, out)
		}
		if m := regexp.MustCompile(`:/[0-9a-f-]{32,}\n +\d{4}-\S+ \S+ \S+ (\w+) `).FindStringSubmatch(out); m != nil {
			id = m[1]
		}
	}
}

// imageAt has kopia restore vm1 from the bucket as it was at a time.
func (r *reader) imageAt(paper sheet, at time.Time) []byte {
	r.T.Helper()
	r.Must(os.RemoveAll(filepath.Join(r.dir, "out")))
	r.env = append(r.env, "HOME="+r.T.TempDir()) // kopia must not have a cache.
	lines := paper.lines("kopia ")[:3]
	lines[0] += " --point-in-time " + at.UTC().Format(time.RFC3339)
	r.follow(sheet("    kopia "+strings.Join(lines, "\n    kopia ")), nil)
	image, err := os.ReadFile(filepath.Join(r.dir, "out/vm1.img"))
	r.Must(err)
	return image
}

// behindTLS offers a server by TLS, and returns the new endpoint and the certificate of its CA.
func behindTLS(t *testing.T, plain string) (endpoint, ca string) {
	s := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: plain}))
	t.Cleanup(s.Close)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	return s.Listener.Addr().String(), string(certificate)
}

// TestRecoverySheet gives each line of a recovery sheet to a shell, for each kind of repository. The new cluster has no
// node with the old name. It gets the volume back, and goes on with the backups under the old settings. kopia restores
// alone.
func TestRecoverySheet(t *testing.T) {
	t.Parallel()
	bucket, nas, binary := backupservers.S3(t), backupservers.SFTP(t), program.Build(t)
	own := repository.NewSSHKey([]byte("of the admin"))
	public, err := repository.PublicKey(own)
	if err != nil {
		t.Fatal(err)
	}
	old := newSite(t, testsite.Options{Binary: binary, Nodes: 1})
	nas.Allow(t, public)
	vm := old.newDisk("vm1", 4*mib, mib)
	disk := filepath.Join(t.TempDir(), "my backups")
	old.Refuses("not mounted", "repository add usb --removable", disk)
	key := old.file(bucket.AccessKey, bucket.SecretKey)
	bucket.Bucket(t, "sheet", true)
	endpoint, ca := behindTLS(t, bucket.Endpoint)
	sheets, settings := map[string]sheet{}, map[string]api.Repository{}
	for name, place := range map[string][]string{
		"s3":   {"s3://" + endpoint + "/sheet/office?region=us-east-1", "--key-file", key, "--ca", old.file(ca)},
		"sftp": {nas.Address + "/office", "--ssh-key-file", old.file(own), "--fingerprint", nas.Fingerprint},
		"disk": {disk},
	} {
		out := old.Run("repository add "+name+" --limit 300M --verify-data 7", place...)
		if strings.Contains(out, "same file system") != (name == "disk") {
			t.Error(out)
		}
		sheets[name] = sheet(strings.ReplaceAll(out, "--node "+old.Nodes[0].Name, "--node burnt"))
		settings[name] = ask[api.Repository](old, "repository show "+name)
		old.Run(nightly(name))
		old.complete(ask[[]api.Snapshot](old, "schedule run nightly"))
		old.idle()
		old.Run("schedule delete nightly")
		old.Run("repository remove " + name + " --yes")
	}
	old.Must(old.Kill(0))
	before := old.tick()

	for name, paper := range sheets {
		t.Run(name, func(t *testing.T) {
			r := newReader(t, binary, paper)
			r.Must(os.WriteFile(filepath.Join(r.dir, "key"), []byte(own), 0o600))
			r.Must(os.WriteFile(filepath.Join(r.dir, "ca.pem"), []byte(ca), 0o600))
			r.input = "Access key ID,Secret access key\r\n" + bucket.AccessKey + "," + bucket.SecretKey + "\r\n"
			r.env = append(r.env, "AWS_ACCESS_KEY_ID="+bucket.AccessKey, "AWS_SECRET_ACCESS_KEY="+bucket.SecretKey)
			r.follow(paper, func(key string) { nas.Allow(t, public+"\n"+key) })

			r.same("the volume", r.content("vm1"), vm.want)
			image, err := os.ReadFile(filepath.Join(r.dir, "out/vm1.img"))
			r.Must(err)
			r.same("kopia's image", image, vm.want)
			now, was := ask[api.Repository](r.site, "repository show "+name), settings[name]
			if now.ReadOnly || now.Limit != was.Limit || now.VerifyData != was.VerifyData ||
				now.LockDays != was.LockDays || ask[api.Schedule](r.site, "schedule show nightly").Paused {
				t.Errorf("%+v was %+v", now, was)
			}
			r.Run("backup create vm1")
			if name == "s3" {
				r.Must(r.Kill(0))
				r.tick()
				bucket.DestroyObjects(t, "sheet")
				r.same("kopia's image of the past", r.imageAt(paper, before), vm.want)
			}
		})
	}
}
