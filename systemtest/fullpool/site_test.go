package fullpool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const mib = agedsite.MiB

var storageNodes = []int{agedsite.Node1, agedsite.Node2}

// site is an aged site without its guest, which would take a full pool for a failure.
type site struct {
	*agedsite.Site
	sizes map[int]int64 // of the pools, by node
}

// newSite returns a site whose archive was discarded, so that the test's own data fills the pools.
func newSite(t *testing.T, options agedsite.Options) *site {
	s := &site{Site: agedsite.New(t, options), sizes: map[int]int64{}}
	s.StopGuest()

	s.Run("volume delete %s --unexport --purge --yes", agedsite.ArchiveVolume)
	s.Forget(agedsite.ArchiveVolume)

	for _, node := range storageNodes {
		s.sizes[node] = s.PoolSize(node)
	}
	s.waitPercent("the space of the archive", 45)

	return s
}

// percent returns how full the fullest pool is.
func (s *site) percent() (most float64) {
	for _, node := range storageNodes {
		most = max(most, 100-100*float64(s.FreeBytes(node))/float64(s.sizes[node]))
	}

	return most
}

func (s *site) waitPercent(what string, limit float64) {
	s.T.Helper()

	s.Retry(what, func(context.Context) error {
		if percent := s.percent(); percent > limit {
			return fmt.Errorf("expected pools that are at most %.1f %% full, got %.1f %%", limit, percent)
		}

		return nil
	})
}

// isNoSpace tells whether a share has answered NOSPC, or a LUN SPACE ALLOCATION FAILED WRITE PROTECT.
func isNoSpace(err error) bool {
	if refused, ok := errors.AsType[*initiator.StatusError](err); ok {
		return refused.Sense.ASC == 0x27 && refused.Sense.ASCQ == 7
	}

	return errors.Is(err, nfs3.ErrNoSpace)
}

func (s *site) createShare(name string, size int64) {
	s.Run("share create %s --size %d", name, size)
	s.exportShare(name)
	s.Expect(name, agedsite.Content{})
}

func (s *site) exportShare(name string) {
	s.Run("share export %s --insecure --client 127.0.0.1 --squash none", name)
}

func (s *site) snapshots() (all []api.Snapshot) {
	s.Retry("the list of snapshots", func(ctx context.Context) (err error) {
		all, err = s.Client().Snapshots(ctx, "", api.Page{})
		return err
	})

	return all
}

func datasetOf(x api.Snapshot) string { return x.Volume + "@" + x.Name }

// forgetMissing tells the checker of the snapshots that are not listed any more, and returns them.
func (s *site) forgetMissing() (missing []string) {
	listed := s.snapshots()
	for _, name := range s.Datasets() {
		isListed := slices.ContainsFunc(listed, func(x api.Snapshot) bool { return datasetOf(x) == name })
		if !isListed && strings.Contains(name, "@") {
			missing = append(missing, name)
			s.Forget(name)
		}
	}

	return missing
}

func (s *site) waitRollback(volume string) {
	s.Retry("the rollback of "+volume, func(ctx context.Context) error {
		v, err := s.Client().Volume(ctx, volume)
		if err == nil && (!v.Served || v.Holding != "") {
			return fmt.Errorf("it is %s: %s", v.State, v.Holding)
		}

		return err
	})
}

func (s *site) waitWarning(kind string, isThere bool) {
	s.T.Helper()

	s.WaitStatus(fmt.Sprintf("the warning %s to be there: %t", kind, isThere), func(status api.Status) bool {
		return testsite.HasAlert(status, kind) == isThere
	})
}

// cutPower cuts the power of nodes, and starts them again.
func (s *site) cutPower(nodes ...int) {
	s.CutPower(nodes...)
	s.Start(nodes...)
	s.WaitHealthy()
}

func (s *site) leader() int {
	return s.Cluster.Index(s.WaitStatus("a leader", func(api.Status) bool { return true }).Leader)
}
