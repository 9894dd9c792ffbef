package admin

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestCarefulWorkOnBackupsIsAskedAtMostOnce(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 2})
	s.Insist("volume create erp --size 16M")
	backUpTo(s, "node2")
	s.Run("backup create erp --to nas --name first")

	s.Run("repository set nas --node node1" + acceptNothing)
	expectReductionAlarm(s, false)

	s.Refuses("--accept reduces-protection", "backup delete erp first"+acceptNothing)
	s.Run("backup delete erp first --accept reduces-protection")

	s.Succeeds(s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "usb", Node: "node1", Address: t.TempDir()}))
	s.AwaitStatus("the warning", func(st api.Status) bool { return testsite.HasAlert(st, "repository-sheet") })
	s.Refuses("reduces-protection", "warning mute repository-sheet"+acceptNothing)
	s.Run("warning mute repository-sheet --accept reduces-protection")

	s.Refuses("--yes", "volume delete erp --purge --accept reduces-protection")
}
