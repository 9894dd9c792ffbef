package admin

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/network/links"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func linkedNodes() (names NodeNames, a, b, c ids.Node) {
	a, b, c = ids.Node{1}, ids.Node{2}, ids.Node{3}
	return NodeNamesIn(&catalog.State{}, func() []catalog.Node {
		return []catalog.Node{{ID: a, Name: "a"}, {ID: b, Name: "b"}, {ID: c, Name: "c"}}
	}), a, b, c
}

func narrowFact(from, to ids.Node, n links.Network) links.Fact {
	return links.Fact{From: from, To: to, Network: n, State: links.BlackHole, Lost: 9000, Passes: 1500}
}

// TestLinkWarnings: one cause has one warning, which names the links, their direction, the sizes, and what to fix.
func TestLinkWarnings(t *testing.T) {
	names, a, b, c := linkedNodes()
	warned := func(v links.View) []string {
		f := health.Facts{State: catalog.Empty(), Leader: a}
		for _, l := range mtuBlackHoles(names, v) {
			f.MTUBlackHoles = append(f.MTUBlackHoles, health.MTUBlackHole(l))
		}
		return warning.Texts(health.Warnings(f))
	}
	for _, x := range []struct {
		view links.View
		want string
	}{
		{links.View{BlackHoles: links.Facts{narrowFact(b, a, links.Cluster), narrowFact(a, b, links.Cluster),
			narrowFact(c, b, links.Cluster)}, AtFault: []ids.Node{b}},
			"packets of 9000 bytes are lost between node a and node b and from node c to node b, and those of 1500 " +
				"bytes pass; meanwhile other nodes lead and serve instead of b, if they can; " +
				"set the MTU of the switch port, bridge and network card of node b to 9000"},
		{links.View{BlackHoles: links.Facts{narrowFact(b, a, links.Hosts)}},
			"packets of 9000 bytes are lost from node b to node a in the network for hosts (address.portal), and " +
				"those of 1500 bytes pass; set the MTU of the switch ports of both nodes"},
	} {
		if got := warned(x.view); len(got) != 1 || !strings.HasPrefix(got[0], x.want) {
			t.Errorf("the warnings are %q, and one should begin with %q", got, x.want)
		}
	}
	if got := warned(links.View{}); got != nil {
		t.Errorf("warnings without a narrow link: %q", got)
	}
}

// TestLinkEvents: a node records each of its own findings once.
func TestLinkEvents(t *testing.T) {
	names, a, b, c := linkedNodes()
	one := links.View{Found: links.Facts{narrowFact(a, b, links.Cluster)}}
	two := links.View{Found: links.Facts{one.Found[0], narrowFact(a, c, links.Cluster)}, Stance: links.StepsDown}
	removed := links.View{Found: links.Facts{narrowFact(a, ids.Node{4}, links.Cluster)}}
	own, theirs := []links.LinkEnds{{Nodes: [2]ids.Node{a, b}}}, []links.LinkEnds{{Nodes: [2]ids.Node{c, a}}}
	for _, x := range []struct {
		was, is links.View
		want    string
	}{
		{links.View{}, one, "link-narrow"},
		{one, two, "link-narrow giving-way"},
		{two, two, ""},
		{two, links.View{}, "link-mended link-mended"},
		{removed, links.View{}, ""},
		{links.View{Working: own}, links.View{Lost: own}, "link-down"},
		{links.View{Lost: own}, links.View{Working: own}, "link-up"},
		{links.View{Lost: own}, links.View{}, ""},
		{links.View{}, links.View{Lost: theirs}, ""},
	} {
		var kinds []string
		for _, e := range LinkEvents(names, a, x.was, x.is) {
			kinds = append(kinds, string(e.Kind))
		}
		if got := strings.Join(kinds, " "); got != x.want {
			t.Errorf("from %+v to %+v the events are %q, and not %q", x.was, x.is, got, x.want)
		}
	}
}
