package health

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestOutlookOfARoomRestsOnThePathsOfHosts(t *testing.T) {
	const safe, lost, mayBeLost = "no volume stops.", "h loses v.", "h may lose v."

	// Only a and b have a room. The leader is a.
	site := func() *scene { return sceneOf("a b c d w").volume("v", "a b c") }

	for name, c := range map[string]struct {
		site *scene
		want string
	}{
		"paths to all nodes":         {site().path(bySessions, "a b c d", "a"), safe},
		"paths to all survivors":     {site().path(bySessions, "a c d", "a"), safe},
		"the virtual address":        {site().virtual().path(byFloating, "a", "a"), safe},
		"redirected from elsewhere":  {site().path(byRedirect, "c", "a"), safe},
		"a server elsewhere":         {site().path(bySessions, "c", "c"), safe},
		"paths only into the room":   {site().path(bySessions, "a b", "a"), lost},
		"a server and the leader":    {site().path(bySessions, "a b", "b"), lost},
		"a mount":                    {site().path(byMount, "a", "a"), lost},
		"a path to one survivor":     {site().path(bySessions, "a c", "a"), mayBeLost},
		"redirected within the room": {site().path(byRedirect, "b", "a"), mayBeLost},

		"a volume that stops anyway": {sceneOf("a b c d w").volume("v", "a b").path(byMount, "a", "a"), "v stops."},
		"another volume stops, too":  {site().volume("u", "a").path(byMount, "a", "a"), "u stops, and " + lost},
	} {
		f := c.site.node("a b", func(n *Node) { n.Room = "x" }).facts()
		for _, node := range []string{"a", "b"} {
			f.State.Nodes[nodeOf(node)] = catalog.Node{ID: nodeOf(node), Name: node, Room: "x"}
		}

		outlook := f.RoomOutlook()
		if want := "If room x fails, " + c.want; !strings.HasPrefix(outlook.Text, want) {
			t.Errorf("%s: expected %q, got %q", name, want, outlook.Text)
		}

		if isLost := strings.Contains(c.want, "lose"); (len(outlook.Losses["x"]) > 0) != isLost {
			t.Errorf("%s: expected a loss: %t, got %+v", name, isLost, outlook.Losses)
		}
	}
}
