package extensions

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// withoutExtensions changes a package that only the command line imports, so its build recompiles little.
var withoutExtensions = program.Change{File: "../../appliance/extensions/all.go",
	Text: "backups := newBackups(core)", With: "if true { return appliance.Extensions{} }; backups := newBackups(core)"}

func TestCoreWithoutExtensions(t *testing.T) {
	core := program.BuildChanged(t, withoutExtensions)

	t.Run("clones a share, rolls it back and fails over", func(t *testing.T) { useShare(t, core) })
	t.Run("refuses a catalog that uses one at its start", func(t *testing.T) { startWithImport(t, core) })
	t.Run("stops when the catalog begins to use one", func(t *testing.T) { beginImportElsewhere(t, core) })
}

func useShare(t *testing.T, core string) {
	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, NFS: true, Binary: core})
	if _, err := s.Client().Standby(s.Ctx); !errors.Is(err, api.ErrNotFound) {
		t.Fatalf("the call for the standby returns %v, want that the program does not know it", err)
	}

	monday := fstest.MapFS{"report": {Data: []byte("as of Monday")}}
	tuesday := fstest.MapFS{"letter": {Data: []byte("written on Tuesday")}}

	s.Run("share create office --size 64M --replicas 2")
	s.Run("share export office --insecure --client 127.0.0.0/8 --squash none")
	write(s, "office", monday)
	s.Run("snapshot create office --name monday")
	write(s, "office", tuesday)

	s.Succeeds(s.Client().CreateClone(s.Ctx, api.NewClone{Source: "office", Snapshot: "monday", Name: "copy",
		SameHosts: true}))
	expectFiles(s, "copy", monday)

	s.Run("share unexport office")
	s.Run("snapshot rollback office monday --discard-current --yes")
	s.Run("share export office --insecure --client 127.0.0.0/8 --squash none")
	expectFiles(s, "office", monday)

	former := s.AwaitHealthy().Leader
	s.Must(s.Kill(s.Index(former)))
	s.AwaitStatus("another leader", func(now api.Status) bool { return now.Leader != "" && now.Leader != former })

	expectFiles(s, "office", monday)
	expectFiles(s, "copy", monday)
}

// withShare mounts a share at the virtual address.
func withShare(ctx context.Context, s *testsite.Site, name string,
	use func(*nfsclient.Client, nfs3.Handle) error) error {
	host, _, _ := strings.Cut(s.Virtual, ":")
	client := nfsclient.New(nfsclient.Dial(fmt.Sprintf("%s:%d", host, s.NFS)))
	defer client.Close()

	root, _, err := client.Mount(ctx, "/"+name)
	if err != nil {
		return err
	}

	return use(client, root)
}

func write(s *testsite.Site, share string, files fs.FS) {
	s.T.Helper()

	s.Must(withShare(s.Ctx, s, share, func(client *nfsclient.Client, root nfs3.Handle) error {
		return client.Copy(s.Ctx, files, root, nil)
	}))
}

func expectFiles(s *testsite.Site, share string, want fs.FS) {
	s.T.Helper()

	s.Retry("the files of "+share, func(ctx context.Context) error {
		return withShare(ctx, s, share, func(client *nfsclient.Client, root nfs3.Handle) error {
			return client.Compare(ctx, want, root)
		})
	})
}

func startWithImport(t *testing.T, core string) {
	s := testsite.New(t, testsite.Options{Nodes: 1, Ended: mayRefuse})
	beginImport(s)

	restartAs(s, 0, core)
	expectRefusal(s, 0)
}

func beginImportElsewhere(t *testing.T, core string) {
	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Ended: mayRefuse})

	const witness = 2
	restartAs(s, witness, core)
	s.AwaitTrue("the witness to run", func() bool {
		_, err := s.ClientOf(witness).Status(s.Ctx, true)
		return err == nil
	})

	beginImport(s)
	expectRefusal(s, witness)
}

// mayRefuse lets nodes exit by themselves.
func mayRefuse(*local.Node, *os.ProcessState) {}

func beginImport(s *testsite.Site) {
	s.T.Helper()

	volume := api.NewVolume{Name: "vm1", Size: 1 << 20, Replicas: 1}
	s.Succeeds(s.Client().BeginImport(s.Ctx, api.NewImport{NewVolume: volume, Source: "vm1.raw"}))
}

func restartAs(s *testsite.Site, node int, binary string) {
	s.T.Helper()

	s.Must(s.Terminate(node, local.Timeout))
	s.Nodes[node].Binary = binary
	s.Must(s.Start(node))
}

func expectRefusal(s *testsite.Site, node int) {
	s.T.Helper()

	n := s.Nodes[node]
	s.AwaitTrue(n.Name+" to exit", func() bool { return !n.Running() })

	const want = "the cluster uses an extension that this program lacks (imports)"
	if log := n.Tail(5); n.Err() == nil || !strings.Contains(log, want) {
		s.T.Errorf("%s has ended with %v and the log\n%s\nwant a failure with %q", n.Name, n.Err(), log, want)
	}
}
