package daemons

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestMoveCountsTheDataAndNotTheSize(t *testing.T) {
	t.Parallel()

	const data, size = 30 << 20, 128 << 20

	image := filepath.Join(t.TempDir(), "disk.raw")
	testsite.Must(t, os.WriteFile(image, slices.Repeat([]byte("data"), data/4), 0o600))
	testsite.Must(t, os.Truncate(image, size))

	s := testsite.New(t, testsite.Options{Nodes: 2})
	s.Insist("volume create vm --nodes node1 --from " + image)
	s.Run("resync limit 1")
	s.Succeeds(s.Client().AddReplica(s.Ctx, "vm", api.NewReplica{Instead: "node1", Node: "node2"}))

	s.AwaitTrue("a move that has copied a part of 30 MiB", func() bool {
		tasks, _ := s.Client().Tasks(s.Ctx)

		return slices.ContainsFunc(tasks, func(x api.Task) bool {
			return x.Kind == api.TaskMove && x.Done > 0 && x.Done < data && x.Total == data
		})
	})
}
