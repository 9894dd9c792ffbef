package site

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Run describes the backup run from which a site is restored, and the other contents of its repository.
type Run struct {
	Origin
	Site    Site
	Name    string
	Time    time.Time    // the instant of the run's own backups
	Runs    []Instant    // all complete runs of the repository
	Named   []string     // the ids of the backups that the run names
	Backups []api.Backup // all backups of the repository
	// PassedOver names a newer run that was not taken, because it would restore volumes that were backed up together
	// from different instants.
	PassedOver string
	// ForGuests is the name of this run if the admin must pass it to pmsapp-guests by --run. That program would
	// otherwise choose another run, whose disks would not match the restored volumes.
	ForGuests string
}

// Options are the choices of the admin.
type Options struct {
	Incomplete bool // zeros may take the place of chunks that cannot be read
	Retry      bool // the restores of volumes that have failed are tried again
	Widens     bool // volumes that the restore does not create get the access that they had at the time of the run
	// Record is the restore that the plan belongs to, or nil. IsContinued says that no admin orders anything now, so
	// that only the steps which Record owes are carried out.
	Record      *catalog.SiteRestore
	IsContinued bool
}

// Continuing returns the options with which a recorded restore goes on.
func Continuing(record *catalog.SiteRestore) Options {
	return Options{Incomplete: record.Incomplete, Record: record, IsContinued: true}
}

// Fill asks for a volume that is filled from a backup, and gets its exports when the restore completes. If the volume
// exists, its restore is tried again.
type Fill struct {
	Volume                // with the id that it is to have
	Backup     api.Backup `json:"Backup"`
	Incomplete bool       `json:"Incomplete"`
	// HasForeignID says that another cluster has a volume with that id.
	HasForeignID bool `json:"HasForeignID"`
}

// loss says what the admin lacks if a step is skipped, as far as that makes the restore fail.
type loss int

const (
	lostData       loss = iota + 1 // a volume that has a backup
	lostAccess                     // an export of a volume that the restore has created
	withheldAccess                 // an export that waits for the confirmation that the former cluster is off
)

// step is one line of a plan.
type step struct {
	api.SiteStep
	// The field do describes the call that executes a planned step. It is a Fill, a groupMemberStep, an api.NewHost, an
	// api.NewLUN, an api.NewMap, a shareRuleStep, a catalog.Schedule or a settingStep. It is nil if there is nothing to
	// execute now, for example while the step waits for another step.
	do   any
	loss loss
}

// key identifies a step within a plan.
func (s step) key() string { return s.Kind + " " + s.Name }

type groupMemberStep struct {
	group string
	api.GroupMember
}

type shareRuleStep struct {
	share string
	api.ShareRule
}

// planner compares a run with a cluster.
type planner struct {
	Run
	Options
	Cluster
	ctx context.Context
	st  *catalog.State
	// the results of the steps that this call has carried out, by their keys
	tried map[string]error

	revoked         grants.Record
	consents        []catalog.StepID // to the return of revoked access, which this call has accepted
	steps           []step
	notes           []string
	restoredBackups map[string]*api.Backup // the backups of the volumes that are not skipped, by the old ids
	refusedHosts    map[string]bool        // the hosts that are refused, or whose names stand for other machines here
	needsMode       bool                   // some volume has another cluster's id, and waits for the confirmation
}

func (p *planner) repository() catalog.Repository { return p.st.Repositories[p.Repository] }

// plan computes the steps of the restore, in the order of their execution, and the notes for the admin.
func (p *planner) plan() *planner {
	p.refusedHosts, p.restoredBackups = map[string]bool{}, map[string]*api.Backup{}
	p.revoked = grants.RecordOf(p.st)
	backups := p.chooseBackups()
	p.planGroupsAndHosts(backups)
	for _, v := range p.volumes(backups) {
		p.planVolume(v, backups[v.ID.String()])
	}
	for _, x := range p.Site.Schedules {
		p.planSchedule(x)
	}
	if p.planSiteSettings(); p.Site.Cluster.IsZero() {
		p.note(notRecorded)
	}
	p.noteMode()
	p.noteGuests()
	return p
}

// addStep appends a step. A planned one gets another state if it was tried already, or the record rules it out.
func (p *planner) addStep(kind, name, state, why string, do any) *step {
	s := step{SiteStep: api.SiteStep{Kind: kind, Name: truncateName(name), State: state, Why: why}, do: do}
	if state == api.StepPlanned {
		if instead, reason := p.ruleOut(s); instead != "" {
			s.State, s.Why, s.do = instead, reason, nil
		}
	}

	p.steps = append(p.steps, s)

	return &p.steps[len(p.steps)-1]
}

// truncateName cuts a name from site.json to a length that people can read.
func truncateName(name string) string { return fmt.Sprintf("%.400s", name) }

// textWithHint returns the text of an error with its hint.
func textWithHint(err error) string {
	if _, hint := fault.Of(err); hint != "" {
		return fmt.Sprintf("%.1000s (%s)", err, hint)
	}
	return fmt.Sprintf("%.1000s", err)
}

// chooseBackups maps the id of each volume to the backup from which it is restored. That is the backup that the run
// lists, or else the newest backup that is not later than the run, or else the one from which it was restored.
func (p *planner) chooseBackups() map[string]*api.Backup {
	all, named := map[string]*api.Backup{}, map[string]bool{}
	for _, id := range p.Named {
		named[id] = true
	}
	for _, b := range p.Backups {
		had := all[b.VolumeID]
		if named[b.ID] || !b.Time.After(p.Time) && (had == nil || !named[had.ID] && b.Time.After(had.Time)) {
			all[b.VolumeID] = &b
		}
	}

	byID := map[string]*api.Backup{}
	for _, b := range p.Backups {
		byID[b.ID] = &b
	}
	for _, v := range p.Site.Volumes {
		if origin := byID[v.RestoredFrom.String()]; origin != nil && all[v.ID.String()] == nil {
			all[v.ID.String()] = origin
		}
	}

	return all
}

// volumes returns the volumes in site.json, and the volumes that only appear in the run's list of backups. The latter
// exist if site.json is damaged.
func (p *planner) volumes(backups map[string]*api.Backup) []Volume {
	var more []Volume
	for _, b := range backups {
		id, err := ids.Parse(b.VolumeID)
		if _, known := p.Site.Volume(ids.Volume(id)); err == nil && !known && slices.Contains(p.Named, b.ID) {
			more = append(more, Volume{ID: ids.Volume(id), Name: b.Volume})
		}
	}
	slices.SortFunc(more, func(a, b Volume) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID.String(), b.ID.String()))
	})
	return slices.Concat(p.Site.Volumes, more)
}

// planVolume plans a volume, and the exports that give hosts access to it. b is nil if it has no backup.
func (p *planner) planVolume(v Volume, b *api.Backup) {
	old := v.ID
	v.ID, v.Predecessors = p.idOf(v), p.predecessorsOf(v)
	_, hasForeignID := p.IDFor(p.st, old)
	kind := "volume"
	if there := p.st.Volumes[v.ID]; there.Share || b != nil && b.Share || len(v.Rules) > 0 {
		kind = "share"
	}
	_, exists := p.st.Volumes[v.ID]
	_, taken := p.st.VolumeNamed(v.Name)
	job := p.RestoreJobOf(p.st, p.st.Volumes[v.ID])
	filling := job != nil
	_, wasTried := p.tried[step{Kind: kind, Name: truncateName(v.Name)}.key()]

	// For a volume that this restore does not create, all access that it lacks needs an acceptance anyway.
	var revoked []accessStep
	if !exists || filling || p.Record.Owes(fillID(v.ID)) {
		v, revoked = p.withoutRevoked(v)
	}

	var s *step
	switch {
	case exists && !filling:
		s = p.addStep(kind, v.Name, api.StepDone, "", nil)
	case filling && job.State != api.JobFailed && (!job.Retrying || !p.Retry || b == nil || wasTried):
		s = p.addStep(kind, v.Name, api.StepRestoring, "", nil)
		if job.Retrying { // The job makes another attempt by itself.
			s.Why = job.Why
		}
		s.Job = job.ID
	case filling && (!p.Retry || b == nil || wasTried):
		s = p.addStep(kind, v.Name, api.StepFailed, job.Why, nil)
	case b == nil:
		s = p.addStep(kind, v.Name, api.StepSkipped, "the repository has no backup of it", nil)
	case !exists && taken:
		s = p.addStep(kind, v.Name, api.StepSkipped,
			"this cluster has another volume of that name: rename that one, and "+
				"repeat the restore", nil)
	default:
		f := Fill{Volume: p.Fit(v), Backup: *b, Incomplete: p.Incomplete, HasForeignID: hasForeignID}
		f.Maps = slices.DeleteFunc(slices.Clone(v.Maps), func(m api.NewMap) bool { return p.refusedHosts[m.Host] })
		if p.lacksHostOf(v) {
			f.Export, f.HostExport = nil, nil
		}
		s = p.addStep(kind, v.Name, api.StepPlanned, "", f)
	}
	if b != nil && s.State != api.StepSkipped {
		p.restoredBackups[b.VolumeID] = b
		s.Size, s.Why = b.Size, cmp.Or(s.Why, p.differences(*b, v.ID != old && !p.IsTrial(p.st)))
	}
	if b != nil && s.State == api.StepSkipped {
		s.loss = lostData
	}

	own := s.SiteStep
	isWithheld := p.st.IsWithheld(p.st.Volumes[v.ID])
	if !exists && own.State == api.StepPlanned {
		isWithheld = hasForeignID && p.NeedsConfirmation(p.st)
	}
	p.needsMode = p.needsMode || isWithheld

	p.planVolumeSettings(v, old, own) // before hosts get the volume, where that is possible
	p.planAccess(v, own.State, isWithheld)

	for _, a := range revoked {
		p.addStep(a.kind, a.name, api.StepSkipped, needsConsent, nil)
	}
}

// predecessorsOf returns the volumes from which a volume of the old site descends. Older runs name only its backup.
func (p *planner) predecessorsOf(v Volume) []ids.Volume {
	if len(v.Predecessors) > 0 || v.RestoredFrom.IsZero() {
		return v.Predecessors
	}

	for _, b := range p.Backups {
		id, err := ids.Parse(b.VolumeID)
		if err == nil && b.ID == v.RestoredFrom.String() {
			return []ids.Volume{ids.Volume(id)}
		}
	}

	return nil
}

// differences describes how a volume that is restored from b differs from what the site had at the time of the run.
func (p *planner) differences(b api.Backup, newID bool) string {
	var all []string
	if other := p.otherInstant(b); other != "" {
		all = append(all, other)
	}
	if b.FailedCheck {
		all = append(all, "its backup has failed a check")
	}
	if b.Unreadable > 0 {
		all = append(all, "its backup is corrupt, and has zeros where no replica could be read")
	}
	if newID {
		all = append(all, "its serial number is a new one, because this cluster has deleted the old volume")
	}
	return strings.Join(all, "; ")
}

func reasonIf(is bool, reason string) string {
	if is {
		return reason
	}
	return ""
}
