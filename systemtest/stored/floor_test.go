package stored

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// belowFloor is a site whose nodes have never run a program that knows catalog.Floor.
const belowFloor = "testdata/v20-49c2e51c6-killed" + archiveSuffix

// The way out by the former program is tested in package release, which has that program.
func TestDeadNodeBlocksTheRaiseToTheFloor(t *testing.T) {
	binary := program.Build(t)

	t.Run("until it returns", func(t *testing.T) {
		s := open(t, binary, belowFloor)
		dead := s.Nodes[len(s.Nodes)-1]
		s.startWithout(dead)

		s.start(dead)
		s.awaitHealthy()
		s.expectVersion(catalog.Floor)
		s.expectData("after the last node has returned")
	})

	t.Run("until the catalog is restored", func(t *testing.T) {
		s := open(t, binary, belowFloor)
		s.startWithout(s.Nodes[1])
		s.kill()

		s.run("catalog backup --offline offline.backup")
		s.restoreCatalog("offline.backup")
	})
}

// startWithout starts all nodes but one, and expects each way of asking to name that one.
func (s *site) startWithout(dead string) {
	s.start(slices.DeleteFunc(slices.Clone(s.Nodes), func(node string) bool { return node == dead })...)
	reason := "its upgrade waits for " + dead

	status := s.awaitStatus("a status that names "+dead, func(status api.Status) bool {
		return len(status.Warnings) == 1 && strings.Contains(status.Warnings[0], reason+";")
	})
	if slices.ContainsFunc(status.Volumes, func(v api.Volume) bool { return v.Served }) || status.Bound {
		s.t.Errorf("expected neither a served volume nor the virtual address, got %+v", status)
	}

	s.client.Retry = 0
	_, err := s.client.CreateVolume(s.t.Context(), api.NewVolume{Name: "new", Size: mib, Replicas: 1})
	if !errors.Is(err, api.ErrNoLeader) || !strings.Contains(err.Error(), reason) {
		s.t.Errorf("expected a refusal with %q, got %v", reason, err)
	}

	s.retry("the log to name "+dead, func(context.Context) error {
		if log := s.running[s.Nodes[0]].Output(); !strings.Contains(log, reason) {
			return fmt.Errorf("the log ends with %s", log)
		}

		return nil
	})
}
