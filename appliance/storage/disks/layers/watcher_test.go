package layers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// machine has an empty pool of 800 MiB on a thin volume, and a zvol.
type machine struct {
	Watcher
	t    *testing.T
	pool replica.PoolInfo
}

// onMachine runs a test in virtual time.
func onMachine(t *testing.T, test func(*machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t}
		m.pool = replica.PoolInfo{ID: ids.Pool{1}, Path: "/dev/dm-1", Size: 800 * mib, Free: 800 * mib}
		m.Root = t.TempDir()

		m.write("dev/dm-1", "")
		m.write("sys/block/dm-1/slaves/dm-0/dm/uuid", "LVM-x-tpool")
		m.write("sys/block/dm-1/slaves/dm-0/dm/name", "pve-data-tpool")
		m.write("dev/zd0", "")
		m.write("sys/block/zd0/dev", "230:0")
		m.write("run/udev/data/b230:0", "S:zvol/rpool/pmsapp\n")

		test(m)
	})
}

func (m *machine) write(name, text string) {
	path := filepath.Join(m.Root, name)

	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644),
		os.Chtimes(path, time.Now(), time.Now()))
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) update(others ...replica.PoolInfo) { m.Update(append(others, m.pool)) }

// reportFree reports that the thin pool has so many MiB free besides the margin.
func (m *machine) reportFree(free int) {
	time.Sleep(time.Second)
	m.write(reportDir+"/thin-pools", thinStatus("100/1000", fmt.Sprint(1024-minMargin/mib-free, "/1024"), "rw"))
	m.update()
}

func (m *machine) expectFree(want int64, state string) {
	m.t.Helper()

	layers, _, free := m.Describe(m.pool)
	if free != want*mib || layers[0].State != state || layers[0].Limits != (free < m.pool.Free) {
		m.t.Errorf("got %d free MiB on %+v, want %d and the state %s", free/mib, layers, want, state)
	}
}

func TestWritesSinceTheReportCountAgainstIt(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.reportFree(1000)
		m.expectFree(800, api.LayerOK)

		m.pool.Free -= 10 * mib // The next report may not include this write.
		m.reportFree(60)
		m.expectFree(50, api.LayerOK)

		m.pool.Free -= 30 * mib
		m.update()
		m.update()
		m.expectFree(20, api.LayerOK)

		m.pool.Free += 40 * mib // The next report includes this deletion.
		m.reportFree(60)
		m.expectFree(60, api.LayerOK)
	})
}

func TestStaleReportLimitsNothing(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.reportFree(0)
		m.expectFree(0, api.LayerOK)

		time.Sleep(maxAge)
		m.expectFree(800, api.LayerUnknown) // as while an update hangs

		m.update()
		m.expectFree(800, api.LayerUnknown)
	})
}

func TestPoolsInOneThinPoolShareItsSpace(t *testing.T) {
	onMachine(t, func(m *machine) {
		other := m.pool
		other.ID = ids.Pool{2}

		m.reportFree(60)
		m.update(other)
		m.expectFree(30, api.LayerOK)
	})
}

func TestPoolIsNoLargerThanItsLayer(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.pool.Size, m.pool.Free = 1<<40, 1<<40
		m.reportFree(1000)

		if _, size, _ := m.Describe(m.pool); size != 1024*mib {
			m.t.Errorf("got the size %d MiB, want the thin pool's 1024", size/mib)
		}
	})
}

func TestOnlyZvolWithoutReservationLeavesAMargin(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.pool.Path = "/dev/zd0"
		m.write(reportDir+"/zpools", "rpool\t2147483648\tONLINE\n")

		for reservation, want := range map[int]int64{800 * mib: 800, 0: 792} {
			m.write(reportDir+"/zvols", fmt.Sprintf("rpool/pmsapp\t%[1]d\t%[1]d\t%d\n", 800*mib, reservation))
			m.update()
			m.expectFree(want, api.LayerOK)
		}
	})
}

// OpenZFS 2.3.2 has printed these figures for a zvol of 1.5 GiB, while other datasets filled its zpool.
func TestZvolFollowsTheReportsOfOpenZFS(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.pool.Path = "/dev/zd0"
		m.write(reportDir+"/zpools", "rpool\t4026531840\tONLINE\n")

		for _, c := range []struct {
			zvol, state string
			freeMiB     int64
		}{
			{"1629282304\t1610612736\t1637875712", api.LayerOK, 800}, // Only its reservation is left.
			{"209813504\t1610612736\t0", api.LayerOK, 185},           // Hosts could still write 188 MiB.
			{"12029952\t1610612736\t0", api.LayerOK, 0},
			{"0\t1610612736\t0", api.LayerFull, 0},
		} {
			m.write(reportDir+"/zvols", "rpool/pmsapp\t"+c.zvol+"\n")
			m.update()

			if layers, _, free := m.Describe(m.pool); free/mib != c.freeMiB || layers[0].State != c.state {
				m.t.Errorf("got %d free MiB on %+v, want %+v", free/mib, layers, c)
			}
		}
	})
}

func TestThinVolumeThatHasAllItsChunksIsNotLimited(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.write("sys/block/dm-1/dm/name", "pve-pool")

		for mapped, want := range map[string]int64{"1638400 1638399": 800, "1638272 1638399": 0, "Fail": 0} {
			m.write(reportDir+"/thin-pools",
				thinStatus("100/1000", "1024/1024", "rw")+"pve-pool: 0 1638400 thin "+mapped+"\n")
			m.update()
			m.expectFree(want, api.LayerFull)
		}
	})
}

func TestThinVolumeLeavesItsReserveFree(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.pool.IsDevice, m.pool.Bounds.Reserve = true, 100*mib
		m.reportFree(160)
		m.expectFree(60, api.LayerOK)

		below := m.Update([]replica.PoolInfo{m.pool})[m.pool.ID]
		if below.ThinPool != "pve/data" || below.Free != 160*mib || below.IsUnwatched {
			m.t.Errorf("expected the thin pool with 160 free MiB, got %+v", below)
		}

		m.pool.IsDevice = false // The reserve of a directory is in its file system.
		m.reportFree(160)
		m.expectFree(160, api.LayerOK)
	})
}

func TestFreedSpaceCountsUntilTheThinPoolCanHaveReportedIt(t *testing.T) {
	onMachine(t, func(m *machine) {
		m.pool.IsDevice, m.pool.Bounds.Reserve, m.pool.Free = true, 100*mib, 400*mib
		m.reportFree(100)
		m.expectFree(0, api.LayerOK)

		m.pool.Free += 40 * mib
		m.reportFree(100)
		m.expectFree(40, api.LayerOK)

		for range lateUpdates {
			m.reportFree(100)
		}
		m.expectFree(0, api.LayerOK)

		m.pool.Free += 40 * mib
		m.reportFree(140)
		m.expectFree(40, api.LayerOK)
	})
}
