package tasks

import (
	"fmt"
	"os"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// work is what is measured, after its preparation.
type work struct {
	bytes int64 // of a volume's data and snapshots
	run   func()
}

// floor is the plainest way to do the work of a task.
type floor struct {
	name    string
	prepare func(*site) work
}

// kind describes a kind of task that reads or writes the data of volumes.
type kind struct {
	name    string
	prepare func(*site) work
	floor   floor
	// mostFlushes bounds the flushes of the busiest disk for each MiB, by the name of the shape. The bounds are
	// about twice the counts on a busy machine, where fewer writes meet in a flush.
	mostFlushes map[string]float64
}

func bounds(dense, scattered float64) map[string]float64 {
	return map[string]float64{"dense": dense, "scattered": scattered}
}

func kinds() []kind {
	read, copyOnce, copyTwice := floor{"dd reading", reading}, floor{"dd", copying(1)}, floor{"dd twice", copying(2)}

	return []kind{
		{api.TaskResync, rebuilding(0), copyOnce, bounds(5, 90)},
		{api.TaskSnapshotCopy, rebuilding(6), floor{"a rebuild without snapshots", rebuilding(0)}, bounds(6, 50)},
		{api.TaskFlatten, flattening, floor{"a copy through a host", copyingThroughHost}, bounds(5, 90)},
		{api.TaskRestore, rollingBack, copyTwice, bounds(3, 20)},
		{api.TaskMove, moving, copyOnce, bounds(1, 14)},
		{api.TaskScrub, scrubbing, read, bounds(0.5, 5)},
		{api.TaskBackup, backingUp, read, bounds(1, 10)},
		{api.TaskBackupRestore, restoringBackup, copyTwice, bounds(1.5, 30)},
		{api.TaskBackupCheck, checkingBackup, read, bounds(0.5, 5)},
	}
}

// unmeasured has the other kinds, each with the reason why it has no bound of its own.
func unmeasured() map[string]string {
	const (
		noData      = "it copies no data of volumes"
		noPool      = "it works only in a repository"
		madeOfMoves = "it consists of moves and resyncs"
		twoSites    = "it needs a second site (make bench-standby)"
	)

	return map[string]string{
		api.TaskBackupDelete:   noPool,
		api.TaskBackupClean:    noPool,
		api.TaskBackupLocks:    noPool,
		api.TaskDrain:          madeOfMoves,
		api.TaskReplace:        madeOfMoves,
		api.TaskMaintenance:    noData,
		api.TaskJoin:           noData,
		api.TaskRekey:          noData,
		api.TaskEncryption:     noData,
		api.TaskUpdate:         noData,
		api.TaskDiskEncryption: "it needs appliances that boot (systemtest/guest)",
		api.TaskStandbyCopy:    twoSites,
		api.TaskPromotion:      twoSites,
		api.TaskSiteRestore:    "it consists of restores of backups",
	}
}

// rebuilding gives a volume a new replica. After each of its snapshots, a database has overwritten 1.2 % of dense data.
func rebuilding(snapshots int) func(*site) work {
	return func(s *site) work {
		v, bytes := s.newVolume(), s.bytes()
		for i := range snapshots {
			s.Run("snapshot create", v.name, "--name", fmt.Sprint("hour", i))
			bytes += s.scribble(v, s.pieces*400/256)
		}

		s.Run("volume replica remove --node node2 --yes", v.name)
		s.await("the replica to be removed", func() bool { return len(s.show(v.name).Replicas) == 1 })

		return work{bytes, func() {
			s.Insist("volume replica add --node node2 --over-subscribe", v.name)
			s.awaitTasks(v.name)
		}}
	}
}

func flattening(s *site) work {
	v, name := s.newVolume(), s.newName()

	return work{s.bytes(), func() {
		s.Run("volume copy --over-subscribe", v.name, name)
		s.awaitTasks(name)
	}}
}

func rollingBack(s *site) work {
	v := s.newVolume()
	s.Run("snapshot create --name before", v.name)
	s.fill(v)

	return work{s.bytes(), func() {
		s.Insist("snapshot rollback --yes", v.name, "before") // The node may not have noticed the host's logout yet.
		s.awaitTasks(v.name)
	}}
}

// moving moves a replica to the other pool of its node.
func moving(s *site) work {
	v := s.newVolume()
	pool := func() string {
		replicas := s.show(v.name).Replicas
		return replicas[slices.IndexFunc(replicas, func(r api.Replica) bool { return r.Node == "node2" })].Pool
	}

	to := s.pools[1]
	if pool() == to {
		to = s.pools[2]
	}

	return work{s.bytes(), func() {
		s.Run("volume replica move --from node2 --over-subscribe", v.name, "--pool", to)
		s.await("the replica to be in the other pool", func() bool { return pool() == to })
	}}
}

func scrubbing(s *site) work {
	v := s.newVolume()

	return work{s.bytes(), func() { s.scrub(v.name) }}
}

// scrub runs the first scrub of a volume, without the usual limit on its rate.
func (s *site) scrub(volume string) (report *api.ScrubReport) {
	s.Run("volume scrub --rate 10000", volume)
	s.await("the scrub to end", func() bool {
		if scrub := s.show(volume).Scrub; scrub != nil {
			report = scrub.Last
		}
		return report != nil
	})

	return report
}

// newVolumeAndRepository returns the name of both, and the work of a backup.
func (s *site) newVolumeAndRepository() (name string, backup work) {
	name = s.newVolume().name
	s.Succeeds(s.Client().AddRepository(s.Ctx, api.NewRepository{Name: name, Address: s.T.TempDir(),
		Node: s.AwaitHealthy().Leader, VerifyData: new(0)}))

	return name, work{s.bytes(), func() { s.Run("backup create", name, "--to", name) }}
}

func backingUp(s *site) work {
	_, backup := s.newVolumeAndRepository()

	return backup
}

func restoringBackup(s *site) work {
	name, backup := s.newVolumeAndRepository()
	backup.run()

	return work{s.bytes(), func() {
		s.Run("backup restore", name, "latest", "--from", name, "--as", s.newName())
	}}
}

func checkingBackup(s *site) work {
	name, backup := s.newVolumeAndRepository()
	backup.run()

	return work{s.bytes(), func() { s.Run("backup verify --all-data --from", name) }}
}

func copyingThroughHost(s *site) work {
	from, to := s.newVolume(), s.newEmptyVolume()

	return work{s.bytes(), func() {
		s.run("qemu-img", "convert", "-n", "--target-is-zero", "-W", "-t", "none", "-f", "raw", "-O", "raw",
			from.lun.URL(), to.lun.URL())
	}}
}

func reading(s *site) work {
	s.dd("/dev/urandom", s.spare[0])

	return work{s.bytes(), func() { s.dd(s.spare[0], os.DevNull) }}
}

func copying(times int) func(*site) work {
	return func(s *site) work {
		s.dd("/dev/urandom", s.spare[0])

		return work{s.bytes(), func() {
			for range times {
				s.dd(s.spare[0], s.spare[1])
			}
		}}
	}
}
