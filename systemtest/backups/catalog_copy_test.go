package backups

import (
	"bytes"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// copyOnServer sends the catalog's copies to a new server, and returns the file with the first one.
func (s *site) copyOnServer() string {
	received := make(chan []byte, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // An incomplete copy fails the restore.
		select {
		case received <- body:
		default:
		}
	}))
	s.T.Cleanup(server.Close)

	ca := s.file(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	s.Run("catalog copies set --ca " + ca + " --url " + server.URL)

	file := filepath.Join(s.T.TempDir(), "sent")
	s.Must(os.WriteFile(file, <-received, 0o600))

	return file
}

func TestRestoreWithoutTheCatalogsKeyAsksForTheSecretsOfRepositories(t *testing.T) {
	t.Parallel()

	bucket, nas := backupservers.S3(t), backupservers.SFTP(t)
	bucket.Bucket(t, "copies", false)

	s := newSite(t, testsite.Options{Nodes: 1})
	vm := s.newDisk("vm1", 4*mib, mib)

	server, err := s.Client().SFTPServer(s.Ctx, nas.Address+"/office", "")
	s.Must(err)
	nas.Allow(t, server.PublicKey)

	key := s.file(bucket.AccessKey, bucket.SecretKey)
	secrets, sheets := []string{bucket.SecretKey, "PRIVATE KEY"}, map[string]string{}
	for name, place := range map[string][]string{
		"disk": {t.TempDir()},
		"s3":   {"s3+http://" + bucket.Endpoint + "/copies/office", "--key-file", key},
		"sftp": {nas.Address + "/office", "--fingerprint", nas.Fingerprint},
	} {
		paper := s.Run("repository add "+name, place...)
		secrets, sheets[name] = append(secrets, sheet(paper).passphrase()), s.file(paper)
		s.Run("backup create vm1 --name " + name + " --to " + name)
	}
	s.Run(nightly("disk"))

	sent, saved, offline := s.copyOnServer(), filepath.Join(t.TempDir(), "saved"), filepath.Join(t.TempDir(), "offline")
	s.Run("catalog backup", saved)
	vm.Close()
	s.Must(s.Kill(0))
	s.At(testsite.OnNode(0)).Run("catalog backup --offline", offline)

	for _, file := range []string{sent, saved, offline} {
		content, err := os.ReadFile(file)
		s.Must(err)

		for _, secret := range secrets {
			if bytes.Contains(content, []byte(secret)) {
				t.Errorf("expected no secret of a repository in the copy %s, got %q", filepath.Base(file), secret)
			}
		}
	}

	s.Must(s.LoseState(0))
	s.shows(s.At(testsite.OnNode(0)).Run("init --restore", offline), "pmsapp repository set disk --passphrase-file -")

	s.Must(s.LoseState(0))
	s.Must(s.Restore(s.Ctx, sent))
	s.shows(s.Insist("status --all"), "pmsapp repository set disk --passphrase-file -",
		"pmsapp repository set s3 --passphrase-file - --key-file FILE", "pmsapp repository set sftp")

	for _, command := range []string{"backup list --from disk", "repository show disk --sheet",
		"repository take-over disk --yes", "repository set disk --limit 5M"} {
		s.Refuses("lacks the repository's passphrase", command)
	}
	s.Refuses("does not open this repository", "repository set disk --passphrase-file", sheets["s3"])

	s.Run("repository set disk --passphrase-file", sheets["disk"])
	s.Run("repository set s3 --passphrase-file", sheets["s3"], "--key-file", key)

	// The restored cluster has another key for SFTP, which the refusal names.
	refusal := s.Refuses("authorized_keys", "repository set sftp --passphrase-file", sheets["sftp"])
	nas.Allow(t, regexp.MustCompile(`ssh-ed25519 \S+ pmsapp`).FindString(refusal))
	s.Run("repository set sftp --passphrase-file", sheets["sftp"])

	for name := range sheets {
		s.restores("vm1", name, vm.want, "--from", name)
		s.Run("repository take-over --yes " + name)
	}

	status := s.idle()
	if testsite.HasAlert(status, "repository") {
		t.Errorf("expected no warning about a repository, got %q", status.Warnings)
	}

	if got := ask[api.Repository](s, "repository show disk").Schedules; !slices.Equal(got, []string{"nightly"}) {
		t.Errorf("expected the repository to keep its schedule, got %q", got)
	}
}

func TestRestoreKeepsARuleThatSquashesToRootAndItsConfirmation(t *testing.T) {
	t.Parallel()

	old := newSite(t, testsite.Options{Nodes: 1, NFS: true})
	old.Insist("share create files --size 16M --replicas 1")
	old.Insist("share export files --client 192.0.2.7 --squash all --anon-uid 0 --anon-gid 0")
	old.warns("share-squash")
	old.Run("warning acknowledge share-squash")

	place := t.TempDir()
	paper := old.file(old.Run("repository add disk", place))
	old.Run(nightly("disk"))
	old.complete(ask[[]api.Snapshot](old, "schedule run nightly"))

	s := newSite(t, testsite.Options{Nodes: 1, NFS: true})
	s.Run("repository add disk", place, "--passphrase-file", paper)
	s.Run("backup restore --all --from disk --together --former-cluster-off")

	want := []api.ShareRule{{Client: "192.0.2.7/32", Squash: "all", AnonRoot: true, Secure: true}}
	if got := ask[api.Share](s, "share show files").Rules; !slices.Equal(got, want) {
		t.Errorf("expected the rules %+v, got %+v", want, got)
	}

	if status := s.idle(); testsite.HasAlert(status, "share-squash") {
		t.Errorf("expected the rule to be confirmed, got %q", status.Warnings)
	}
}
