package backup

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestFileMovesNoRepositoryBackUnasked(t *testing.T) {
	type location = api.SetRepository

	stateAt := func(l location) *catalog.State {
		nas := catalog.Repository{Name: "nas", Address: l.Address, Node: l.Node}
		return &catalog.State{Repositories: map[ids.ID]catalog.Repository{{}: nas}}
	}

	oldServer, newServer := location{Address: "sftp://u@old.example/b"}, location{Address: "sftp://u@new.example/b"}
	oldDisk, newDisk := location{Address: "/b", Node: "node1"}, location{Address: "/b", Node: "node2"}
	step := api.WithFileStep(t.Context(), api.FileStep{})

	for name, c := range map[string]struct {
		former, present, wanted location
		isHarm                  bool
	}{
		"the former server":       {oldServer, newServer, oldServer, true},
		"another spelling of it":  {oldServer, newServer, location{Address: "sftp://u@OLD.example//b/"}, true},
		"the former directory":    {oldDisk, newServer, oldDisk, true},
		"a directory's last node": {oldDisk, newDisk, location{Node: "node1"}, true},
		"the present server":      {oldServer, newServer, newServer, false},
		"another setting":         {oldServer, newServer, location{VerifyData: new(5)}, false},
		"a new server":            {oldServer, newServer, location{Address: "sftp://u@third.example/b"}, false},
		"a new directory":         {oldDisk, newDisk, location{Address: "/c", Node: "node1"}, false},
		"an invalid address":      {oldServer, newServer, location{Address: "nas"}, false},
		"the node that once connected": {location{Address: oldServer.Address, Node: "node1"},
			location{Address: oldServer.Address, Node: "node2"}, location{Node: "node1"}, false},
	} {
		st := stateAt(c.present)
		st.Revocations, _ = grants.Compare(stateAt(c.former), st).Revocations()

		got := harmsOfFormerLocation(step, st, "nas", c.wanted)
		if (len(got) > 0) != c.isHarm || (c.isHarm && got[0].Kind != api.WidensAccess) {
			t.Errorf("%s: expected widens-access: %t, got %v", name, c.isHarm, got)
		}

		if got := harmsOfFormerLocation(t.Context(), st, "nas", c.wanted); len(got) > 0 {
			t.Errorf("%s: expected no harm for a command, got %v", name, got)
		}
	}
}
