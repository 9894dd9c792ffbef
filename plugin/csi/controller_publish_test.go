package csi

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/plugin/csi/csitest"
)

// The volume and the nodes of these tests. twin is a copy of first, with the same iSCSI name.
const wanted = "k8s-pvc-1"

var (
	first  = NodeID{"first", "iqn.2000-01.org.example:first", "192.0.2.1"}
	second = NodeID{"second", "iqn.2000-01.org.example:second", "192.0.2.2"}
	twin   = NodeID{"twin", first.Initiator, "192.0.2.3"}
)

// withVolume returns a cluster that has the wanted volume.
func withVolume(t *testing.T) *fakeCluster {
	t.Helper()
	f := newFakeCluster()
	must[*csi.CreateVolumeResponse](t)(NewController(f).CreateVolume(t.Context(), request("pvc-1", 1<<20, one)))
	return f
}

// give lets a new controller publish the volume, and returns the ticket.
func give(ctx context.Context, f API, n NodeID) (ticket string, err error) {
	r, err := NewController(f).ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{VolumeId: wanted,
		NodeId: n.String(), VolumeCapability: one})
	return r.GetPublishContext()[ticketKey], err
}

// take lets a new controller unpublish the volume.
func take(ctx context.Context, f API, n NodeID) error {
	_, err := NewController(f).ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{VolumeId: wanted,
		NodeId: n.String()})
	return err
}

// dying returns a context that ends with the next change, whose answer is lost.
func dying(t *testing.T, f *fakeCluster) context.Context {
	ctx, die := context.WithCancel(t.Context())
	f.lose = func(int) bool {
		f.lose = nil
		die()
		return true
	}
	return ctx
}

// TestTickets: a repeated call gives the same ticket, and no two exports have the same one.
func TestTickets(t *testing.T) {
	f := withVolume(t)
	var all []string
	for _, n := range []NodeID{first, first, twin} {
		ticket := must[string](t)(give(t.Context(), f, n))
		if again := must[string](t)(give(t.Context(), f, n)); again != ticket || slices.Contains(all, ticket) {
			t.Errorf("node %s gets %q and %q, after %q", n.Name, ticket, again, all)
		}
		all = append(all, ticket)
		if err := take(t.Context(), f, n); err != nil {
			t.Fatal(err)
		}
	}
}

// TestInterruptedPublish: the export itself says whose it is, also if the controller dies before it writes the label.
func TestInterruptedPublish(t *testing.T) {
	f := withVolume(t)
	must[string](t)(give(t.Context(), f, twin))
	if take(dying(t, f), f, twin) == nil {
		t.Fatal("the controller has not died")
	}
	if _, err := give(dying(t, f), f, first); err == nil {
		t.Fatal("the controller has not died")
	}
	l := must[*csi.ListVolumesResponse](t)(NewController(f).ListVolumes(t.Context(), &csi.ListVolumesRequest{}))
	if nodes := l.Entries[0].Status.PublishedNodeIds; len(nodes) > 0 {
		t.Errorf("the list says that %q have the volume", nodes)
	}
	_, err := give(t.Context(), f, twin)
	refused(t, err, codes.FailedPrecondition, "published to node first")
	must[string](t)(give(t.Context(), f, first))
	_ = take(dying(t, f), f, first)
	if err := take(t.Context(), f, first); err != nil || f.volumes[wanted].Labels[nodeLabel] != "" {
		t.Errorf("the volume is left with the labels %v: %v", f.volumes[wanted].Labels, err)
	}
}

// meddled is a cluster in which something else happens around the first call that ends an export.
type meddled struct {
	*fakeCluster
	instead func() error
}

func (m *meddled) Unexport(ctx context.Context, volume string) error {
	if do := m.instead; do != nil {
		m.instead = nil
		return do()
	}
	return m.fakeCluster.Unexport(ctx, volume)
}

// TestLateUnpublish: a controller that repeats a call does not take the volume from the node that has got it meanwhile.
func TestLateUnpublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withVolume(t)
		must[string](t)(give(t.Context(), f, first))
		err := take(t.Context(), &meddled{f, func() error {
			if err := take(t.Context(), f, first); err != nil {
				t.Fatal(err)
			}
			must[string](t)(give(t.Context(), f, second))
			return errLost
		}}, first)
		if v := *f.volumes[wanted]; err != nil || !isPublishedTo(v, second) || v.Labels[nodeLabel] != second.String() {
			t.Errorf("%s has the volume, with the labels %v: %v", describeHolder(v), v.Labels, err)
		}
	})
}

// TestServedMeanwhile: a call is repeated if the new leader serves the volume right after it has refused the call.
func TestServedMeanwhile(t *testing.T) {
	f := withVolume(t)
	must[string](t)(give(t.Context(), f, first))
	err := take(t.Context(), &meddled{f, func() error { return api.Errorf(api.ErrConflict, "", "not served") }}, first)
	if err != nil || f.volumes[wanted].LUN != nil {
		t.Errorf("%s has the volume: %v", describeHolder(*f.volumes[wanted]), err)
	}
}

// TestByHand: the driver does not use or end what an admin has given to a host, and says what that is.
func TestByHand(t *testing.T) {
	f := withVolume(t)
	v := f.volumes[wanted]
	v.Maps = []api.Map{{Host: "backup"}}
	_, err := give(t.Context(), f, first)
	refused(t, err, codes.FailedPrecondition, "a LUN of host backup")
	v.Maps, v.LUN = nil, &api.LUN{Initiators: []string{first.Initiator}, Portals: []string{"192.0.2.10:3260"}}
	_, err = give(t.Context(), f, first)
	refused(t, err, codes.FailedPrecondition, first.Initiator+" by hand")
	if err := take(t.Context(), f, first); err != nil || v.LUN == nil {
		t.Errorf("the export is %v: %v", v.LUN, err)
	}
	v.Labels[nodeLabel] = first.String() // then the driver has made this export, without a ticket
	must[string](t)(give(t.Context(), f, first))
	if err := take(t.Context(), f, first); err != nil || v.LUN != nil {
		t.Errorf("the export is %v: %v", v.LUN, err)
	}
	// A node loses the volume also if an admin has let another host in beside it.
	must[string](t)(give(t.Context(), f, first))
	v.LUN.Initiators = append(v.LUN.Initiators, second.Initiator)
	if err := take(t.Context(), f, first); err != nil || v.LUN != nil {
		t.Errorf("the export is %v: %v", v.LUN, err)
	}
}

// TestStaleSession: a node that gets a volume again gives no pod what it has left from the last time, and logs in
// again.
func TestStaleSession(t *testing.T) {
	d := &disk{strings.Repeat("1", 32), 8 << 20}
	n, h := newHost(t, d)
	var shown []string
	h.Login = func(_, _, user, password string) (csitest.Disk, error) {
		shown = append(shown, user, password)
		return d, nil
	}
	at, staging := published(d), t.TempDir()
	stage := func() {
		t.Helper()
		must[*csi.NodeStageVolumeResponse](t)(n.NodeStageVolume(t.Context(), &csi.NodeStageVolumeRequest{
			VolumeId: wanted, StagingTargetPath: staging, VolumeCapability: one, PublishContext: at}))
	}
	stage()
	at[ticketKey] = "a/second"
	_, err := n.NodePublishVolume(t.Context(), &csi.NodePublishVolumeRequest{VolumeId: wanted, PublishContext: at,
		StagingTargetPath: staging, TargetPath: filepath.Join(t.TempDir(), "pod"), VolumeCapability: one})
	refused(t, err, codes.FailedPrecondition, "from before the volume was taken from it")
	if err := n.unmount(t.Context(), staging); err != nil {
		t.Fatal(err)
	}
	stage()
	stage()
	if want := []string{"a/first", "a/first", "a/second", "a/second"}; !slices.Equal(shown, want) {
		t.Errorf("the node has logged in with %q instead of %q", shown, want)
	}
}
