package health

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file says what a problem means for guests, and which guests it concerns.

// reassurance returns the sentence that says which guests are not hit by the most urgent problem, or "". An admin who
// reads that a node or a disk is dead first wants to know that.
func (f Facts) reassurance(safety Safety, p *warning.Problem) string {
	stopped, held, changing := f.describeUnavailable()
	switch paused := slices.Concat(stopped, held); {
	case !f.Leading, len(changing)+len(f.WithoutPath)+len(f.currentWhatIfCluster().Evaluate().Failing) > 0,
		f.Virtual != "" && !f.Bound, f.servesSharesInstead() != "":
	case safety == Stopped && len(paused) > 0 && len(f.guestNames(paused)) < len(f.guestNames(volumeNames(f.Volumes))):
		return "The others keep running."
	case safety == Stopped, len(f.Volumes) == 0:
	case p.Cause.Kind == warning.NodeOffline.Kind:
		return "Guests on other hosts keep running."
	case p.Cause.Kind == warning.PoolFailed.Kind, p.Cause.Kind == warning.PoolInactive.Kind:
		return "Guests keep running."
	}
	return ""
}

// Impact says what has stopped in the cluster, or would stop if a node died. It has no good news while one of the
// present warnings is critical.
func (f Facts) Impact(all []warning.Warning) string { return f.describeImpact(all).Text }

// EffectOf says what a problem means for guests. The parameter all has the present warnings, after Judge.
func (f Facts) EffectOf(p *warning.Problem, all []warning.Warning) string {
	stops := func(w warning.Warning) bool { return w.Problem == p && f.urgencyOf(w) == urgencyStopped }
	if slices.ContainsFunc(all, stops) {
		if h := f.whatStops(); h.Safety == Stopped {
			return fitSentences(h.Text, f.reassurance(Stopped, p))
		}
	}
	if n, _ := f.nodeNamed(p.Cause.Subject.Name); p.Cause.Kind == warning.NodeOffline.Kind && n.Role == Witness {
		return "This does not stop guests, because a witness stores no data. But its vote is missing."
	}
	if a, is := p.Cause.Args.(warning.LinkEnds); is && p.Cause.Kind == warning.DownLink.Kind &&
		!a.Separated && !a.Bypassed && !a.ToWitness && !a.OnlyUDP {
		return "This does not stop guests. The two nodes use another network, which may be slower."
	}
	if a, _ := p.Cause.Args.(warning.Finding); a.About == configuredCertificate || a.About == uploadedCertificate {
		return "This does not stop guests. Browsers and programs refuse a certificate that is not valid."
	}
	return p.Cause.Effect()
}

// GuestsOf names the guests that a problem concerns: those that one of its warnings is about, and those with a replica
// on the disk that is its cause. The parameter all has the present warnings, after Judge.
func (f Facts) GuestsOf(p *warning.Problem, all []warning.Warning) []string {
	var volumes []string
	members := slices.DeleteFunc(slices.Clone(all), func(w warning.Warning) bool { return w.Problem != p })
	for _, w := range append(members, p.Cause) { // the cause may be a risk, which has no warning
		switch s := w.Subject; s.Type {
		case warning.OfVolume:
			volumes = append(volumes, s.Name)
		case warning.OfPool:
			volumes = append(volumes, f.volumesInPool(s)...)
		}
		var disk warning.Disk
		switch a := w.Args.(type) {
		case warning.DiskFailure:
			disk = a.Disk
		case warning.Wear:
			disk = a.Disk
		case warning.WornPair:
			disk = a.First.Disk
		case warning.JobFailure, warning.LateBackups, warning.Writer:
			volumes = append(volumes, f.volumesSentTo(w.Subject)...)
		}
		for _, path := range disk.Pools {
			volumes = append(volumes, f.volumesInPool(warning.Pool(path, disk.Node))...)
		}
	}
	return f.guestNames(volumes)
}

// GuestsOn names the guests that have a replica in a pool.
func (f Facts) GuestsOn(node, path string) []string {
	return f.guestNames(f.volumesInPool(warning.Pool(path, node)))
}

func (f Facts) volumesInPool(s warning.Subject) []string {
	if p := f.poolAt(s); !p.ID.IsZero() {
		return volumeNames(f.volumesOn(p.Node, p.ID))
	}
	return nil
}

// volumesSentTo names the volumes that schedules back up to a subject, if that is a repository.
func (f Facts) volumesSentTo(s warning.Subject) (names []string) {
	r, err := f.State.RepositoryNamed(s.Name)
	if err != nil || s.Type != warning.OfRepository {
		return nil
	}
	for _, x := range f.State.SchedulesByName() {
		for _, v := range f.Volumes {
			if x.SendsTo(r.ID) && x.Covers(f.State.Volumes[v.ID]) {
				names = append(names, v.Name)
			}
		}
	}
	return names
}

func volumeNames(all []Volume) (names []string) {
	for _, v := range all {
		names = append(names, v.Name)
	}
	return names
}

// Summary returns the headline's sentence for a single warning.
func (f Facts) Summary(w warning.Warning) string {
	b := f.briefOf(w)
	return humanize.Capital(cmp.Or(b.Who, f.subjectName(w.Subject)) + " " + b.Summary + ".")
}

// GoodNews returns the clause that reports the end of a warning, as in "node b is online again". A warning also ends
// when its subject is removed, or cannot be observed any more. The clause then says that, and claims no recovery.
func (f Facts) GoodNews(w warning.Warning) string {
	s, who := w.Subject, f.subjectName(w.Subject)
	exists, isObserved := true, true
	switch s.Type {
	case warning.OfNode:
		n, isMember := f.nodeNamed(s.Name)
		exists, isObserved = isMember, n.State == Alive
	case warning.OfPool:
		n, _ := f.nodeNamed(s.Node)
		if isObserved = n.State == Alive; w.Kind != warning.PoolUnused.Kind {
			exists, isObserved = f.poolAt(s).ID != ids.Pool{}, isObserved && f.poolAt(s).State == PoolOK
		}
	case warning.OfVolume:
		v := f.volumeNamed(s.Name)
		exists = v.Name != "" || w.Kind == warning.LeftoverReplica.Kind || w.Kind == warning.CloneSource.Kind
		isObserved = w.Kind != warning.ReplicaMissing.Kind ||
			!slices.ContainsFunc(v.Replicas, func(r Replica) bool { return r.Plan == Stays && !f.isGood(r) })
	case warning.OfLink:
		a, _ := f.nodeNamed(s.Name)
		b, _ := f.nodeNamed(s.Node)
		isObserved = a.State == Alive && b.State == Alive
	case warning.OfRepository:
		_, err := f.State.RepositoryNamed(s.Name)
		exists = err == nil
	case warning.OfConnector:
		_, exists = f.State.Connectors[s.Name]
	}
	switch news := w.Kind.Resolved(who); {
	case !exists && s.Type == warning.OfVolume:
		return who + " is deleted or renamed"
	case !exists:
		return who + " is removed from the cluster"
	case isObserved && news != "":
		return news
	}
	return "the warning " + string(w.Kind) + " about " + who + " is no longer raised"
}
