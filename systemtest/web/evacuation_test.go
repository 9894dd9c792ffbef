package web

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// A volume cannot be copied if its only in-sync replica is on the disk or the node that has failed.
func TestEvacuationAndMoveNameVolumesThatCannotBeCopied(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	l, address := serveDiskGuide(t)
	b := open(t)
	b.do("opening the page", chromedp.Navigate(address))
	b.sees("Leave the old disk in until the end.")

	asOffline := strings.NewReplacer(`"name":"n1","role":"storage","state":"alive"`,
		`"name":"n1","role":"storage","state":"dead"`, `"leader":"n1"`, `"leader":"n2"`,
		`"answered_by":"n1"`, `"answered_by":"n2"`)

	for _, peer := range []struct{ replica, expected string }{
		{api.ReplicaInSync, "Hosts can use the volumes meanwhile."},
		{api.ReplicaStale, "But no in-sync replica of vm1 is available, so that data cannot be copied now."},
	} {
		t.Logf("the other replica: %s", peer.replica)
		status := statusWithPeer(t, api.NodeAlive, api.PoolOK, peer.replica)
		l.setResponse("/v1/status", status)

		b.goesTo("#/nodes")
		b.chooses("/srv/a of n1", "Evacuate…")
		b.sees("All replicas of this pool move to other nodes that have space. " + peer.expected)
		b.look("evacuation with a replica that is " + peer.replica)
		b.escapes()

		b.goesTo("#/repairs/move-replica?volume=vm1&from=n1")
		b.sees("The data is copied, with the snapshots. " + peer.expected)

		b.goesTo("#/repairs/remove-node?node=n1")
		b.sees("They move to other nodes with enough free space. " + peer.expected)

		l.setResponse("/v1/status", asOffline.Replace(status))
		b.sees("Its replicas are rebuilt on other nodes with enough free space. " + peer.expected)
	}
}
