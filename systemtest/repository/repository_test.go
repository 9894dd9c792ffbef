// Package repository tests appliance/backup/repository against real servers, and against the kopia program.
package repository

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"math/rand/v2"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const passphrase = "ABCDE-FGHJK"

// volume is a snapshot that knows neither its holes nor its changes.
type volume []byte

// newVolume returns a volume of two segments that ends within a chunk, and has data at both ends.
func newVolume(n uint64) volume {
	v := make(volume, 65<<20+512)
	random := rand.NewChaCha8([32]byte{byte(n)})
	random.Read(v[:1<<20])
	random.Read(v[len(v)-4096:])
	return v
}

func (v volume) ReadAt(_ context.Context, b []byte, off int64) error { copy(b, v[off:]); return nil }

func (v volume) Data(_ context.Context, off, end int64, fn func(block.Extent) error) error {
	return fn(block.Extent{Off: off, Len: end - off})
}

func (v volume) Diff(ctx context.Context, _ ids.ID, off, end int64, fn func(block.Extent) error) error {
	return v.Data(ctx, off, end, fn)
}

type opener func(context.Context, repository.Config, repository.Hooks) (*repository.Repository, error)

func open(t *testing.T, how opener, c repository.Config) *repository.Repository {
	t.Helper()
	r, err := how(t.Context(), c, repository.Hooks{})
	testsite.Must(t, err)
	t.Cleanup(func() { testsite.Must(t, r.Close()) })
	return r
}

func refused(t *testing.T, how opener, c repository.Config, want error, change func(*repository.Config)) {
	t.Helper()
	change(&c)
	if _, err := how(t.Context(), c, repository.Hooks{}); !errors.Is(err, want) ||
		strings.Contains(err.Error(), "shard") {
		t.Errorf("%s: got %v, want: %v", c.Address, err, want)
	}
}

func backUp(t *testing.T, r *repository.Repository, v volume) repository.Backup {
	t.Helper()
	b, err := r.WriteImage(t.Context(), repository.ImageJob{Backup: repository.Backup{Cluster: "office",
		Volume: ids.Volume{1}, VolumeName: "vm1", Snapshot: ids.New(), Name: "nightly", Time: time.Now(),
		Size: int64(len(v))}}, v, nil)
	testsite.Must(t, err)
	return b
}

func restores(t *testing.T, r *repository.Repository, b repository.Backup, want volume) {
	t.Helper()
	m, err := r.OpenImage(t.Context(), b.ID)
	testsite.Must(t, err)
	got := make([]byte, m.Size())
	testsite.Must(t, m.ReadAt(t.Context(), got, 0))
	if !bytes.Equal(got, want) {
		t.Fatal("the restored bytes differ")
	}
}

// kopiaRestores has the kopia program alone list and restore a backup.
func kopiaRestores(t *testing.T, b repository.Backup, want volume, connect ...string) {
	t.Helper()
	k, dir := backupservers.Kopia(t), t.TempDir()
	k.Env = append(k.Env, "KOPIA_PASSWORD="+passphrase)
	k.Run(t, append(append([]string{"repository", "connect"}, connect...), "--readonly")...)
	out := k.Run(t, "snapshot", "list", "--all", "--manifest-id", "--tags", "volume:vm1")
	if !strings.Contains(out, b.ID) {
		t.Errorf("kopia does not list the backup:\n%s", out)
	}
	k.Run(t, "restore", "--write-sparse-files", b.ID, dir+"/out")
	got, err := os.ReadFile(dir + "/out/vm1.img")
	testsite.Must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatal("kopia has restored other bytes")
	}
}

func TestS3(t *testing.T) {
	t.Parallel()
	s3, ctx := backupservers.S3(t), t.Context()
	plain, locked := s3.Bucket(t, "plain", false), s3.Bucket(t, "locked", true)
	c := repository.Config{Address: plain + "/office", Passphrase: passphrase, AccessKey: s3.AccessKey,
		SecretKey: s3.SecretKey, Cache: t.TempDir()}
	type config = repository.Config

	t.Run("wrong settings", func(t *testing.T) {
		_, err := s3.Client.PutObject(ctx, "plain", "photos/2026/cat", strings.NewReader("cat"), 3,
			minio.PutObjectOptions{})
		testsite.Must(t, err)
		for _, x := range []struct {
			want   error
			change func(*config)
		}{
			{repository.ErrKey, func(c *config) { c.AccessKey = "wrong" }},
			{repository.ErrKey, func(c *config) { c.SecretKey = "wrong" }},
			{repository.ErrNoBucket, func(c *config) { c.Address = plain + "-not" }},
			{repository.ErrNoBucket, func(c *config) { c.Address = plain + "-not?region=us-east-1" }},
			{repository.ErrNotEmpty, func(c *config) { c.Address = plain + "/photos" }},
			{repository.ErrNoLock, func(c *config) { c.LockDays = 30 }},
			{repository.ErrCertificate, func(c *config) { c.Address = strings.Replace(plain, "+http", "", 1) }},
		} {
			refused(t, repository.Create, c, x.want, x.change)
		}
		refused(t, repository.Open, c, repository.ErrNotThere, func(*config) {})
	})

	t.Run("lifecycle rules", func(t *testing.T) {
		c := c
		c.Address = s3.Bucket(t, "ruled", true) + "/office"
		setRule := func(days lifecycle.ExpirationDays) {
			testsite.Must(t, s3.Client.SetBucketLifecycle(ctx, "ruled", &lifecycle.Configuration{
				Rules: []lifecycle.Rule{{ID: "tidy", Status: "Enabled", Expiration: lifecycle.Expiration{Days: days},
					NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 37}}}}))
		}

		setRule(37)
		refused(t, repository.Create, c, repository.ErrExpires, func(*config) {})

		setRule(0)
		r := open(t, repository.Create, c)

		for _, days := range []lifecycle.ExpirationDays{37, 0} {
			setRule(days)

			checked, err := r.Check(ctx, repository.CheckJob{}, nil)
			if err != nil || checked.Expires.IsZero() != (days == 0) {
				t.Errorf("with a rule of %d days for current objects, got the expiry %v and %v", days, checked.Expires,
					err)
			}
		}
	})

	t.Run("a private CA", func(t *testing.T) {
		front := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s3.Endpoint}))
		defer front.Close()
		c := c
		c.Address = "s3://" + front.Listener.Addr().String() + "/plain/office"
		refused(t, repository.Create, c, repository.ErrCertificate, func(*config) {})
		c.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
		r, v := open(t, repository.Create, c), newVolume(1)
		restores(t, r, backUp(t, r, v), v)
		testsite.Must(t, r.CollectGarbage(ctx, true))
		refused(t, repository.Open, c, repository.ErrNoVersions, func(c *config) { c.AsOf = time.Now() })
		front.Close()
		refused(t, repository.Open, c, repository.ErrUnreachable, func(*config) {})
	})

	t.Run("the intruder", func(t *testing.T) {
		c := c
		c.Address, c.LockDays = locked+"/office", 1
		r, v := open(t, repository.Create, c), newVolume(2)
		b := backUp(t, r, v)
		testsite.Must(t, r.CollectGarbage(ctx, true))
		c.ID, c.LockDays = r.ID(), 30
		until, err := open(t, repository.Open, c).ExtendLocks(ctx)
		testsite.Must(t, err)
		if time.Until(until) < 36*24*time.Hour {
			t.Errorf("the locks end at %v", until)
		}
		if again, err := r.ExtendLocks(ctx); err != nil || !again.Equal(until) {
			t.Errorf("with fewer days, the locks end at %v: %v", again, err)
		}
		for o := range s3.Client.ListObjectsIter(ctx, "locked", minio.ListObjectsOptions{Prefix: "office/p"}) {
			if _, end, err := s3.Client.GetObjectRetention(ctx, "locked", o.Key, ""); err != nil || !end.Equal(until) {
				t.Errorf("%s is locked until %v: %v", o.Key, end, err)
			}
		}

		before := time.Now()
		kopiaRestores(t, b, v, "s3", "--endpoint", s3.Endpoint, "--disable-tls", "--bucket", "locked", "--prefix",
			"office/", "--access-key", s3.AccessKey, "--secret-access-key", s3.SecretKey)
		testsite.Must(t, r.Delete(ctx, b.ID))
		s3.DestroyObjects(t, "locked")
		// With this object, kopia's own client would not open the bucket at any time.
		_, err = s3.Client.PutObject(ctx, "locked", "office/.storageconfig", strings.NewReader("?"), 1,
			minio.PutObjectOptions{})
		testsite.Must(t, err)
		refused(t, repository.Open, c, repository.ErrNotThere, func(*config) {})
		c.AsOf = before
		past := open(t, repository.Open, c)
		restores(t, past, b, v)
		if got, err := past.Check(ctx, repository.CheckJob{Backups: []string{b.ID}, To: 100}, nil); err != nil ||
			len(got.Damage) > 0 {
			t.Errorf("%+v, %v", got, err)
		}
		if err := past.Delete(ctx, b.ID); !errors.Is(err, repository.ErrReadOnly) {
			t.Errorf("a deletion in the past: %v", err)
		}
		backdate(t, s3, "locked", before)
		past = open(t, repository.Open, c)
		if restores(t, past, b, v); past.IsListIncomplete() {
			t.Error("backups are missing in the past")
		}
	})

	s3.Signal(syscall.SIGSTOP)
	refused(t, repository.Open, c, repository.ErrHangs, func(c *config) { c.Timeout = 100 * time.Millisecond })
}

// backdate gives each object of a bucket wrong versions and a mark of deletion, with times before an instant. It also
// adds objects that would tell kopia to pass over the index. MinIO takes these times from the client.
func backdate(t *testing.T, s3 *backupservers.S3Server, bucket string, before time.Time) {
	t.Helper()
	ctx, first := t.Context(), map[string]time.Time{}
	all := minio.ListObjectsOptions{Prefix: "office/", WithVersions: true}
	for o := range s3.Client.ListObjectsIter(ctx, bucket, all) {
		testsite.Must(t, o.Err)
		if !o.LastModified.After(before) {
			first[o.Key] = o.LastModified
		}
	}
	for _, name := range []string{"xe1", "xe2", "xe3", "xs0_" + strings.Repeat("0", 32) + "-s0-c1"} {
		first["office/"+name] = before.Add(-time.Second)
	}
	for key, at := range first {
		for _, at := range []time.Time{at.Add(-time.Hour), before.Add(-time.Millisecond)} {
			_, err := s3.Client.PutObject(ctx, bucket, key, strings.NewReader("?"), 1, minio.PutObjectOptions{
				SendContentMd5: true, Internal: minio.AdvancedPutOptions{SourceMTime: at}})
			testsite.Must(t, err)
		}
		testsite.Must(t, s3.Client.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{
			Internal: minio.AdvancedRemoveOptions{ReplicationMTime: before}}))
	}
}

func TestSFTP(t *testing.T) {
	t.Parallel()
	server, ctx := backupservers.SFTP(t), t.Context()
	type config = repository.Config
	c := config{Address: server.Address + "/office", Passphrase: passphrase, SSHKey: repository.NewSSHKey([]byte("a"))}
	var err error
	if c.Fingerprint, err = repository.HostKey(ctx, c.Address); c.Fingerprint != server.Fingerprint {
		t.Fatalf("the fingerprint is %q: %v", c.Fingerprint, err)
	}
	refused(t, repository.Create, c, repository.ErrKey, func(*config) {})
	public, err := repository.PublicKey(c.SSHKey)
	testsite.Must(t, err)
	server.Allow(t, public)
	refused(t, repository.Create, c, repository.ErrHostKey, func(c *config) { c.Fingerprint = "" })
	refused(t, repository.Create, c, repository.ErrHostKey, func(c *config) { c.Fingerprint = "SHA256:other" })
	refused(t, repository.Create, c, repository.ErrNotThere, func(c *config) { c.Address += "/not/mounted" })
	refused(t, repository.Open, c, repository.ErrNotThere, func(*config) {})
	if left, _ := os.ReadDir(server.Dir); len(left) > 0 {
		t.Fatalf("it has written %v", left)
	}

	r, v := open(t, repository.Create, c), newVolume(3)
	b := backUp(t, r, v)
	testsite.Must(t, r.CollectGarbage(ctx, true))
	restores(t, r, b, v)
	key := t.TempDir() + "/key"
	testsite.Must(t, os.WriteFile(key, []byte(c.SSHKey), 0o600))
	at, _ := url.Parse(c.Address)
	kopiaRestores(t, b, v, "sftp", "--host", at.Hostname(), "--port", at.Port(), "--username", at.User.Username(),
		"--path", server.Dir+"/office", "--keyfile", key, "--known-hosts-data", server.KnownHosts)
	c.Address = server.Dir + "/office" // the NAS's disk, plugged into another machine
	restores(t, open(t, repository.Open, c), b, v)

	testsite.Must(t, os.Rename(server.Dir+"/office", server.Dir+"/away"))
	if err := r.SaveToken(ctx, repository.Token{}); !errors.Is(err, repository.ErrNotThere) {
		t.Errorf("without its directory: %v", err)
	}
}
