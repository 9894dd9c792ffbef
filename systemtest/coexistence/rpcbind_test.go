package coexistence

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
)

// rpcbind starts the real one on the first host. It changes its user, and so would miss the signal for the death of its
// parent. Therefore it gets a namespace of processes, which ends when the test closes a pipe or dies.
func (s *site) rpcbind() (stop func()) {
	cmd := exec.Command("sh", "-c", "mkdir -p /run/rpcbind; "+onHost+"unshare --pid --fork sh -c 'rpcbind -f & cat'")
	pipe, err := cmd.StdinPipe()
	s.Must(err)
	p := child.Start(s.T, cmd)
	stop = func() { p.ExpectExit(); pipe.Close(); p.Wait() }
	s.T.Cleanup(stop)
	s.await("rpcinfo -p "+lan.Address(0), "100000", true)
	return stop
}

// TestBesideRpcbind: clients find a share without knowing its port, as Proxmox does, while rpcbind has port 111.
func TestBesideRpcbind(t *testing.T) {
	needs(t, "rpcbind", "rpcinfo", "showmount", "nfs-cp")
	apart(t, func(s *site) {
		stop := s.rpcbind()
		s.start(1, func(c *config.Config) { c.Address.NFS, c.Address.Portmap = "0.0.0.0:2049", "0.0.0.0:111" })
		lan.Sh(t, "%s\n%s", s.pmsapp("share create iso --size 64M --replicas 1"),
			s.pmsapp("share export iso --insecure --client 10.79.0.0/24 --squash none"))
		const exports = "showmount --no-headers --exports " + virtual
		s.await(exports, "/iso", true)
		s.await(onHost+exports, "/iso", true)
		lan.Sh(t, "nfs-cp /bin/sh nfs://%[1]s/iso/a; %[2]snfs-cat nfs://%[1]s/iso/a | cmp - /bin/sh", virtual, onHost)

		table := "rpcinfo -p " + lan.Address(0)
		if out := s.output(table); strings.Contains(out, "100021") || strings.Contains(out, "100024") {
			t.Error("the node has taken the entries of the host's NFS client:", out)
		}
		if out := s.output(s.pmsapp("share show iso")); !strings.Contains(out, "nolock") {
			t.Error("clients are not told to do without locks:", out)
		}
		if out := s.output(s.pmsapp("check")); strings.Contains(out, "portmap") {
			t.Error(out)
		}

		stop()
		s.rpcbind()
		s.await(exports, "/iso", true)

		s.Must(s.Terminate(0, local.Timeout))
		if out := s.output(table); strings.Contains(out, "2049") {
			t.Error("the node has left its entries behind:", out)
		}
	})
}
