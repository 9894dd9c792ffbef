package csi

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func (f *fakeCluster) SetUse(_ context.Context, name, use string) (api.Volume, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v, err := f.find(name)
	if err != nil {
		return api.Volume{}, err
	}
	v.Use = use
	return *v, f.changed()
}

func (f *fakeCluster) HomeAddresses(context.Context) (api.HomeAddresses, error) {
	return api.HomeAddresses{Addresses: []api.HomeAddress{{Portal: "192.0.2.50:3260"},
		{Portal: "192.0.2.51:3260", Node: "pm1", Hardware: []string{"02:00:00:00:00:01"}},
		{Portal: "192.0.2.52:3260", Node: "pm2"}}}, nil
}

// TestHomes: the controller marks a volume as exclusive unless an admin has said otherwise. A node finds the home
// address of its co-located node in what the controller tells it.
func TestHomes(t *testing.T) {
	var homes string
	for before, want := range map[string]string{api.UseShared: api.UseShared, api.UseUnknown: api.UseExclusive} {
		f := withVolume(t)
		f.volumes[wanted].Use = before
		r := must[*csi.ControllerPublishVolumeResponse](t)(NewController(f).ControllerPublishVolume(t.Context(),
			&csi.ControllerPublishVolumeRequest{VolumeId: wanted, NodeId: first.String(), VolumeCapability: one}))
		reported := r.PublishContext[homesKey]
		if got := f.volumes[wanted].Use; got != want || reported == "" {
			t.Errorf("a volume with the use %q has %q now, and the home addresses %q", before, got, reported)
		}
		homes = max(homes, reported)
	}
	const card = "/sys/class/net/eth0/address"
	for _, x := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"worker", map[string]string{card: "02:00:00:00:00:09\n"}, ""},
		{"worker", map[string]string{card: "02:00:00:00:00:01\n"}, "192.0.2.51:3260"},
		{"pm2", nil, "192.0.2.52:3260"},
		{"pm1", map[string]string{colocatedFile: "pm2\n"}, "192.0.2.52:3260"},
		{"pm1", map[string]string{colocatedFile: "none\n"}, ""},
	} {
		n, h := newHost(t, &disk{})
		n.id.Name = x.name
		for file, text := range x.files {
			if err := os.MkdirAll(filepath.Dir(h.Path(file)), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(h.Path(file), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := n.colocatedPortal(homes); got != x.want {
			t.Errorf("node %s with %v uses %q, want %q", x.name, x.files, got, x.want)
		}
	}
}
