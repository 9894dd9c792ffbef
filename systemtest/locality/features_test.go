package locality

import (
	"context"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
)

// TestFeaturesMeet: a volume that has followed its guest to the node that does not lead is cloned, rolled back to a
// snapshot, renamed, deleted and restored from the trash. Each time it has the right bytes, and follows again.
func TestFeaturesMeet(t *testing.T) {
	runIsolated(t, func(s *site) {
		leader := s.inSync()
		own := 1 - leader
		s.export("vm", qemuguest.Size(1))
		g := s.boot("vm", own, nil)
		then := g.WhileFrozen(func() { s.Insist("snapshot create vm --name then") })
		g.Rewrite()

		s.Insist("clone create vm then copy")
		s.Insist("lun export copy --address any --yes")
		clone := s.boot("copy", own, then)
		clone = s.boot("copy", leader, clone.WhileFrozen(clone.Stop))
		s.checkMoveDamping("copy", own, leader, clone.WhileFrozen(clone.Stop))
		g.CheckAll()
		g.Stop()

		s.Insist("snapshot restore vm then --yes")
		g = s.boot("vm", own, then)
		last := g.WhileFrozen(g.Stop)
		s.Insist("volume rename vm kept --yes")
		s.Insist("volume delete kept --unexport --yes")
		s.Insist("volume restore kept")
		s.Insist("lun export kept --address any --yes")
		s.boot("kept", own, last)
	})
}

// checkMoveDamping moves a volume for the third time. After that the status must show that the next move is delayed,
// unless another node has become leader, which resets the count.
func (s *site) checkMoveDamping(volume string, node, leader int, image *qemuguest.Image) {
	s.T.Helper()
	defer s.start(volume, node, image).Stop()
	s.poll("volume show to say that the volume waits", func(context.Context) (bool, error) {
		out, err := s.Try("volume", "show", volume)
		return strings.Contains(out, "because it has moved three times") || s.inSync() != leader, err
	})
}

// start starts a guest at the home address of a node. Its disk has an image (nil: zeros).
func (s *site) start(volume string, node int, image *qemuguest.Image) *qemuguest.Guest {
	s.T.Helper()
	v, err := s.Client().Volume(s.Ctx, volume)
	s.Must(err)
	return s.StartGuest(qemuguest.Config{Name: volume, Large: 1, From: image,
		URL: api.ISCSIURL(s.homes[node].Portal, v.LUN.Target, v.LUN.Number)})
}

// boot starts a guest, and waits until its volume has followed it. Then the guest checks its disk, and writes to it.
func (s *site) boot(volume string, node int, image *qemuguest.Image) *qemuguest.Guest {
	s.T.Helper()
	g := s.start(volume, node, image)
	s.servedBy(volume, node)
	g.CheckAll()
	g.Rewrite()
	s.Must(nil)
	return g
}
