package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The state machine writes the events about backups itself, in the command that they tell of. So none is lost or
// repeated when the leader changes, and nobody can change a repository without the receivers being told.

// tellOf adds an event about a repository. args has keys of event.Args. The stored text is only the repository's name,
// because all releases must store the same; people get the text that package event makes of the arguments.
func (s *State) tellOf(kind event.Kind, r *Repository, v ids.Volume, now time.Time, args map[string]any) {
	if args["name"] = r.Name; !v.IsZero() {
		args["volume"] = s.Volumes[v].Name
	}
	encoded := s.ownArgs(args)
	if len(encoded) > maxArgs { // only a text can be that long
		delete(args, "error")
		encoded = s.ownArgs(args)
	}
	s.appendEvents([]Event{{Index: s.Index, Time: now, Kind: string(kind), Volume: v, Text: "repository " + r.Name,
		Args: encoded}})
}

// tellChanges announces which settings of a repository a command changes. It names no value.
func (s *State) tellChanges(r *Repository, to RepositorySettings, now time.Time) {
	var changed []string
	for _, x := range []struct {
		name    string
		differs bool
	}{
		{"name", r.Name != to.Name}, {"address", r.Address != to.Address}, {"keys", r.Secrets != to.Secrets},
		{"trusted server", r.CA != to.CA || r.Fingerprint != to.Fingerprint}, {"node", r.Node != to.Node},
		{"removable", r.Removable != to.Removable}, {"lock days", r.LockDays != to.LockDays},
		{"limit", r.Limit != to.Limit}, {"verified data", r.VerifyData != to.VerifyData},
		{"download limit", r.DownloadLimit != to.DownloadLimit},
	} {
		if x.differs {
			changed = append(changed, x.name)
		}
	}
	if len(changed) > 0 {
		s.tellOf(event.RepositoryChanged, r, ids.Volume{}, now, map[string]any{"why": strings.Join(changed, ", ")})
	}
}

// tellGivenUp tells that a backup is given up after its last attempt.
func (s *State) tellGivenUp(r *Repository, w WantedBackup, now time.Time) {
	s.tellOf(event.BackupFailed, r, w.Volume, now, map[string]any{"snapshot": w.Name, "error": w.Failure.Text})
}

// tellFailedChecks tells of the backups that fail a check, unless they are known to be bad. It is called before the
// failures are recorded.
func (s *State) tellFailedChecks(r *Repository, failed []BackupID, now time.Time) {
	isMarked := r.Damaged()
	news := without(failed, func(id BackupID) bool {
		last := r.Last[id.Volume]
		w, _ := r.WantedOf(id.Snapshot)
		return last.BackupID == id && last.Bad || w.Redo == RedoMend || !r.isCurrent(id) && isMarked(id)
	})
	if len(news) == 0 {
		return
	}
	first, args := news[0], map[string]any{"others": len(news) - 1}
	if i := slices.IndexFunc(news, r.isCurrent); s.Upgraded >= KeptSince && i >= 0 {
		first = news[i]
	} else if s.Upgraded >= KeptSince {
		first, args["case"] = BackupID{}, event.Older
	}
	s.tellOf(event.BackupBad, r, first.Volume, now, args)
}

// tellRun tells that a run is complete. Runs that come more often than daily would drive other events out of the log.
func (s *State) tellRun(r *Repository, run Run, now time.Time) {
	const day = 24 * 3600
	if x, ok := s.Schedules[run.Schedule]; !ok || x.Times.Every >= day {
		s.tellOf(event.BackupDone, r, ids.Volume{}, now,
			map[string]any{"snapshot": run.Name, "count": run.Good, "others": run.Lost})
	}
}
