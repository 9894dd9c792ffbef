package luns

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestLUNIsUnusedOnlyIfAllNodesKnowThatAndAnotherExplainsTheSession(t *testing.T) {
	type report = []targets.UnusedLUN

	asked, other := ids.Volume{1}, ids.Volume{2}
	st := &catalog.State{Maps: map[ids.Volume][]catalog.Mapping{asked: {{Host: "h"}}, other: {{Host: "h"}}}}

	listed, probed := targets.UnusedLUN{Host: "h", Volume: asked}, targets.UnusedLUN{Host: "h", Volume: asked,
		Use: targets.Probed}
	otherProbed := targets.UnusedLUN{Host: "h", Volume: other, Use: targets.Probed}

	for name, c := range map[string]struct {
		reports  []report
		isUnused bool
	}{
		"the host works with the other":    {[]report{{probed}, {listed, otherProbed}}, true},
		"it has opened only the other":     {[]report{{listed, otherProbed}, {listed, otherProbed}}, true},
		"it has opened both":               {[]report{{probed, otherProbed}, {listed, otherProbed}}, false},
		"a node has seen I/O or restarted": {[]report{{listed}, nil}, false},
	} {
		if got := neverUsed(st, c.reports)[MappedLUN{"h", asked}]; got != c.isUnused {
			t.Errorf("%s: expected unused: %t, got %t", name, c.isUnused, got)
		}
	}
}
