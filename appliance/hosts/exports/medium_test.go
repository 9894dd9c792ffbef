package exports

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOnlyVolumesOnSSDsAndTheirSnapshotsDoNotRotate(t *testing.T) {
	id := ids.NewVolume()
	ssd, hdd := catalog.Place{Pool: ids.Pool(ids.New())}, catalog.Place{Pool: ids.Pool(ids.New())}
	unknown := catalog.Place{Pool: ids.Pool(ids.New())}

	for name, c := range map[string]struct {
		class    string
		replicas []catalog.Place
		want     bool
	}{
		"of the class ssd, while it moves": {catalog.SSD, []catalog.Place{hdd}, true},
		"of the class hdd, while it moves": {catalog.HDD, []catalog.Place{ssd}, false},
		"without a class, on SSDs":         {"", []catalog.Place{ssd, ssd}, true},
		"with a replica on a hard disk":    {"", []catalog.Place{ssd, hdd}, false},
		"on an unknown medium":             {"", []catalog.Place{unknown}, false},
		"without replicas":                 {"", nil, false},
	} {
		s := &catalog.State{
			Classes:   map[ids.Pool]catalog.PoolClass{ssd.Pool: {Class: catalog.SSD}, hdd.Pool: {Class: catalog.HDD}},
			Volumes:   map[ids.Volume]catalog.Volume{id: {ID: id, Name: "v", Class: c.class, Replicas: c.replicas}},
			Exports:   map[ids.Volume]catalog.Export{id: {Volume: id}},
			Snapshots: map[ids.Volume][]catalog.Snapshot{id: {{Volume: id, Export: &catalog.SnapshotExport{}}}},
		}

		volume, snapshot := VolumeTargets(s)[0].SolidState, Snapshots(s)[0].SolidState
		if volume != c.want || snapshot != c.want {
			t.Errorf("%s: expected %v, got %v for the volume and %v for its snapshot", name, c.want, volume, snapshot)
		}
	}
}
