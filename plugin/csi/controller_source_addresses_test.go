package csi

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// at returns the id that a node has at another address.
func at(n NodeID, address string) NodeID {
	n.Address = address
	return n
}

// reconcile does what Kubernetes does every minute: it publishes the volume again unless the node's id is listed.
func reconcile(t *testing.T, f API, n NodeID) (published bool) {
	t.Helper()
	l := must[*csi.ListVolumesResponse](t)(NewController(f).ListVolumes(t.Context(), &csi.ListVolumesRequest{}))
	if slices.Contains(l.Entries[0].Status.PublishedNodeIds, n.String()) {
		return false
	}
	must[string](t)(give(t.Context(), f, n))
	return true
}

// allows checks from which addresses hosts may log in to the volume. None stands for all.
func (f *fakeCluster) allows(t *testing.T, want ...string) {
	t.Helper()
	if got := f.volumes[wanted].LUN.Addresses; !slices.Equal(got, want) {
		t.Errorf("the export allows %q instead of %q", got, want)
	}
}

// TestNewAddress: an export follows its node's address, and keeps its ticket, also if the controller dies meanwhile.
func TestNewAddress(t *testing.T) {
	f := withVolume(t)
	ticket := must[string](t)(give(t.Context(), f, first))
	f.allows(t, first.Address)
	f.loggedIn = first.Address // the target has not noticed yet that this session is dead
	moved := at(first, "192.0.2.77")
	if _, err := give(dying(t, f), f, moved); err == nil {
		t.Fatal("the controller has not died")
	}
	if !reconcile(t, f, moved) || reconcile(t, f, moved) {
		t.Error("Kubernetes does not publish the volume exactly once more")
	}
	f.allows(t, moved.Address)
	if now := f.volumes[wanted].LUN.CHAPUser; now != ticket {
		t.Errorf("the session of the node has the ticket %s, and the export has %s", ticket, now)
	}
	f.volumes[wanted].LUN.Addresses = []string{"192.0.2.0/24"} // an admin has allowed more
	reconcile(t, f, first)
	f.allows(t, "192.0.2.0/24")
}

// TestOlderExports: an export that could not be limited when it was made is limited later, but never so that a pod
// loses its volume.
func TestOlderExports(t *testing.T) {
	f := withVolume(t)
	must[string](t)(give(t.Context(), f, first))
	f.volumes[wanted].LUN.Addresses = nil
	f.loggedIn = "198.51.100.1" // the node is behind a router
	reconcile(t, f, first)
	f.allows(t)
	f.loggedIn = "" // a failover has ended its session
	reconcile(t, f, first)
	f.allows(t)
	f.loggedIn = first.Address
	if !reconcile(t, f, first) || reconcile(t, f, first) {
		t.Error("Kubernetes does not publish the volume exactly once more")
	}
	f.allows(t, first.Address)

	f, silent := withVolume(t), at(first, "")
	must[string](t)(give(t.Context(), f, silent))
	if f.allows(t); reconcile(t, f, silent) {
		t.Error("the volume of a node without an address is published again and again")
	}
}

// delayed is a cluster in which something else happens before the first change of an export arrives.
type delayed struct {
	*fakeCluster
	before func()
}

func (d *delayed) Export(ctx context.Context, l api.NewLUN) (api.LUN, error) {
	if do := d.before; do != nil {
		d.before = nil
		do()
	}
	return d.fakeCluster.Export(ctx, l)
}

// TestLateAddress: a change of the address does not take the volume from the node that has got it meanwhile.
func TestLateAddress(t *testing.T) {
	f := withVolume(t)
	must[string](t)(give(t.Context(), f, first))
	_, err := give(t.Context(), &delayed{f, func() {
		if err := take(t.Context(), f, first); err != nil {
			t.Fatal(err)
		}
		must[string](t)(give(t.Context(), f, second))
	}}, at(first, "192.0.2.77"))
	if v := *f.volumes[wanted]; err == nil || !isPublishedTo(v, second) || v.Labels[nodeLabel] != second.String() {
		t.Errorf("%s has the volume, with the labels %v: %v", describeHolder(v), v.Labels, err)
	}
	f.allows(t, second.Address)
}

// TestShareAddresses: a share has rules for the present addresses of its nodes, and for no others.
func TestShareAddresses(t *testing.T) {
	f := newFakeCluster()
	c := NewController(f)
	must[*csi.CreateVolumeResponse](t)(c.CreateVolume(t.Context(), request("pvc-1", 1<<20, many)))
	open := func(ctx context.Context, f API, n NodeID) error {
		_, err := c.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{VolumeId: wanted,
			NodeId: n.String(), VolumeCapability: many})
		return err
	}
	for _, step := range []struct {
		what string
		do   func(context.Context, API, NodeID) error
		node NodeID
		want string // the last bytes of the addresses that have rules afterwards
	}{
		{"a node gets it", open, first, "1"},
		{"another one gets it", open, second, "12"},
		{"the first one moves", open, at(first, "192.0.2.3"), "23"},
		{"it gets the address that the second one had", open, at(first, "192.0.2.2"), "2"},
		{"the second one reports its new address", open, at(second, "192.0.2.4"), "24"},
		{"a third one is behind the same router", open, at(twin, "192.0.2.4"), "24"},
		{"the third one leaves", take, at(twin, "192.0.2.4"), "24"},
		{"the second one leaves right after it has moved", take, at(second, "192.0.2.5"), "2"},
		{"a node without an address leaves", take, at(twin, ""), "2"},
		{"the first one leaves", take, at(first, "192.0.2.2"), ""},
	} {
		for range 2 {
			if err := step.do(t.Context(), f, step.node); err != nil {
				t.Fatalf("%s: %v", step.what, err)
			}
			var got []byte
			for _, r := range f.rules[wanted] {
				got = append(got, r.Client[len("192.0.2.")])
			}
			if slices.Sort(got); string(got) != step.want {
				t.Fatalf("%s: the rules are %v", step.what, f.rules[wanted])
			}
		}
	}
	if label, left := f.volumes[wanted].Labels[clientsLabel]; left {
		t.Errorf("the label %q is left", label)
	}

	// More nodes than the label has space for get the share, and lose it.
	const nodes = 100
	for _, do := range []func(context.Context, API, NodeID) error{open, take} {
		for i := range nodes {
			if err := do(t.Context(), f, NodeID{fmt.Sprint("node", i), "", fmt.Sprint("192.0.2.", i+1)}); err != nil {
				t.Fatal(err)
			}
		}
		label, rules := f.volumes[wanted].Labels[clientsLabel], len(f.rules[wanted])
		if len(label) > maxClients || label != "" && rules != nodes || label == "" && rules != 0 {
			t.Errorf("there are %d rules, and the label %q", rules, label)
		}
	}
}

// FuzzClients: an admin can write anything into a label, and no text makes the driver remove all rules of a share.
func FuzzClients(f *testing.F) {
	f.Add(clientKey(first.Name) + "= x=192.0.2.1 = y")
	f.Fuzz(func(t *testing.T, text string) {
		after, unused := parseClients(text).with(first)
		if slices.Contains(unused, "") || slices.Contains(unused, first.Address) {
			t.Errorf("the rules of %q would be removed", unused)
		}
		if again := parseClients(after.String()); again.String() != after.String() {
			t.Errorf("%q is read as %q", after, again)
		}
	})
}
