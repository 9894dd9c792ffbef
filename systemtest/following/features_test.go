package following

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
)

// TestFeaturesMeet: a volume that has followed its guest to the node that does not lead is cloned, put back to a
// snapshot, renamed, deleted and restored from the trash. Each time it has the right bytes, and follows again.
func TestFeaturesMeet(t *testing.T) {
	apart(t, func(s *site) {
		leader := s.inSync()
		own := 1 - leader
		s.export("vm", qemuguest.Size(1))
		g := s.boot("vm", own, nil)
		then := g.Frozen(func() { s.admin("snapshot create vm --name then") })
		g.Rewrite()

		s.admin("clone create vm then copy")
		s.admin("lun export copy")
		clone := s.boot("copy", own, then)
		s.boot("copy", leader, clone.Frozen(clone.Stop))
		g.CheckAll()
		g.Stop()

		s.admin("snapshot restore vm then --yes")
		g = s.boot("vm", own, then)
		last := g.Frozen(g.Stop)
		s.admin("volume rename vm kept --yes")
		s.admin("volume delete kept --unexport --yes")
		s.admin("volume restore kept")
		s.admin("lun export kept")
		s.boot("kept", own, last)
	})
}

// admin runs a command of the program until it succeeds. A node may not have noticed yet that a guest has ended.
func (s *site) admin(command string) {
	s.t.Helper()
	s.until("pmsapp "+command, func(context.Context) (bool, error) {
		_, err := s.pmsapp(strings.Fields(command)...)
		return err == nil, err
	})
}

// boot starts a guest at the home address of a node, and waits until its volume has followed it. Then it checks that
// the disk has an image (nil: zeros), and writes to it.
func (s *site) boot(volume string, node int, image *qemuguest.Image) *qemuguest.Guest {
	s.t.Helper()
	v, err := s.Client().Volume(s.ctx, volume)
	s.must(err)
	g, err := qemuguest.Start(s.ctx, s.t, qemuguest.Config{Name: volume, Dir: s.t.TempDir(), Fail: s.fail, Large: 1,
		URL: fmt.Sprintf("iscsi://%s/%s/%d", s.homes[node].Portal, v.LUN.Target, v.LUN.Number), From: image})
	s.must(err)
	s.servedBy(volume, node)
	g.CheckAll()
	g.Rewrite()
	s.must(nil)
	return g
}
