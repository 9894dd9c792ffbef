package appliance

import (
	"testing"

	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestLargePoolMaps: only pools on block devices make the garbage collector run more often, and their sizes add up.
func TestLargePoolMaps(t *testing.T) {
	device, directory := replica.PoolInfo{Size: 2 << 40, IsDevice: true}, replica.PoolInfo{Size: 16 << 40}
	if hasLargePoolMaps([]replica.PoolInfo{device, directory}) {
		t.Error("a directory counts like a device")
	}
	if !hasLargePoolMaps([]replica.PoolInfo{device, device}) {
		t.Error("two devices of 2 TiB do not count as large")
	}
}
