package standby

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestRefusedPromotionNamesTheNodeThatLacksMost(t *testing.T) {
	st, volume := catalog.Empty(), volumeEstimate{byPool: map[catalog.Place]poolCost{}}

	var pools []Pool
	for i, free := range []int64{2 << 30, 1 << 30, 50 << 30} {
		place := catalog.Place{Node: ids.Node{byte(i + 1)}, Pool: ids.Pool{byte(i + 1)}}
		st.Nodes[place.Node] = catalog.Node{ID: place.Node, Name: "node" + string(rune('1'+i))}
		pools = append(pools, Pool{Place: place, Size: 100 << 30, Free: free})
		volume.byPool[place] = poolCost{growth: 10 << 30}
	}

	enlarge := func(full catalog.Place, _ int64) string { return "enlarge the pool of " + st.NodeName(full.Node) }

	_, err := sumEstimates(st, []volumeEstimate{volume}, pools, enlarge)
	if err == nil || !strings.Contains(err.Error(), "a pool of node2") ||
		!strings.Contains(err.Error(), "enlarge the pool of node2") {
		t.Errorf("got %v, want a refusal that names node2", err)
	}
}
