package nfs_test

import (
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfsclient/nfstest"
	"github.com/pmsapp/pmsapp/nfs"
)

func TestMountsInUseFollowTheCallsOfClients(t *testing.T) {
	d := open(t)
	expect := func(when string, count int) {
		t.Helper()

		if got := d.srv.MountsInUse(); len(got) != count {
			t.Fatalf("%s: expected %d mounts, got %+v", when, count, got)
		}
	}

	expect("after MNT", 1)

	if err := nfstest.Unmount(t.Context(), d.c, "/vol"); err != nil {
		t.Fatal(err)
	}
	expect("after UMNT", 0)

	d.file("f", 0o644, "")
	expect("after a call without MNT, as after a failover", 1)

	d.rule(func(r *nfs.Rule) { r.Clients = netip.MustParsePrefix("192.0.2.0/24") })
	expect("after the client has lost its access", 0)
}
