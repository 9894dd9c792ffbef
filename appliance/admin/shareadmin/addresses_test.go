package shareadmin

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestShareServers(t *testing.T) {
	a := catalog.Node{Name: "a", NFS: "192.0.2.1:2049", Portmap: "192.0.2.1:111"}
	b := catalog.Node{Name: "b", NFS: "192.0.2.2:2049", Portmap: "192.0.2.2:111"}
	other := catalog.Node{Name: "c", NFS: "192.0.2.3:12049"}
	rpcbind := catalog.Node{Name: "e", NFS: "192.0.2.4:2049"}
	none, witness := catalog.Node{Name: "d"}, catalog.Node{Name: "w", Witness: true, NFS: "192.0.2.5:2049"}
	const virtual = "192.0.2.9:3260"
	for _, c := range []struct {
		nodes   []catalog.Node
		virtual string
		servers []api.ShareServer
		warning string
	}{
		{[]catalog.Node{a, b, witness}, virtual, []api.ShareServer{{Host: "192.0.2.9", Port: 2049, Portmap: true}}, ""},
		{[]catalog.Node{a, b}, "", []api.ShareServer{{Host: "192.0.2.1", Port: 2049, Portmap: true},
			{Host: "192.0.2.2", Port: 2049, Portmap: true}}, ""},
		{[]catalog.Node{a, rpcbind}, virtual, []api.ShareServer{{Host: "192.0.2.9", Port: 2049}}, "while e leads"},
		{[]catalog.Node{rpcbind, a}, virtual, []api.ShareServer{{Host: "192.0.2.9", Port: 2049}}, "nolock"},
		{[]catalog.Node{rpcbind, witness}, virtual, []api.ShareServer{{Host: "192.0.2.9", Port: 2049}}, ""},
		{[]catalog.Node{a, rpcbind}, "", []api.ShareServer{{Host: "192.0.2.1", Port: 2049, Portmap: true},
			{Host: "192.0.2.4", Port: 2049}}, ""},
		{[]catalog.Node{a, other}, virtual, []api.ShareServer{{Host: "192.0.2.9", Port: 2049},
			{Host: "192.0.2.9", Port: 12049}}, "different ports"},
		{[]catalog.Node{a, other}, "", []api.ShareServer{{Host: "192.0.2.1", Port: 2049, Portmap: true},
			{Host: "192.0.2.3", Port: 12049}}, ""},
		{[]catalog.Node{a, none}, virtual, []api.ShareServer{{Host: "192.0.2.9", Port: 2049, Portmap: true}},
			"while d leads"},
		{[]catalog.Node{none, witness}, virtual, []api.ShareServer{}, "no node listens for NFS"},
	} {
		if got := shareServers(c.nodes, c.virtual); !slices.Equal(got, c.servers) {
			t.Errorf("%v: %v", c.nodes, got)
		}
		got := strings.Join(warning.Texts(health.ShareWarnings(c.nodes, c.virtual != "")), "; ")
		if (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
			t.Errorf("%v: %q", c.nodes, got)
		}
	}
	two := []api.ShareServer{{Host: "192.0.2.1"}, {Host: "192.0.2.2"}}
	if len(noVirtualAddressWarning(two, false)) != 1 || len(noVirtualAddressWarning(two, true)) != 0 ||
		len(noVirtualAddressWarning(two[:1], false)) !=
			0 {
		t.Error("mounts that end with their node's leadership are not told, or others are")
	}
	s := api.ShareServer{Host: "192.0.2.9", Port: 12049}
	if got := s.MountCommand("/s"); got != "mount -t nfs -o "+
		"vers=3,proto=tcp,port=12049,mountproto=tcp,mountport=12049,nolock 192.0.2.9:/s DIRECTORY" {
		t.Error(got)
	}
	if got := s.URL("/s"); got != "nfs://192.0.2.9/s?nfsport=12049&mountport=12049" {
		t.Error(got)
	}
	s = api.ShareServer{Host: "2001:db8::9", Port: 2049, Portmap: true}
	if got := s.MountCommand("/s") + " " + s.URL("/s"); got != "mount -t nfs -o vers=3 [2001:db8::9]:/s DIRECTORY "+
		"nfs://[2001:db8::9]/s" {
		t.Error(got)
	}
}

// TestNewShareWithoutServers: the warning that no node serves shares comes when a share is created, and not only when
// it is exported.
func TestNewShareWithoutServers(t *testing.T) {
	without, with := []catalog.Node{{Name: "a"}}, []catalog.Node{{Name: "a", NFS: "0.0.0.0:2049"}, {Name: "b"}}
	if got := mountWarnings(without, shareServers(without, ""), false, true); len(got) != 1 ||
		!strings.HasPrefix(got[0], "no node listens for NFS") {
		t.Errorf("%q", got)
	}
	if got := mountWarnings(with, shareServers(with, ""), false, true); got != nil {
		t.Errorf("no client may use it yet, and there is a warning: %q", got)
	}
	if got := mountWarnings(with, shareServers(with, ""), true, true); len(got) != 1 {
		t.Errorf("b does not serve it: %q", got)
	}
}

func TestMountAddressesBeginWithOneThatServes(t *testing.T) {
	nodes := []catalog.Node{{Name: "a", NFS: "192.0.2.1:2049"}, {Name: "b", NFS: "[2001:db8::2]:2049"}}

	for virtual, want := range map[string][]string{
		"":                {"b [2001:db8::2]:/office", "a 192.0.2.1:/office"},
		"192.0.2.10:3260": {" 192.0.2.10:/office"},
	} {
		var got []string
		for _, m := range mountAddresses(nodes, virtual, "b", "/office") {
			got = append(got, m.Node+" "+m.Source)
		}

		if !slices.Equal(got, want) {
			t.Errorf("with the virtual address %q: got %q, want %q", virtual, got, want)
		}
	}
}

func TestMountOptionsNameTheAddressFamilyOfTheServer(t *testing.T) {
	const want = "vers=3,proto=tcp6,port=2049,mountproto=tcp6,mountport=2049,nolock"

	got := api.ShareServer{Host: "2001:db8::9", Port: 2049}.MountOptions()
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
