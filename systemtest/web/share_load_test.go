package web

import (
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestTopAndPageNameTheBusiestFileOnlyToOperators(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}

	const busy, calm = markup + ".raw", "calm.raw"
	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	s.Succeeds(s.Client().AddUser(s.Ctx, api.NewUser{Name: "rita", Role: "read-only", Password: usersPassword}))
	s.Run("share create images --size 64M --replicas 1 --for hypervisors")
	s.Run("share export images --client 127.0.0.0/8 --squash none --insecure --yes")
	keepWriting(s, map[string]int{busy: 256 << 10, calm: 4096})

	w := crowd{open(t), s}
	w.logIn(s.Cluster, 0)
	w.press("Shares")
	w.press("images")
	w.tab("Performance")

	w.sees("Busiest clients now", "127.0.0.", "/"+calm)
	w.until("the busy file to come first",
		`document.querySelector('[data-key=busiest-files] tbody th').textContent === %q`, "/"+busy)
	w.look("busiest clients and files")

	top := s.Run("top --count 1 --every 500ms")
	if at := strings.Index(top, busy); at < 0 || at > strings.Index(top, calm) || !strings.Contains(top, "127.0.0.") {
		t.Errorf("expected top to name the client, and %s before %s, but got:\n%s", busy, calm, top)
	}

	w.press("Log out")
	w.logsInAs("rita")
	w.until("opening the share", `!!(location.hash = '#/shares/images')`)
	w.tab("Performance")
	w.sees("127.0.0.", "Your role may not see the names of files.")
}

// keepWriting writes so many bytes to each file of the share images, several times a second, until the test ends.
func keepWriting(s *testsite.Site, sizes map[string]int) {
	address, _, _ := net.SplitHostPort(s.Nodes[0].Config.Address.API)
	nfs := nfsclient.New(nfsclient.Dial(net.JoinHostPort(address, strconv.Itoa(int(s.NFS)))))
	s.T.Cleanup(nfs.Close)

	top, _, err := nfs.Mount(s.Ctx, "/images")
	s.Must(err)

	var writing sync.WaitGroup
	s.T.Cleanup(writing.Wait)

	for name, size := range sizes {
		f, err := nfs.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: top, Name: name}})
		s.Must(err)

		writing.Go(func() {
			for ctx := s.T.Context(); ctx.Err() == nil; <-time.After(250 * time.Millisecond) {
				_, err := nfs.Write(ctx, f.File, 0, make([]byte, size), nfs3.Unstable)
				if err != nil && ctx.Err() == nil {
					s.T.Errorf("writing to %s: %v", name, err)
					return
				}
			}
		})
	}
}
