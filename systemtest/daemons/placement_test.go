package daemons

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestThinVolumesDoNotCrowdOntoSmallSSD(t *testing.T) {
	t.Parallel()

	c := testsite.New(t, testsite.Options{Nodes: 1, Change: func(_ int, cfg *config.Config) { cfg.Pools = nil }})
	dir := t.TempDir()

	for class, size := range map[string]int64{"ssd": 256 * oneMiB, "hdd": 2048 * oneMiB} {
		disk := filepath.Join(dir, class)
		c.Must(os.WriteFile(disk, nil, 0o600))
		c.Must(os.Truncate(disk, size))
		c.Retry("the pool to be added", func(ctx context.Context) error {
			_, err := c.Client().AddPool(ctx, api.NewPool{Path: disk, Class: class})
			return err
		})
	}

	// The leader may not have fenced the new pools yet.
	for _, class := range []string{"ssd", "hdd"} {
		c.Insist("volume create first-" + class + " --size 4M --replicas 1 --class " + class)
	}

	var got []string
	for i := range 4 {
		v := c.CreateVolume(api.NewVolume{Name: fmt.Sprint("vm", i), Size: 100 * oneMiB, Replicas: 1})
		got = append(got, filepath.Base(v.Replicas[0].Pool))
	}

	if want := []string{"ssd", "ssd", "hdd", "hdd"}; !slices.Equal(got, want) {
		t.Errorf("expected the pools %v, got %v", want, got)
	}
}
