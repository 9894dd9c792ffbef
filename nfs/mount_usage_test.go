package nfs

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestMountIsRememberedAsLongAsItMayExist(t *testing.T) {
	for name, c := range map[string]struct {
		connectedFor, closedFor time.Duration
		mounts                  int
	}{
		"it is idle, but connected":           {100 * time.Hour, 0, 1},
		"it is about to connect again":        {0, time.Minute, 1},
		"its program has ended":               {0, 3 * time.Minute, 0},
		"the kernel has closed it while idle": {5 * time.Minute, 24 * time.Hour, 1},
		"it has been silent for over a day":   {5 * time.Minute, 26 * time.Hour, 0},
	} {
		var usage mountUsage

		called := time.Unix(1e9, 0)
		usage.record(mountKey{}, 1, called)
		usage.list(map[uint64]bool{1: true}, called.Add(c.connectedFor))

		if got := usage.list(nil, called.Add(c.connectedFor+c.closedFor)); len(got) != c.mounts {
			t.Errorf("%s: expected %d mounts, got %+v", name, c.mounts, got)
		}
	}
}

func TestTableOfMountsIsBounded(t *testing.T) {
	var usage mountUsage

	now := time.Unix(1e9, 0)
	for i := range 2 * maxMountUses {
		usage.record(mountKey{share: ids.Volume{byte(i), byte(i >> 8)}}, 1, now)
	}

	if got := len(usage.list(nil, now)); got != maxMountUses {
		t.Errorf("expected %d mounts, got %d", maxMountUses, got)
	}
}
