package daemons

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	annaUID, bertUID = 1000, 1001

	quotaPiece = 64 << 10
	annasQuota = 2 << 20
)

// person is a user who has mounted a share.
type person struct {
	*nfsclient.Client
	site *testsite.Site
	top  nfs3.Handle
}

// mountAs mounts a share like a client that tries all nodes in turn.
func mountAs(s *testsite.Site, share string, uid uint32) person {
	cfg, next := nfsclient.Dial(""), 0
	cfg.Cred.UID, cfg.Cred.GID = uid, 100
	cfg.Timeout, cfg.Retry = 3*time.Second, 20*time.Millisecond
	cfg.Dial = func(ctx context.Context) (net.Conn, error) {
		next++
		node := s.Nodes[next%len(s.Nodes)]

		return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", node.Config.Address.NFS)
	}

	p := person{Client: nfsclient.New(cfg), site: s}
	s.T.Cleanup(p.Close)

	s.Retry("the mount of "+share, func(ctx context.Context) (err error) {
		p.top, _, err = p.Mount(ctx, "/"+share)
		return err
	})

	return p
}

// open returns a file in a folder of the share's top folder, and creates it if it is new.
func (p person) open(folder, name string) (nfs3.Handle, error) {
	dir, err := p.Lookup(p.site.Ctx, p.top, folder)
	if err != nil {
		return nil, err
	}

	made, err := p.Create(p.site.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: dir.File, Name: name}})

	return made.File, err
}

// save writes a file with several writes at a time, and returns how many bytes were accepted. The rest must get DQUOT.
func (p person) save(folder, name string, size int) (accepted int) {
	p.site.T.Helper()

	file, err := p.open(folder, name)
	p.site.Must(err)

	results := make([]error, size/quotaPiece)
	var writes sync.WaitGroup
	for i := range results {
		writes.Go(func() {
			_, results[i] = p.Write(p.site.Ctx, file, uint64(i*quotaPiece), bytes.Repeat([]byte{'q'}, quotaPiece),
				nfs3.Unstable)
		})
	}
	writes.Wait()

	for _, err := range results {
		if err == nil {
			accepted += quotaPiece
		} else if !errors.Is(err, nfs3.ErrDQuot) {
			p.site.T.Fatalf("a write to %s got %v, want success or DQUOT", name, err)
		}
	}

	return accepted
}

// expectRoom checks that anna can save exactly so many more bytes.
func (p person) expectRoom(when string, want int) {
	p.site.T.Helper()

	if got := p.save("anna", when, 2*annasQuota); got != want {
		p.site.T.Fatalf("%s: %d bytes were accepted, want %d", when, got, want)
	}
}

func (p person) remove(name string) {
	home, err := p.Lookup(p.site.Ctx, p.top, "anna")
	p.site.Must(err)
	p.site.Succeeds(p.Remove(p.site.Ctx, home.File, name))
}

func exportToPeople(s *testsite.Site, share string) {
	s.Insist("share export " + share + " --client 127.0.0.0/8 --insecure")
}

// newOfficeShare returns a site with the share "office", in which anna has used half of her quota.
func newOfficeShare(t *testing.T, nodes int) (*testsite.Site, person) {
	s := testsite.New(t, testsite.Options{Nodes: nodes, NFS: true, Admin: testsite.OnHost()})

	s.Insist(fmt.Sprint("share create office --size 64M --for people --replicas ", nodes))
	exportToPeople(s, "office")
	s.Run("share mkdir office anna --owner 1000:100")
	s.Run("share quota office 2M")

	anna := mountAs(s, "office", annaUID)
	if got := anna.save("anna", "half", annasQuota/2); got != annasQuota/2 {
		t.Fatalf("%d bytes were accepted, want all %d", got, annasQuota/2)
	}

	return s, anna
}

func expectText(t *testing.T, what, got string, want ...string) {
	t.Helper()

	for _, words := range want {
		if !strings.Contains(got, words) {
			t.Errorf("%s lacks %q:\n%s", what, words, got)
		}
	}
}

func TestQuotaStopsOnlyItsUserAndTheAdminIsWarned(t *testing.T) {
	t.Parallel()

	s, anna := newOfficeShare(t, 1)
	s.Run("share mkdir office bert --owner 1001")
	s.Run("share mkdir office scans --mode 777")
	s.Run("share quota office 8M --user 1001")

	s.Refuses("already", "share mkdir office anna --owner 1001")
	s.Refuses("id -u", "share quota office 1G --user anna")
	s.Refuses("has no unit", "share quota office 20")
	s.Refuses("no limit", "share quota office 20B")

	bert, root := mountAs(s, "office", bertUID), mountAs(s, "office", 0)
	for _, other := range []person{bert, root} {
		if _, err := other.open("anna", "half"); !errors.Is(err, nfs3.ErrAccess) {
			t.Errorf("another user got %v in anna's folder, want no access", err)
		}
	}

	anna.expectRoom("at first", annasQuota/2)
	if got := bert.save("bert", "big", 4<<20) + root.save("scans", "big", 4<<20); got != 8<<20 {
		t.Errorf("%d bytes of bert and the anonymous user were accepted, want all", got)
	}

	expectText(t, "share show", s.Run("share show office"), "user 1000", "at the limit", "no limit")
	s.AwaitStatus("the warning about anna", func(st api.Status) bool {
		return slices.ContainsFunc(st.Alerts, func(a api.Alert) bool {
			return a.Kind == "share-quota" && strings.Contains(a.Text, "user 1000") && !strings.Contains(a.Text, "1001")
		})
	})

	file := s.Run("site export")
	expectText(t, "the site's file", file, "default: 2M", "near their quotas: [1000]")

	path := filepath.Join(t.TempDir(), "site.yaml")
	s.Must(os.WriteFile(path, []byte(strings.Replace(file, "default: 2M", "default: 3072 KiB", 1)), 0o600))
	s.Run("site apply --yes", path)
	s.Run("site diff", path)
	anna.expectRoom("with a higher limit", 1<<20)

	s.Run("share quota office none")
	anna.expectRoom("without a limit", 2*annasQuota)
	s.AwaitStatus("the warning to end", func(st api.Status) bool { return !testsite.HasAlert(st, "share-quota") })
}

func TestQuotaHoldsThroughFailoversAndRestarts(t *testing.T) {
	t.Parallel()

	s, anna := newOfficeShare(t, 3)
	leader := s.Index(s.AwaitHealthy().Leader)

	var killing sync.WaitGroup
	killing.Go(func() {
		if err := s.Kill(leader); err != nil {
			t.Error(err)
		}
	})
	anna.expectRoom("during a failover", annasQuota/2)
	killing.Wait()

	anna.remove("half")
	s.Must(s.Start(leader))
	s.AwaitHealthy()

	for node := range s.Nodes {
		s.Must(s.Kill(node))
	}
	for node := range s.Nodes {
		s.Must(s.Start(node))
	}

	s.AwaitHealthy()
	mountAs(s, "office", annaUID).expectRoom("after a restart", annasQuota/2)
}

func TestQuotaFollowsRollbacksClonesAndRestores(t *testing.T) {
	t.Parallel()

	s, anna := newOfficeShare(t, 1)
	nas := t.TempDir()
	added, err := s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "nas", Address: nas})
	s.Must(err)

	passphrase := filepath.Join(t.TempDir(), "passphrase")
	s.Must(os.WriteFile(passphrase, []byte(added.Sheet.Passphrase), 0o600))

	s.Run("snapshot create office --name monday")
	s.Run("backup create office --name nightly")
	anna.expectRoom("beside a snapshot", annasQuota/2)

	expectHalfUsedIn := func(s *testsite.Site, share string) {
		t.Helper()
		exportToPeople(s, share)
		mountAs(s, share, annaUID).expectRoom("in "+share, annasQuota/2)
	}

	s.Run("clone create office monday clone")
	expectHalfUsedIn(s, "clone")

	s.Run("backup restore office nightly --as copy")
	expectHalfUsedIn(s, "copy")

	s.Run("snapshot restore office monday --path anna/half --to anna/from-snapshot")
	s.Run("backup restore office nightly --path anna/half --to anna/from-backup")
	share, err := s.Client().Share(s.Ctx, "office")
	want := []api.UserUsage{{UID: annaUID, Used: 2 * annasQuota, Limit: annasQuota, Near: true, AtLimit: true}}
	if err != nil || !slices.Equal(share.Users, want) {
		t.Errorf("after the restores of files the users are %+v (%v), want %+v", share.Users, err, want)
	}

	s.Run("share quota office 4K")
	s.Run("share unexport office --yes")
	s.Insist("snapshot rollback office monday --discard-current --yes")
	s.Run("share quota office 2M")
	expectHalfUsedIn(s, "office")

	s.Must(s.Kill(0))
	other := testsite.New(t, testsite.Options{Nodes: 1, NFS: true, Admin: testsite.OnHost()})
	other.Run("repository add nas", nas, "--passphrase-file", passphrase)
	other.Run("backup restore office nightly --former-cluster-off")
	expectHalfUsedIn(other, "office")
}
