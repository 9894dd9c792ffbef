package shareadmin

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// TestLocksOf: clients are given by their address, or by the name that they give themselves. If one of them has no
// lock, that is taken for a mistake, and no locks are freed.
func TestLocksOf(t *testing.T) {
	lock := func(addr, host, file string, pid int32) share.HeldLock {
		return share.HeldLock{Path: file,
			Owner: rangelock.Owner{Addr: netip.MustParseAddr(addr), Host: host, PID: pid}}
	}
	held := []share.HeldLock{lock("192.0.2.1", "hv1", "/a", 1), lock("192.0.2.1", "hv1", "/b", 2),
		lock("192.0.2.2", "hv2", "/c", 1), lock("192.0.2.1", "guest", "/d", 1)}
	for _, c := range []struct {
		clients     []string
		hosts, gone int
		err         error
	}{
		{[]string{"192.0.2.1"}, 2, 3, nil},
		{[]string{"HV1"}, 1, 2, nil},
		{[]string{"hv1", "192.0.2.2"}, 2, 3, nil},
		{[]string{"192.0.2.1", "hv1"}, 2, 3, nil},
		{[]string{"hv1", "hv3"}, 0, 0, api.ErrNotFound},
		{[]string{"192.0.2.3"}, 0, 0, api.ErrNotFound},
		{[]string{""}, 0, 0, api.ErrNotFound},
		{nil, 0, 0, api.ErrInvalid},
	} {
		hosts, theirs, err := locksOf(held, c.clients)
		if len(hosts) != c.hosts || len(theirs) != c.gone || !errors.Is(err, c.err) {
			t.Errorf("%q: %v %v %v", c.clients, hosts, theirs, err)
		}
	}
	if all := showLocks(held); all[0].Name != "guest" || all[1].File != "/a" || all[3].Client != "192.0.2.2" {
		t.Errorf("%+v", all)
	}
}

func TestRulesFor(t *testing.T) {
	all, err := rulesFor([]string{"192.0.2.0/24", "192.0.2.1", "192.0.2.*"}, api.ShareRule{ReadOnly: true})
	if err != nil || len(all) != 2 || all[0].Clients.String() != "192.0.2.1/32" ||
		all[1].Clients.String() != "192.0.2.0/24" || !all[1].ReadOnly {
		t.Error(all, err)
	}
	for _, bad := range [][]string{nil, {""}, {"192.0.2.1", "hv1"}, {"192.0.2.1", "192.0.2.300"}, {"192.0.2.5/24"}} {
		if all, err := rulesFor(bad, api.ShareRule{}); !errors.Is(err, api.ErrInvalid) || all != nil {
			t.Errorf("%q: %v %v", bad, all, err)
		}
	}
}

// TestFieldOfClients: an error names the field that the call has used, which is client or clients.
func TestFieldOfClients(t *testing.T) {
	b, ctx := &Backend{}, t.Context() // the rules are checked before anything else
	_, one := b.addRules(ctx, "", "s", api.NewShareRule{Client: "hv1"})
	_, several := b.addRules(ctx, "", "s", api.NewShareRule{Clients: []string{"hv1"}})
	_, squash := b.addRules(ctx, "", "s", api.NewShareRule{Client: "192.0.2.1", Squash: "some"})
	for err, want := range map[error]string{one: "client", several: "clients", squash: "squash",
		b.UnexportShare(ctx, "", "s", "hv1"): "client"} {
		if _, field := fault.Facts(err); field != want {
			t.Errorf("%v is about %q, want %q", err, field, want)
		}
	}
}
