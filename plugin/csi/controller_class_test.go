package csi

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
)

// TestClass: volumes, shares and clones get the class of their StorageClass, and the capacity is that of the class.
func TestClass(t *testing.T) {
	f := newFakeCluster()
	c, ssd := NewController(f), map[string]string{"class": "ssd"}
	create := func(r *csi.CreateVolumeRequest, parameters map[string]string) error {
		r.Parameters = parameters
		_, err := c.CreateVolume(t.Context(), r)
		return err
	}
	must[*csi.CreateVolumeResponse](t)(c.CreateVolume(t.Context(), request("plain", 1<<20, one)))
	s := must[*csi.CreateSnapshotResponse](t)(c.CreateSnapshot(t.Context(),
		&csi.CreateSnapshotRequest{Name: "first", SourceVolumeId: "k8s-plain"}))
	for _, r := range []*csi.CreateVolumeRequest{request("lun", 1<<20, one), request("share", 1<<20, many),
		cloneOf(s.Snapshot.SnapshotId, "clone", 1<<20)} {
		if err := create(r, ssd); err != nil || f.volumes["k8s-"+r.Name].Class != "ssd" {
			t.Errorf("%s: %+v, %v", r.Name, f.volumes["k8s-"+r.Name], err)
		}
	}
	if space, err := c.GetCapacity(t.Context(), &csi.GetCapacityRequest{Parameters: ssd}); err != nil ||
		space.AvailableCapacity != 1<<30 {
		t.Error(space, err)
	}
	refused(t, create(request("new", 1<<20, one), map[string]string{"class": ""}), codes.InvalidArgument, "class")
}
