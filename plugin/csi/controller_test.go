package csi

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// mode is a capability: how a volume with files is to be used.
func mode(m csi.VolumeCapability_AccessMode_Mode) *csi.VolumeCapability {
	return &csi.VolumeCapability{AccessMode: &csi.VolumeCapability_AccessMode{Mode: m},
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}}}
}

var (
	one  = mode(csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER)
	many = mode(csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER)
)

func request(name string, size int64, c *csi.VolumeCapability) *csi.CreateVolumeRequest {
	return &csi.CreateVolumeRequest{Name: name, VolumeCapabilities: []*csi.VolumeCapability{c},
		CapacityRange: &csi.CapacityRange{RequiredBytes: size}}
}

// cloneOf makes a request for a volume that begins as a snapshot.
func cloneOf(snapshot, name string, size int64) *csi.CreateVolumeRequest {
	r := request(name, size, one)
	r.VolumeContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
		Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: snapshot}}}
	return r
}

// must returns the answer to a call that has to succeed.
func must[T any](t *testing.T) func(T, error) T {
	return func(out T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
}

// refused checks that a call has failed with a code, and that the text contains part.
func refused(t *testing.T, err error, code codes.Code, part string) {
	t.Helper()
	if err == nil {
		t.Errorf("nothing was refused, instead of %s with %q", code, part)
		return
	}
	if err = asStatus(err); status.Code(err) != code || !strings.Contains(err.Error(), part) {
		t.Errorf("%v, instead of %s with %q", err, code, part)
	}
}

// TestInterrupted: whatever answer of the cluster is lost, and whenever the driver dies, a call that is repeated makes
// exactly one volume, with all that was asked for.
func TestInterrupted(t *testing.T) {
	const size = 8 << 20
	for _, dies := range []bool{false, true} { // with the lost answer, the driver dies, too
		for lost := 1; lost <= 3; lost++ {
			t.Run(fmt.Sprintf("answer %d, dies %t", lost, dies), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFakeCluster()
					c := NewController(f)
					of := must[*csi.CreateVolumeResponse](t)(c.CreateVolume(t.Context(), request("pvc-1", size, one)))
					s := must[*csi.CreateSnapshotResponse](t)(c.CreateSnapshot(t.Context(),
						&csi.CreateSnapshotRequest{Name: "first", SourceVolumeId: of.Volume.VolumeId}))
					if s.Snapshot.SnapshotId != "k8s-pvc-1@first" || !s.Snapshot.ReadyToUse {
						t.Fatal(s)
					}
					ctx, die := context.WithCancel(t.Context())
					before := f.changes
					f.lose = func(change int) bool {
						if change == before+lost && dies {
							die()
						}
						return change == before+lost
					}
					r := cloneOf(s.Snapshot.SnapshotId, "pvc-2", 2*size)
					v, err := c.CreateVolume(ctx, r)
					if (err != nil) != dies {
						t.Fatal(err)
					}
					if dies {
						v = must[*csi.CreateVolumeResponse](t)(NewController(f).CreateVolume(t.Context(), r))
					}
					got := f.volumes["k8s-pvc-2"]
					if len(f.volumes) != 2 || v.Volume.VolumeId != "k8s-pvc-2" || v.Volume.CapacityBytes != 2*size ||
						got.Size != 2*size || got.Labels[nameLabel] != "pvc-2" || got.Source.Snapshot != "first" {
						t.Errorf("%v, stored as %+v", v, got)
					}
				})
			})
		}
	}
}

// TestNoLeader: a call waits for the next leader, and in the end tells what has been wrong.
func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		for _, recovers := range []bool{true, false} {
			ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout)
			defer cancel()
			asked = 0
			_, err := callWithRetry(ctx, func(context.Context) (int, error) {
				if asked++; asked > 5 && recovers {
					return asked, nil
				}
				return 0, api.Errorf(api.ErrNoLeader, "", "no node leads")
			})
			if recovers && err != nil {
				t.Error(err)
			} else if !recovers {
				refused(t, err, codes.Unavailable, "no node leads")
			}
		}
	})
}

// TestOneWriter: only one node at a time may use a LUN, and others are told which one that is.
func TestOneWriter(t *testing.T) {
	f := newFakeCluster()
	c := NewController(f)
	must[*csi.CreateVolumeResponse](t)(c.CreateVolume(t.Context(), request("pvc-1", 1<<20, one)))
	a, b := NodeID{"a", "iqn.2000-01.org.example:a", "192.0.2.1"}, NodeID{"b", "iqn.2000-01.org.example:b",
		"192.0.2.2"}
	copied := NodeID{"copy-of-a", a.Initiator, "192.0.2.3"}
	publish := func(n NodeID) error {
		r, err := c.ControllerPublishVolume(t.Context(), &csi.ControllerPublishVolumeRequest{VolumeId: "k8s-pvc-1",
			NodeId: n.String(), VolumeCapability: one})
		if err == nil && (r.PublishContext[serialKey] != f.volumes["k8s-pvc-1"].ID || len(r.PublishContext) != 5 ||
			r.PublishContext[ticketKey] != f.volumes["k8s-pvc-1"].LUN.CHAPUser) {
			t.Errorf("the node is told %v", r.PublishContext)
		}
		return err
	}
	unpublish := func(n NodeID) {
		t.Helper()
		must[*csi.ControllerUnpublishVolumeResponse](t)(c.ControllerUnpublishVolume(t.Context(),
			&csi.ControllerUnpublishVolumeRequest{VolumeId: "k8s-pvc-1", NodeId: n.String()}))
	}
	for range 2 {
		if err := publish(a); err != nil {
			t.Fatal(err)
		}
	}
	refused(t, publish(b), codes.FailedPrecondition, "node a")
	refused(t, publish(copied), codes.FailedPrecondition, "node copy-of-a has the same iSCSI name")
	_, err := c.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{VolumeId: "k8s-pvc-1"})
	refused(t, err, codes.FailedPrecondition, "node a")
	unpublish(b)
	unpublish(copied)
	refused(t, publish(b), codes.FailedPrecondition, "node a")
	unpublish(a)
	unpublish(a)
	if err := publish(b); err != nil {
		t.Error(err)
	}
	if l := f.volumes["k8s-pvc-1"].LUN.Initiators; len(l) != 1 || l[0] != b.Initiator {
		t.Errorf("%q may use the volume", l)
	}
	// The node gets another iSCSI name while it has the volume. It keeps it until it is told to leave it.
	renamed := NodeID{b.Name, "iqn.2000-01.org.example:new", b.Address}
	refused(t, publish(renamed), codes.FailedPrecondition, "by its former iSCSI name")
	unpublish(renamed)
	for _, n := range []NodeID{renamed, a} {
		if err := publish(n); err != nil {
			t.Errorf("after another iSCSI name, node %s: %v", n.Name, err)
		}
		unpublish(n)
	}
}

// TestShare: a volume for several nodes is a share, which each of them may mount.
func TestShare(t *testing.T) {
	f := newFakeCluster()
	c := NewController(f)
	v := must[*csi.CreateVolumeResponse](t)(c.CreateVolume(t.Context(), request("pvc-1", 1<<20, many))).Volume
	before := f.changes
	for _, address := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.1"} {
		r := must[*csi.ControllerPublishVolumeResponse](t)(c.ControllerPublishVolume(t.Context(),
			&csi.ControllerPublishVolumeRequest{VolumeId: v.VolumeId, NodeId: NodeID{address, "", address}.String(),
				VolumeCapability: many}))
		if r.PublishContext[exportKey] != "192.0.2.10:/k8s-pvc-1" || r.PublishContext[optionsKey] != "vers=3" {
			t.Errorf("the node is told %v", r.PublishContext)
		}
	}
	if n := f.changes - before; n != 4 { // a rule and a label for each
		t.Errorf("two nodes got the share with %d changes", n)
	}
	_, err := c.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{VolumeId: v.VolumeId})
	refused(t, err, codes.FailedPrecondition, "clients may be using it")
	must[*csi.ControllerUnpublishVolumeResponse](t)(c.ControllerUnpublishVolume(t.Context(),
		&csi.ControllerUnpublishVolumeRequest{VolumeId: v.VolumeId,
			NodeId: NodeID{"192.0.2.1", "", "192.0.2.1"}.String()}))
	if left := f.rules[v.VolumeId]; len(left) != 1 || left[0].Client != "192.0.2.2/32" {
		t.Errorf("the share is still open to %v", left)
	}
	_, err = c.CreateSnapshot(t.Context(), &csi.CreateSnapshotRequest{Name: "s", SourceVolumeId: v.VolumeId})
	refused(t, err, codes.InvalidArgument, "for several nodes")
}

// TestRefusals has requests that cannot be fulfilled, with the codes that the specification demands.
func TestRefusals(t *testing.T) {
	f := newFakeCluster()
	c := NewController(f)
	v := must[*csi.CreateVolumeResponse](t)(c.CreateVolume(t.Context(), request("old", 8<<20, one))).Volume
	s := must[*csi.CreateSnapshotResponse](t)(c.CreateSnapshot(t.Context(),
		&csi.CreateSnapshotRequest{Name: "s", SourceVolumeId: v.VolumeId})).Snapshot
	with := func(r *csi.CreateVolumeRequest, change func(*csi.CreateVolumeRequest)) *csi.CreateVolumeRequest {
		change(r)
		return r
	}
	raw := mode(csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER)
	raw.AccessType = &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}}
	btrfs := mode(csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER)
	btrfs.GetMount().FsType = "btrfs"
	for _, x := range []struct {
		r    *csi.CreateVolumeRequest
		code codes.Code
		part string
	}{
		{request("old", 16<<20, one), codes.AlreadyExists, "another size"},
		{request("old", 8<<20, many), codes.AlreadyExists, "number of nodes"},
		{cloneOf(s.SnapshotId, "old", 8<<20), codes.AlreadyExists, "content"},
		{cloneOf(s.SnapshotId, "new", 4<<20), codes.OutOfRange, "cannot be smaller"},
		{cloneOf("k8s-old@gone", "new", 8<<20), codes.NotFound, "no snapshot gone"},
		{request("new", 65<<40, one), codes.OutOfRange, "too many"},
		{with(request("new", 1<<20, one), func(r *csi.CreateVolumeRequest) { r.CapacityRange.LimitBytes = 1<<20 - 1 }),
			codes.OutOfRange, "multiple"},
		{with(request("new", 1<<20, one), func(r *csi.CreateVolumeRequest) {
			r.Parameters = map[string]string{"replica": "3"}
		}), codes.InvalidArgument, `no parameter "replica"`},
		{request("new", 1<<20, raw), codes.InvalidArgument, "one node at a time"},
		{request("new", 1<<20, btrfs), codes.InvalidArgument, "btrfs"},
	} {
		_, err := c.CreateVolume(t.Context(), x.r)
		refused(t, err, x.code, x.part)
	}
	if len(f.volumes) != 1 {
		t.Errorf("there are %d volumes", len(f.volumes))
	}
	// The orchestrator knows a snapshot of the volume, which would go with it.
	_, err := c.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{VolumeId: v.VolumeId})
	refused(t, err, codes.FailedPrecondition, "snapshot s")
	must[*csi.DeleteSnapshotResponse](t)(c.DeleteSnapshot(t.Context(),
		&csi.DeleteSnapshotRequest{SnapshotId: s.SnapshotId}))
	for range 2 {
		must[*csi.DeleteVolumeResponse](t)(c.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{VolumeId: v.VolumeId}))
	}
}

// TestFSType: a StorageClass may name the file system in the old way, as many examples do.
func TestFSType(t *testing.T) {
	p, err := readParameters(map[string]string{"fsType": "xfs", "replicas": "3"})
	if err != nil || p.replicas != 3 {
		t.Errorf("%d replicas: %v", p.replicas, err)
	}
}

func TestStoredName(t *testing.T) {
	long := strings.Repeat("n", 60)
	for name, want := range map[string]string{
		"pvc-5c1bd1a5-8a5c-4bd5-a5a5-1a2b3c4d5e6f": "k8s-pvc-5c1bd1a5-8a5c-4bd5-a5a5-1a2b3c4d5e6f",
		"Data":             "k8s-name-cec3a9b89b2e391393d0f68e4bc12a9f",
		"data ü":           "",
		long:               "",
		hashedPrefix + "a": "", // it could be the hash of another name
	} {
		got := storedName("k8s-", name)
		if want != "" && got != want || want == "" && (len(got) != 4+len(hashedPrefix)+32 || !strings.HasPrefix(got,
			"k8s-name-")) {
			t.Errorf("%q is stored as %q, not %q", name, got, want)
		}
	}
}
