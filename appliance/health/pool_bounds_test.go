package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

func TestFullPoolNamesTheBoundThatItHasReached(t *testing.T) {
	const gib = 1 << 30

	thinPool := []warning.Layer{{Kind: api.LayerThinPool, Name: "pve/data", State: api.LayerOK, Size: 160 * gib,
		Free: 80 * gib, Limits: true}}

	for name, c := range map[string]struct {
		bounds poolspace.BoundsReport
		layers []warning.Layer
		want   string
	}{
		"a size":        {poolspace.BoundsReport{Size: 50 * gib, Reserve: gib, Growable: gib}, nil, "size of 50"},
		"a large size":  {poolspace.BoundsReport{Size: 50 * gib, Reserve: 16 * gib}, nil, "reserve of 16"},
		"a thin volume": {poolspace.BoundsReport{Reserve: 16 * gib, OnThinVolume: true}, thinPool, "reserve of 16"},
		"a layer":       {poolspace.BoundsReport{Reserve: 16 * gib}, thinPool, ""},
		"no bounds":     {},
	} {
		s := realSite()
		pool := s.pool(1)
		pool.Free, pool.Bounds, pool.Layers = 0, c.bounds, c.layers
		s.volume("datastore", InSync, InSync)

		problem := s.judged(t, name).Problems[0]
		refusal := s.facts().Space().Advice(pool.space(), capacity.Need{Lacks: gib})
		isBoundsButton := func(b api.Button) bool { return b.Action == "pool-bounds" }

		for _, text := range []string{problem.Cause.Text, refusal} {
			if strings.Contains(text, "stops at its "+c.want) != (c.want != "") {
				t.Errorf("%s: expected the bound %q, got %q", name, c.want, text)
			}
		}
		if buttons := problem.Buttons(true); slices.ContainsFunc(buttons, isBoundsButton) != (c.want != "") {
			t.Errorf("%s: expected a button only for a bound, got %+v", name, buttons)
		}
	}
}
