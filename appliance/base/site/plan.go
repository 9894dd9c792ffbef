package site

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Run describes the backup run from which a site is restored, and the other contents of its repository.
type Run struct {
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
}

// Fill asks for a volume that is filled from a backup, and gets its exports when the restore completes. If the volume
// exists, its restore is tried again.
type Fill struct {
	Volume                // with the id that it is to have
	Backup     api.Backup `json:"Backup"`
	Incomplete bool       `json:"Incomplete"`
}

// step is one line of a plan.
type step struct {
	api.SiteStep
	// The field do describes the call that executes a planned step. It is a Fill, a groupMemberStep, an api.NewHost, an
	// api.NewLUN, an api.NewMap, a shareRuleStep, a catalog.Schedule or a settingStep. It is nil if there is nothing to
	// execute now, for example while the step waits for another step.
	do any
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

	steps           []step
	notes           []string
	restoredBackups map[string]*api.Backup // the backups of the volumes that are not skipped, by the old ids
	refusedHosts    map[string]bool        // the hosts that are refused, or whose names stand for other machines here
}

// plan computes the steps of the restore, in the order of their execution, and the notes for the admin.
func (p *planner) plan() *planner {
	p.refusedHosts, p.restoredBackups = map[string]bool{}, map[string]*api.Backup{}
	for _, g := range p.Site.Groups {
		p.planGroup(g)
	}
	for _, h := range p.Site.Hosts {
		p.planHost(h)
	}
	backups := p.chooseBackups()
	for _, v := range p.volumes(backups) {
		p.planVolume(v, backups[v.ID.String()])
	}
	for _, x := range p.Site.Schedules {
		p.planSchedule(x)
	}
	if p.planSiteSettings(); p.Site.Cluster.IsZero() {
		p.note(notRecorded)
	}
	p.noteGuests()
	return p
}

// addStep appends a step. If this call of the restore has already tried the step, and the plan still needs it, the step
// is marked as failed.
func (p *planner) addStep(kind, name, state, why string, do any) *step {
	s := step{api.SiteStep{Kind: kind, Name: truncateName(name), State: state, Why: why}, do}
	if err, again := p.tried[s.key()]; again && state == api.StepPlanned {
		s.State, s.Why, s.do = api.StepFailed, "it was tried, and is still not done", nil
		if err != nil {
			s.Why = textWithHint(err)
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

func (p *planner) planGroup(g api.AddressGroup) {
	for _, m := range g.Members {
		name := m.Name + " in " + g.Name
		if slices.ContainsFunc(p.st.AddressGroups[g.Name], func(o catalog.GroupMember) bool {
			return o.Name == m.Name
		}) {
			p.addStep("address-group", name, api.StepDone, "", nil)
		} else {
			p.addStep("address-group", name, api.StepPlanned, "", groupMemberStep{g.Name, m})
		}
	}
}

func (p *planner) planHost(h api.NewHost) {
	there, ok := p.st.Hosts[h.Name]
	switch {
	case !ok:
		p.refusedHosts[h.Name] = p.addStep("host", h.Name, api.StepPlanned, "", h).State == api.StepFailed
	case slices.ContainsFunc(there.IQNs, func(iqn string) bool { return !slices.Contains(h.IQNs, iqn) }):
		p.refusedHosts[h.Name] = true
		p.addStep("host", h.Name, api.StepSkipped, "this cluster has a host of that name with other initiators", nil)
	default:
		p.addStep("host", h.Name, api.StepDone, "", nil)
	}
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

// IDFor returns the id that a restored volume has in this cluster, or will get. That is the old id unless the cluster
// has deleted the volume with that id. In that case a new id is derived from the old one, so that a repeated restore
// finds its volume.
func IDFor(st *catalog.State, old ids.Volume) ids.Volume {
	for id := old; ; {
		if v, there := st.Volumes[id]; there && v.Hidden == nil || st.IsFreeID(id) {
			return id
		}
		sum := sha256.Sum256(slices.Concat([]byte("restored volume "), st.Cluster[:], id[:]))
		if id = ids.Volume(sum[:]); old.HasExtendedNAA() {
			id = id.WithExtendedNAA()
		}
	}
}

// planVolume plans a volume, and the exports that give hosts access to it. b is nil if it has no backup.
func (p *planner) planVolume(v Volume, b *api.Backup) {
	old := v.ID
	v.ID = IDFor(p.st, old)
	kind := "volume"
	if there := p.st.Volumes[v.ID]; there.Share || b != nil && b.Share || len(v.Rules) > 0 {
		kind = "share"
	}
	_, exists := p.st.Volumes[v.ID]
	_, taken := p.st.VolumeNamed(v.Name)
	job := p.RestoreJobOf(p.st, p.st.Volumes[v.ID])
	filling := job != nil
	_, wasTried := p.tried[step{Kind: kind, Name: truncateName(v.Name)}.key()]
	var s *step
	switch {
	case exists && !filling:
		s = p.addStep(kind, v.Name, api.StepDone, "", nil)
	case filling && !job.HasFailed():
		s = p.addStep(kind, v.Name, api.StepRestoring, "", nil)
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
		f := Fill{p.Fit(v), *b, p.Incomplete}
		f.Maps = slices.DeleteFunc(slices.Clone(v.Maps), func(m api.NewMap) bool { return p.refusedHosts[m.Host] })
		if p.lacksHostOf(v) {
			f.Export, f.HostExport = nil, nil
		}
		s = p.addStep(kind, v.Name, api.StepPlanned, "", f)
	}
	if b != nil && s.State != api.StepSkipped {
		p.restoredBackups[b.VolumeID] = b
		s.Size, s.Why = b.Size, cmp.Or(s.Why, p.differences(*b, v.ID != old))
	}
	own := s.SiteStep
	p.planVolumeSettings(v, old, own) // before hosts get the volume, where that is possible
	p.planAccess(v, own.State)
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

// planAccess plans the iSCSI export, the LUN mappings and the NFS export rules of a volume. Normally the catalog
// creates them by itself when the restore of the volume completes (invariant 40). Only those that it could not create
// need an API call of their own, whose error then shows the reason. The parameter state is the state of the step that
// restores the volume itself.
func (p *planner) planAccess(v Volume, state string) {
	add := func(kind, name string, exists bool, obstacle string, do any) {
		switch {
		case state == api.StepSkipped || state == api.StepFailed:
			p.addStep(kind, name, api.StepSkipped, "its volume is not restored", nil)
		case exists:
			p.addStep(kind, name, api.StepDone, "", nil)
		case obstacle != "":
			p.addStep(kind, name, api.StepSkipped, obstacle, nil)
		case state == api.StepDone:
			p.addStep(kind, name, api.StepPlanned, "", do)
		default:
			p.addStep(kind, name, api.StepPlanned, "", nil)
		}
	}
	const otherwise = "hosts get the volume in another way in this cluster"
	id, maps := v.ID.String(), p.st.Maps[v.ID]
	_, exported := p.st.Exports[v.ID]
	if e := v.ExportIn(p.st); e != nil {
		add("export", v.Name, exported, cmp.Or(reasonIf(p.lacksHostOf(v), "one of its hosts is not restored"),
			reasonIf(len(maps) > 0, otherwise)), e.LUN(id))
	}
	for _, m := range v.Maps {
		m.Volume = id
		if m.LUN != nil && p.st.LUNsOf(m.Host, v.ID).WasOtherVolume(*m.LUN) {
			m.LUN = nil // The host may still use this LUN number for another volume, so a new one is chosen.
		}
		add("map", v.Name+" to "+m.Host, slices.ContainsFunc(maps, func(o catalog.Mapping) bool {
			return o.Host == m.Host
		}),
			cmp.Or(reasonIf(p.refusedHosts[m.Host], "its host is not restored"), reasonIf(exported, otherwise)), m)
	}
	for _, r := range v.Rules {
		clients, _ := api.ParseClients(r.Client) // If it is wrong, the step fails, and says why.
		add("share-rule", v.Name+" to "+r.Client, slices.ContainsFunc(p.st.Shares[v.ID].Rules,
			func(o catalog.ShareRule) bool { return o.Clients == clients }), "", shareRuleStep{id, r})
	}
}

// lacksHostOf tells whether a volume's export names a host that is missing, or is another machine in this cluster.
func (p *planner) lacksHostOf(v Volume) bool {
	e := v.ExportIn(p.st)

	return e != nil && slices.ContainsFunc(e.Hosts, func(name string) bool { return p.refusedHosts[name] })
}

func reasonIf(is bool, reason string) string {
	if is {
		return reason
	}
	return ""
}
