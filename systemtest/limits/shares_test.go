package limits

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// mount is a share that a client has mounted. The client follows the leader.
type mount struct {
	*nfsclient.Client
	s    *site
	root nfs3.Handle
}

// createShare creates a share for the clients at 127.0.0.0/16, and mounts it.
func (s *site) createShare(v api.NewVolume) mount {
	s.T.Helper()

	s.Succeeds(s.Client().CreateShare(s.Ctx, v))

	return s.exportShare(v.Name)
}

func (s *site) exportShare(name string) mount {
	s.T.Helper()

	s.Succeeds(s.Client().SetShareRule(s.Ctx, name,
		api.NewShareRule{Client: "127.0.0.0/16", Squash: "none", Secure: new(false)}))

	return s.mount(name)
}

func (s *site) mount(share string) mount {
	s.T.Helper()

	client := load.NFSClient(s.Cluster)
	s.T.Cleanup(client.Close)

	root, _, err := client.Mount(s.Ctx, "/"+share)
	s.Must(err)

	return mount{client, s, root}
}

func (m mount) create(name string) (nfs3.Handle, error) {
	made, err := m.Create(m.s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: m.root, Name: name}, How: nfs3.Guarded})

	return made.File, err
}

func (m mount) find(name string) nfs3.Handle {
	m.s.T.Helper()

	found, err := m.Lookup(m.s.Ctx, m.root, name)
	m.s.Must(err)

	return found.File
}

func (m mount) write(name string, offset uint64, text string) error {
	return errOf(m.Write(m.s.Ctx, m.find(name), offset, []byte(text), nfs3.FileSync))
}

func (m mount) expect(name string, offset uint64, want string) {
	m.s.T.Helper()

	got, err := m.Read(m.s.Ctx, m.find(name), offset, uint32(len(want)))
	m.s.Must(err)

	if string(got.Data) != want {
		m.s.T.Errorf("expected %q at %d in %s, got %q", want, offset, name, got.Data)
	}
}

func TestLargestFileWorksInLargestShare(t *testing.T) {
	const last = filetree.MaxFile - 1

	s := newSite(t, testsite.Options{Nodes: 3, Witness: true, NFS: true, Pool: prepared(2, largePools(t))},
		usage{volumes: 2})
	s.Must(s.addRepository("nas", t.TempDir()))

	files := s.createShare(api.NewVolume{Name: "files", Size: 64 * tib, Replicas: 2})
	s.Succeeds(files.create("image"))
	s.Must(files.write("image", last, "a"))

	if err := files.write("image", last+1, "a"); !errors.Is(err, nfs3.ErrFBig) {
		t.Errorf("expected one more byte to be refused as too large, got: %v", err)
	}

	s.Must(s.snapshot("first", "files"))
	s.Must(files.write("image", last, "b"))
	s.backUp("second", "files")

	s.Run("snapshot restore --yes files first")
	s.reached("rollback")
	s.failOver(func() { files.expect("image", last, "a") })

	s.Run("backup restore files second --as restored")
	s.exportShare("restored").expect("image", last, "b")
}

// Millions of files would take too long here, so long symbolic links fill the catalog.
func TestSharesWorkWithFullCatalog(t *testing.T) {
	const links = filetree.MetaForNames / filetree.MaxTarget // a few more than fit

	s := newSite(t, testsite.Options{Nodes: 3, Witness: true, NFS: true}, usage{volumes: 2, hasManyFiles: true})
	s.Must(s.addRepository("nas", t.TempDir()))

	files := s.createShare(api.NewVolume{Name: "files", Size: 4 * gib, Replicas: 2})
	s.Succeeds(files.create("image"))

	var made atomic.Int64

	text := strings.Repeat("x", filetree.MaxTarget)
	s.each(links, func(i int) error {
		_, err := files.Symlink(s.Ctx, files.root, fmt.Sprint("link", i), text)
		if errors.Is(err, nfs3.ErrNoSpace) {
			return nil
		}

		made.Add(1)

		return err
	})
	s.reached(fmt.Sprint(made.Load(), " links"))

	if made.Load() < 100_000 {
		t.Errorf("expected the catalog to take 100,000 links, got %d", made.Load())
	}

	// The recorded replies to calls expire at any time, and each of them leaves less space than such a link takes.
	var err error
	for i := 0; err == nil && i < filetree.MaxReplies; i++ {
		_, err = files.Symlink(s.Ctx, files.root, fmt.Sprint("more", i), text)
	}

	if !errors.Is(err, nfs3.ErrNoSpace) {
		t.Errorf("expected more links to be refused for lack of space, got: %v", err)
	}

	s.Must(files.write("image", gib, "a"))
	s.Must(s.snapshot("first", "files"))
	s.reached("snapshot")

	s.Must(files.write("image", gib, "b"))
	s.backUp("second", "files")

	s.Must(s.Client().UnexportShare(s.Ctx, "files", ""))
	s.Run("snapshot rollback --yes --discard-current files first")
	s.reached("rollback")

	files = s.exportShare("files")
	s.failOver(func() { files.expect("image", gib, "a") })
}
