package admin

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestNextCopyHasRoom: people are not told to add a node or a pool if a node has room for a missing copy.
func TestNextCopyHasRoom(t *testing.T) {
	v := api.Volume{Name: "v", Size: 10, Wanted: 2, Replicas: []api.Replica{{Node: "a", State: "in sync"}}}
	for free, want := range map[int64]string{9: "as soon as another node has room", 10: "b has room"} {
		s := api.Status{Volumes: []api.Volume{v},
			Nodes: []api.Node{{Name: "b", State: "alive", Pools: []api.Pool{{State: "ok", Free: free}}}}}
		if got := lacksCopy(s, v); !strings.Contains(got, want) {
			t.Errorf("%d bytes are free: %s", free, got)
		}
	}
}
