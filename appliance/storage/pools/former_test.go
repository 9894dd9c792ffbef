package pools

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestJoinedPoolCountsAsRemovedUntilItIsAddedAgainByAnyPath(t *testing.T) {
	const path, alias = "/dev/mapper/pmsapp_00000a-joined", "/dev/pmsapp_00000a/joined"
	dir, id := t.TempDir(), ids.NewPool()

	synctest.Test(t, func(t *testing.T) {
		for i, step := range []struct {
			add, remove string
			want        []string
		}{{add: path}, {remove: path, want: []string{path}}, {want: []string{path}}, {add: alias}} {
			// The node restarts before each step.
			p := (&disks{ids: map[string]ids.Pool{path: id, alias: id}, tries: map[string]int{}}).pools(dir)
			err := p.OpenAll(nil)
			if err == nil && step.add != "" {
				_, err = p.Add(step.add)
			}
			if err == nil && step.remove != "" {
				_, err = p.Remove(t.Context(), id)
			}

			if got := p.RemovedJoined(); err != nil || !slices.Equal(got, step.want) {
				t.Errorf("step %d: got the removed pools %q and %v, want %q", i, got, err, step.want)
			}
			p.Close()
		}
	})
}
