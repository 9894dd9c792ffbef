package fullpool

import (
	"context"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestHandleOfDiscardedFileMatchesNoNewFile(t *testing.T) {
	t.Parallel()

	if err := useDiscardedHandle(t, program.Build(t)); !errors.Is(err, nfs3.ErrStale) {
		t.Errorf("expected a stale file handle, got %v", err)
	}
}

// useDiscardedHandle makes a file after a snapshot, rolls the share back, and makes another file, which gets the same
// inode number. It returns what a client gets for the handle of the first file then.
func useDiscardedHandle(t *testing.T, binary string) error {
	c := testsite.New(t, testsite.Options{Binary: binary, Nodes: 1, NFS: true})
	client := nfsclient.New(nfsclient.Dial(c.Nodes[0].Config.Address.NFS))
	defer client.Close()

	exportAndCreate := func(name string) (file nfsclient.Found) {
		c.Succeeds(c.Client().SetShareRule(t.Context(), "files",
			api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)}))
		c.Retry("a new file", func(ctx context.Context) error {
			root, _, err := client.Mount(ctx, "/files")
			if err == nil {
				file, err = client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: name}})
			}

			return err
		})

		return file
	}

	c.Succeeds(c.Client().CreateShare(t.Context(), api.NewVolume{Name: "files", Size: 16 * mib, Replicas: 1}))
	exportAndCreate("kept")
	c.Succeeds(c.Client().CreateSnapshots(t.Context(), api.NewSnapshot{Volumes: []string{"files"}, Name: "monday"}))
	discarded := exportAndCreate("discarded")

	c.Must(c.Client().UnexportShare(t.Context(), "files", ""))
	c.Succeeds(c.Client().RestoreFiles(t.Context(), "files", "monday", api.RollbackRequest{DiscardCurrent: true},
		func(api.RollbackResult) {}))
	exportAndCreate("new")

	_, err := client.Getattr(t.Context(), discarded.File)

	return err
}
