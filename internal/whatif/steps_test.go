package whatif

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOnlyAMoveAwayFromTheServerRecallsItsVolume(t *testing.T) {
	o := newOffice()
	server := placeOn(2)
	o.volume.ServedBy = server.Node
	st, otherPool := o.protection().State, catalog.Place{Node: server.Node, Pool: ids.Pool{9}}

	for name, c := range map[string]struct {
		move Move
		want int
	}{
		"the server's replica":       {Move{Volume: o.volume.ID, From: catalog.Place{Node: server.Node}}, 1},
		"the server's pool":          {Move{From: server}, 1},
		"another pool of the server": {Move{From: otherPool}, 0},
		"within the server":          {Move{From: server, To: otherPool}, 0},
		"another node":               {Move{From: placeOn(1)}, 0},
		"another volume":             {Move{Volume: ids.Volume{9}, From: server}, 0},
	} {
		if got := Recalls(st, []Move{c.move}); len(got) != c.want {
			t.Errorf("%s: expected %d recalls, got %+v", name, c.want, got)
		}
	}
}
