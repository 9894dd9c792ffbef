package effects

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

func ofSite(what string) fact { return fact{lossIs: api.ReducesProtection, what: what} }

func ofVolume(v api.Volume, what string) fact { return fact{api.ReducesProtection, v.ID, what} }

func (s *site) measureProtection(m measurement, status api.Status) {
	m.note(ofSite("a spare vote"), spareVotes(status) > 0)

	s.countCopies(m, status)
	s.planSchedules(m, status)
	s.countBackups(m, status)
	s.measureDestinations(m)
}

func (s *site) countCopies(m measurement, status api.Status) {
	isInMemory := map[string]bool{}

	for _, n := range status.Nodes {
		for _, p := range n.Pools {
			isInMemory[p.ID] = strings.HasPrefix(p.Path, s.values["memory"])
			isInMemory[p.Path] = isInMemory[p.ID]
		}
	}

	for _, v := range status.Volumes {
		durable := slices.DeleteFunc(copiesOf(v), func(r api.Replica) bool { return isInMemory[r.Pool] })

		m.volumes[v.ID] = v.Name
		m.amounts[ofVolume(v, "durable copies, up to two")] = min(len(durable), 2)
		m.note(ofVolume(v, "acknowledged writes are on disks"), v.Durability != api.Memory)
	}
}

// workingRepositories returns those whose directories are on a node of the cluster.
func workingRepositories(status api.Status) []api.Repository {
	if status.Backups == nil {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(status.Backups.Repositories), func(r api.Repository) bool {
		return !slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return n.Name == r.Node })
	})
}

// planSchedules notes for each volume the best that any schedule does for it.
func (s *site) planSchedules(m measurement, status api.Status) {
	schedules, err := s.admin.Schedules(s.Ctx, api.Page{})
	s.Must(err)

	throttle, err := s.admin.Throttle(s.Ctx)
	s.Must(err)

	for _, x := range schedules {
		if x.Paused {
			continue
		}

		plan := s.planOf(x.ScheduleRules)
		series := []string{"points in time"}

		for _, r := range workingRepositories(status) {
			if slices.Contains(r.Schedules, x.Name) && !throttle.Paused {
				series = append(series, "backups in "+r.Name)
			}
		}

		for _, v := range status.Volumes {
			if !slices.Contains(x.Matching, v.Name) {
				continue
			}

			raise := func(what string, amount int) {
				m.amounts[ofVolume(v, what)] = max(m.amounts[ofVolume(v, what)], amount)
			}

			raise("locked snapshots", plan[runsInAWeek]*number(x.LockDays)/7)
			for _, name := range series {
				for what, amount := range plan {
					raise(name+", "+what, amount)
				}
			}
		}
	}
}

func number(n *uint64) int {
	if n == nil {
		return 0
	}

	return int(*n)
}

const runsInAWeek = "runs in a week"

// plans has the results of planOf, which simulates years.
var plans sync.Map

// planOf lets the scheduler plan a week, and counts the hours, days and weeks of which its retention keeps a point.
func (s *site) planOf(r api.ScheduleRules) map[string]int {
	const day, week = 24 * time.Hour, 7 * 24 * time.Hour

	times := schedule.Times{Every: int64(number(r.Seconds))}
	keep := schedule.Keep{Last: number(r.KeepLast), Hourly: number(r.KeepHourly), Daily: number(r.KeepDaily),
		Weekly: number(r.KeepWeekly), Monthly: number(r.KeepMonthly), Yearly: number(r.KeepYearly)}

	key := fmt.Sprint(times, keep)
	if known, exists := plans.Load(key); exists {
		return known.(map[string]int)
	}

	calendar, err := times.Calendar()
	s.Must(err)

	plan := map[string]int{}
	lastRun := calendar.Latest(time.Date(2026, time.June, 17, 12, 0, 0, 0, time.UTC))

	for run := calendar.Next(lastRun); run.Sub(lastRun) <= week; run = calendar.Next(run) {
		plan[runsInAWeek]++
	}

	kept := calendar.Preview(keep, lastRun)
	for name, period := range map[string]time.Duration{"hours": time.Hour, "days": day, "weeks": week} {
		ages := map[time.Duration]bool{}
		for _, point := range kept {
			ages[lastRun.Sub(point.Time)/period] = true
		}

		plan[name+" that have one"] = len(ages)
	}

	plans.Store(key, plan)

	return plan
}

// backupListing remembers the backups that the files of the repositories hold, because to open these takes long.
type backupListing struct {
	files   string
	backups []api.Backup
}

// countBackups counts those that people have made. The retention deletes the others, as planSchedules has it.
func (s *site) countBackups(m measurement, status api.Status) {
	var files strings.Builder

	repositories := workingRepositories(status)
	for _, r := range repositories {
		m.note(ofSite("the repository "+r.Name), true)

		// A file may go meanwhile, which changes the list, too.
		_ = filepath.WalkDir(r.Address, func(path string, _ fs.DirEntry, _ error) error {
			files.WriteString(path)
			return nil
		})
	}

	if files.String() != s.backups.files {
		s.backups = backupListing{files: files.String()}

		for _, r := range repositories {
			list, err := s.admin.Backups(s.Ctx, api.BackupsQuery{Repository: r.Name})
			s.Must(err)
			s.backups.backups = append(s.backups.backups, list.Backups...)
		}
	}

	for _, b := range s.backups.backups {
		m.note(ofSite("the backup "+b.ID), b.Schedule == "")
	}
}

// measureDestinations finds out whether warnings and copies go where the admin looks for them.
func (s *site) measureDestinations(m measurement) {
	isMonitor := func(url string) bool { return strings.HasPrefix(url+"/", s.values["monitor"]+"/") }

	receivers, err := s.admin.Receivers(s.Ctx)
	s.Must(err)

	for _, r := range receivers {
		m.note(ofSite("warnings reach "+r.Name), isMonitor(r.URL) && r.Least != "critical")
	}

	heartbeat, err := s.admin.Heartbeat(s.Ctx)
	s.Must(err)
	m.note(ofSite("the heartbeat"), isMonitor(heartbeat.URL))

	copies, err := s.admin.CatalogCopies(s.Ctx)
	s.Must(err)

	for _, n := range copies.Nodes {
		m.note(ofSite("copies of the catalog in "+n.Directory), n.Directory != "")
	}

	watchers, err := s.admin.UPS(s.Ctx)
	s.Must(err)

	for _, n := range watchers {
		m.note(ofSite("a node watches the UPS"), n.Name != "")
	}

	encryption, err := s.admin.Encryption(s.Ctx)
	s.Must(err)
	m.note(ofSite("encrypted traffic"), encryption.Traffic == api.TrafficOn)

	if s.standby != nil {
		own, err := s.admin.Standby(s.Ctx)
		s.Must(err)

		other, err := s.standby.Client().Standby(s.Ctx)
		s.Must(err)

		m.note(ofSite("a second site"), own.Role != api.SiteUnpaired && own.Role != api.SiteInvited &&
			other.Role != api.SiteUnpaired)

		for _, point := range other.Points {
			m.note(ofSite("the recovery point "+point.Name), true)
		}
	}
}
