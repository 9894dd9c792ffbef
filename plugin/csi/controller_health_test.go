package csi

import (
	"context"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// oneCopyCluster shows each volume with one replica.
type oneCopyCluster struct {
	API
	wanted int
}

func (c oneCopyCluster) Volume(_ context.Context, name string) (api.Volume, error) {
	return api.Volume{Name: name, Served: true, Wanted: c.wanted,
		Replicas: []api.Replica{{State: api.ReplicaInSync}}}, nil
}

func TestHealthOfAVolumeNamesItsMissingReplica(t *testing.T) {
	for wanted, count := range map[int]int{1: 0, 2: 1} {
		answer, err := NewController(oneCopyCluster{newFakeCluster(), wanted}).ControllerGetVolumeHealth(t.Context(),
			&csi.ControllerGetVolumeHealthRequest{VolumeId: "k8s-pvc-1"})
		if err != nil {
			t.Fatal(err)
		}

		got := answer.VolumeHealth.HealthStatuses
		if len(got) != count || (count > 0 && !strings.Contains(got[0].Message, "only one copy")) {
			t.Errorf("%d wanted replicas: expected %d conditions, got %v", wanted, count, got)
		}
	}
}
