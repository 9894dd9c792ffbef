package web

import (
	"net"
	"strconv"
	"strings"
	"testing"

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
	s.Run("share export images --client 127.0.0.0/8 --squash none --yes")
	write := writerOfImages(s, busy, calm)

	w := crowd{open(t), s}
	w.logIn(s.Cluster, 0)
	w.press("Shares")
	w.press("images")
	w.tab("Performance")

	write()
	w.sees("Busiest clients now", "127.0.0.", "/"+calm)
	w.until("the busy file to come first",
		`document.querySelector('[data-key=busiest-files] tbody th').textContent === %q`, "/"+busy)
	w.look("busiest clients and files")

	write()
	top := s.Run("top --count 1 --every 500ms")
	if at := strings.Index(top, busy); at < 0 || at > strings.Index(top, calm) || !strings.Contains(top, "127.0.0.") {
		t.Errorf("expected top to name the client, and %s before %s, but got:\n%s", busy, calm, top)
	}

	w.press("Log out")
	w.logsInAs("rita")
	w.until("opening the share", `!!(location.hash = '#/shares/images')`)
	w.tab("Performance")

	write()
	w.sees("127.0.0.", "Your role may not see the names of files.")
}

// writerOfImages returns a function that writes often to one file of the share images, and once to another.
func writerOfImages(s *testsite.Site, busy, calm string) (write func()) {
	address, _, _ := net.SplitHostPort(s.Nodes[0].Config.Address.API)
	nfs := nfsclient.New(nfsclient.Dial(net.JoinHostPort(address, strconv.Itoa(int(s.NFS)))))
	s.T.Cleanup(nfs.Close)

	top, _, err := nfs.Mount(s.Ctx, "/images")
	s.Must(err)

	return func() {
		for name, count := range map[string]int{busy: 20, calm: 1} {
			f, err := nfs.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: top, Name: name}})
			s.Must(err)

			for range count {
				s.Succeeds(nfs.Write(s.Ctx, f.File, 0, make([]byte, 64<<10), nfs3.Unstable))
			}
		}
	}
}
