package standby

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// failOver kills the office, promotes the home by force, and lets the office return. It returns a host that has frozen
// with a write under way, and what the office has then.
func (s *story) failOver() (frozen *qemuDisk, atOffice content) {
	atMove := len(s.written.log)
	g := s.office.startGuest(originals, &s.written, 'e')
	s.line.breakAfter(0)
	g.stop()
	atOffice = s.written
	s.office.writeNoise(&atOffice, 0, 20, "44")
	frozen = s.office.openDisk(originals.luns[0], frozenHost)
	s.office.killAll()
	testsite.Must(s.t, frozen.beginWrite("-P 255 0 4k"))
	frozen.Signal(syscall.SIGSTOP)

	s.home.refuses("--yes", "standby promote --force")
	s.home.run("standby promote --force --yes")
	s.written = s.home.readInstant(originals, s.written, atMove)
	if len(s.written.log) == len(atOffice.log) {
		s.t.Fatal("the home has writes that were made after the line broke")
	}
	s.home.writeNoise(&s.written, 0, 2, "5555")
	s.home.startGuest(originals, &s.written, 'f').stop()

	s.office.startAll()
	s.office.startGuest(originals, &atOffice, 'h').stop() // A silent standby blocks no start.
	s.line.repair()
	s.office.awaitRole(api.SiteUnconfirmed) // The first call after the start holds the volumes.

	s.office.run("standby confirm --yes") // The admin errs, and from now on no call stops the office.

	s.home.killAll() // A new leader calls the former primary at once, which saves the test a minute.
	s.home.startAll()
	s.office.awaitWarning("two-primaries", true)
	s.home.awaitWarning("two-primaries", true)
	s.office.startGuest(originals, &atOffice, 'g').stop()
	return frozen, atOffice
}

// pairForFailback makes the office the standby. Only the home's changes may travel, and the office's writes are kept.
func (s *story) pairForFailback(atOffice content) {
	s.line.count()
	began := time.Now()
	s.office.pairWith(s.home)
	s.office.awaitPoint(began)
	s.checkBytes("the failback", s.line.count().bytes(), 4*mib)
	s.office.awaitWarning("two-primaries", false)
	s.home.awaitWarning("two-primaries", false)
	s.office.readPoint(s.office.pinnedPoint("before-failback"), atOffice, len(atOffice.log))
}

func (s *site) pinnedPoint(why string) api.RecoveryPoint {
	s.T.Helper()
	all := s.await("an answer", func(api.Standby) bool { return true }).Points
	i := slices.IndexFunc(all, func(p api.RecoveryPoint) bool { return p.Pinned == why })
	if i < 0 {
		s.T.Fatalf("%s has no point that is pinned as %s: %+v", s.name, why, all)
	}
	return all[i]
}

// waitingHosts returns the hosts that keep the site from being promoted.
func (s *site) waitingHosts(ctx context.Context) ([]string, error) {
	plan, err := s.Client().PromoteSite(ctx, api.PromoteSite{DryRun: true, Force: true})
	return plan.WaitingHosts, err
}

// refuseFailback wakes the frozen host. Its write would land on the newer data, so it has to prevent the promotion.
func (s *story) refuseFailback(frozen *qemuDisk) {
	frozen.Signal(syscall.SIGCONT)
	s.office.wait("the frozen host to be noticed", func(ctx context.Context) (bool, error) {
		hosts, err := s.office.waitingHosts(ctx)
		return len(hosts) > 0, err
	})
	s.home.insist("", "standby demote --yes")
	s.office.refuses(frozenHost, "standby promote --yes %s", s.office.addressFlag())
	s.office.refuses(frozenHost, "standby promote --force --yes")
	s.home.run("standby demote --cancel")
	if text, err := frozen.answer(100 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		s.t.Fatalf("the write of the frozen host has ended: %q, %v", text, err)
	}
	frozen.Kill()
}

// changeVolumesWhilePoolIsFull uses the two minutes in which the frozen host still counts. Runs have to stop, keep the
// points, and bring all changes once there is space again.
func (s *story) changeVolumesWhilePoolIsFull() {
	pool := s.office.Nodes[0].Config.Pools[0]
	var space syscall.Statfs_t
	testsite.Must(s.t, syscall.Statfs(pool, &space))
	lan.Sh(s.t, "mount -o remount,size=%d %s", int64(space.Blocks-space.Bfree)*int64(space.Bsize)*9/8, pool)
	newest := s.office.newestPoint()

	s.home.run("volume rename old-name new-name")
	s.home.run("volume delete trashed")
	s.home.run("volume resize %s +8M", originals.luns[1])
	s.home.writeNoise(&s.written, 1, 23, "666")
	s.home.run("snapshot create %s --name gold", originals.luns[0])
	s.home.run("clone create %s gold cloned %s", originals.luns[0], forHosts)
	changed := time.Now()

	s.home.await("the full pool to be reported", func(p api.Standby) bool { return p.Trouble != "" })
	s.office.run("standby show")
	if p := s.office.newestPoint(); p.Time.Before(newest.Time) || p.Time.After(changed) || !p.Whole {
		s.t.Errorf("with a full pool the newest point %+v became %+v", newest, p)
	}
	lan.Sh(s.t, "mount -o remount,size=4G %s", pool)
	s.office.readPoint(s.office.awaitPoint(changed), s.written, len(s.written.log))
	s.office.run("clone create trashed %s rescued", s.office.pinnedPoint("volume-deleted").Name)
}

// failBack moves the guest back to the office.
func (s *story) failBack() {
	cloned := s.home.readLUN("cloned")
	s.office.wait("the frozen host to be forgotten", func(ctx context.Context) (bool, error) {
		hosts, err := s.office.waitingHosts(ctx)
		return err == nil && len(hosts) == 0, err
	})
	s.home.startGuest(originals, &s.written, 'h').stop()
	s.home.moveTo(s.office)
	s.office.hasAll(originals, s.written)
	if !slices.Equal(s.office.readLUN("cloned"), cloned) {
		s.t.Error("the clone has arrived with other data")
	}
	var names []string
	for _, v := range s.office.awaitInSync().Volumes {
		names = append(names, v.Name)
	}
	if !slices.Contains(names, "new-name") || slices.Contains(names, "old-name") || slices.Contains(names, "trashed") {
		s.t.Errorf("after a rename and a deletion the office has the volumes %q", names)
	}
	s.office.pinnedPoint("before-failback")
}
