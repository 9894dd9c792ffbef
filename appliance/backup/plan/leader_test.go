package plan

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file has the leader of the simulation. It carries the decisions out as the table at Job says.

// dies reports whether the leader dies at this step. It remembers nothing, so the job just ends.
func (s *site) dies() bool {
	if !s.chance(12) {
		return false
	}
	s.failover()
	return true
}

// work does the next job, and reports whether there was one.
func (s *site) work() bool {
	clock := Clock{Now: s.now, StableFor: s.even}
	if b, ok := DueFullBackup(s.st, s.repository(), clock); ok {
		s.must(b)
	}
	j, ok := Next(s.repository(), clock)
	switch {
	case !ok:
		return false
	case s.isAway:
		s.must(catalog.JobFailed{RepositoryJob: s.job(), Kind: j.Kind, Snapshot: j.Backup.Snapshot,
			Cause: catalog.CauseNotThere})
	case j.Writes() && !s.claim():
	case s.chance(15):
		s.must(catalog.JobFailed{RepositoryJob: s.job(), Kind: j.Kind, Snapshot: j.Backup.Snapshot,
			Cause: catalog.CauseCrashed})
	default:
		if b := s.do(j); b != nil && !s.dies() {
			s.must(b)
		}
	}
	return true
}

// claim saves a token, and reports whether the job may begin.
func (s *site) claim() bool {
	found := s.tokens
	if s.fault == noToken {
		found = []catalog.OtherWriter{{Token: s.repository().Writer.Saved, Lineage: s.st.Lineage}}
		found = slices.DeleteFunc(found, func(t catalog.OtherWriter) bool { return t.Token.ID.IsZero() })
	}
	c := ClaimOf(s.st, s.repository(), found, s.id())
	if c.Other != nil {
		if s.mayWrite {
			s.breaks("the writer takes %+v for the token of another one", c.Other)
		}
		s.must(catalog.WriterFound{RepositoryJob: s.job(), Other: *c.Other})
		return false
	}
	if s.must(catalog.NextToken{RepositoryJob: s.job(), Token: c.Token}); s.dies() {
		return false
	}
	s.tokens = append(s.tokens[max(len(s.tokens)-3, 0):], catalog.OtherWriter{Token: c.Token, Lineage: s.st.Lineage})
	if s.writes(c.Token); s.dies() {
		return false
	}
	s.must(catalog.TokenSaved{RepositoryJob: s.job(), Token: c.Token})
	return !s.dies()
}

// do carries out a job, and returns the command that records it. That is nil if the leader has died.
func (s *site) do(j Job) catalog.Body {
	r, l := s.repository(), s.listing()
	switch j.Kind {
	case catalog.JobBackup:
		return s.backUp(j.Backup)
	case catalog.JobCheck:
		return s.check(j.Check)
	case catalog.JobRun:
		run := Run{ID: s.id().String(), Run: j.Run.ID, Order: r.Writer.Saved.Number}
		for _, b := range BackupsOfRun(s.st, r, l, run.Run) {
			run.Backups = append(run.Backups, b.BackupID)
		}
		if len(run.Backups) > 0 {
			s.runs = append(s.runs, run)
		}
		return catalog.RunSaved{RepositoryJob: s.job(), Run: run.Run, Volumes: len(run.Backups)}
	case catalog.JobPrune:
		if s.chance(10) {
			l = Listing{} // a NAS that is away for a moment
		}
		gone := Leftovers(s.st, r, l)
		s.runs = slices.DeleteFunc(s.runs, func(run Run) bool { return slices.Contains(gone, run.ID) })
		s.checkpoints = slices.DeleteFunc(s.checkpoints, func(c Backup) bool { return slices.Contains(gone, c.ID) })
		return catalog.PruneBackups{RepositoryJob: s.job(), Backups: Outdated(s.st, r, l, schedule.Trusted)}
	case catalog.JobDelete:
		for _, id := range j.Deletions {
			if s.remove(id); s.dies() {
				return nil
			}
		}
		return catalog.BackupsDeleted{RepositoryJob: s.job(), Backups: j.Deletions}
	}
	return catalog.RepositoryCleaned{RepositoryJob: s.job(), Full: j.Full}
}

func (s *site) backUp(w catalog.WantedBackup) catalog.Body {
	r, l := s.repository(), s.listing()
	saved := catalog.BackupSaved{RepositoryJob: s.job(), Snapshot: w.Snapshot}
	if _, ok := AlreadySaved(w, l); ok {
		return saved
	}
	s.must(catalog.BackupProgress{RepositoryJob: s.job(), Snapshot: w.Snapshot})
	b := s.snapshots[w.Snapshot]
	b.Backup = Describe(s.st, r, w, l)
	b.ID, b.isRotten = s.id().String(), s.chance(15)
	if s.chance(5) {
		s.checkpoints = append(s.checkpoints, b.Backup)
		return catalog.BackupProgress{RepositoryJob: s.job(), Snapshot: w.Snapshot, Offset: w.Offset + 1}
	}
	base, hasBase := BaseOf(s.st, r, w, l)
	than := s.snapshots[base.Snapshot].content
	if i := slices.IndexFunc(s.backups, func(o stored) bool { return o.name == b.name }); s.fault == baseByName &&
		!hasBase && i >= 0 {
		base, hasBase = s.backups[i].Backup, true // and what has changed is all that was ever written
	}
	if saved.Figures.Full = !hasBase; hasBase {
		if !s.st.HasSnapshot(base.BackupID) && s.fault != baseByName {
			s.breaks("invariant 34: the snapshot of the base is gone")
		}
		for i, old := range s.find(base.BackupID).content {
			if b.content[i] == than[i] {
				b.content[i] = old
			}
		}
		b.isRotten = b.isRotten || s.find(base.BackupID).isRotten
	}
	if s.dies() { // before the flush
		if s.fault == manifestFirst {
			s.save(b, false)
		}
		return nil
	}
	s.save(b, true)
	return saved
}

func (s *site) check(c Check) catalog.Body {
	var failed []catalog.BackupID
	for _, id := range slices.Concat(c.New, c.Last) {
		switch b := s.find(id); {
		case s.fault == pruneBeforeCheck && slices.Contains(c.New, id): // it is checked with the others, later
		case b == nil || b.isRotten:
			failed = append(failed, id)
		default:
			b.isProved = true
		}
	}
	older, uncleared := c.OlderBackups(s.repository(), s.listing())
	for _, id := range older {
		if b := s.find(id); b != nil && b.isRotten {
			failed = append(failed, id)
		}
	}
	return c.Outcome(s.job(), append(failed, uncleared...))
}

// restore goes on with each restore for one block.
func (s *site) restore() {
	for _, v := range DueRestores(s.st, s.now) {
		g, it := v.Restoring, catalog.RestoreJob{Epoch: s.st.Epoch, Volume: v.ID, Lineage: v.Lineage}
		b, data := s.find(g.Backup), s.live[v.ID]
		switch {
		case b == nil: // another cluster has deleted it
			s.must(catalog.RestoreFailed{RestoreJob: it, Cause: catalog.CauseDamaged})
		case g.Offset == int64(len(data)):
			if s.must(catalog.RestoreDone{RestoreJob: it}); data != b.content {
				s.breaks("invariant 40: %s has %v, and its backup %v", v.Name, data, b.content)
			}
		default:
			data[g.Offset] = b.content[g.Offset]
			if s.live[v.ID] = data; !s.dies() {
				s.must(catalog.RestoreProgress{RestoreJob: it, Offset: g.Offset + 1})
			}
		}
	}
}

// export tries to give a volume to a host.
func (s *site) export(v catalog.Volume) {
	if s.fault == exportedTooEarly && v.Restoring != nil {
		st := *s.st
		st.Exports = map[ids.Volume]catalog.Export{v.ID: {Volume: v.ID}}
		s.st = &st
	}
	_ = s.propose(catalog.SetExport{Epoch: s.st.Epoch, Export: catalog.Export{Volume: v.ID}}) // look judges it
}
