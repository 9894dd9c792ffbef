package controller

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// snapshotJob is a request for snapshots of some volumes at one instant, with the attempts to fulfil it. In an attempt,
// all replicas keep their content of one instant, which is called a snapshot point. When they have it durably, a
// catalog command (TakeSnapshot) turns the points into snapshots. Only the oldest request has an attempt under way. See
// "Snapshots" in DESIGN.md.
type snapshotJob struct {
	requests []uint64 // the numbers of the callers' requests that wait for the answer
	// If the field base is set, the job makes no snapshot. It makes a temporary snapshot point, which the incremental
	// transfers in that transferQueue use as their base.
	base         *transferQueue
	request      Snapshot
	arrivedAt    time.Duration // Core's time when the request came; the wall clock then showed request.Now
	until        time.Duration // no attempt begins after this time; 0: the request is not the oldest yet
	retry        backoff       // the pause between attempts, and between proposals of one attempt
	err          error         // why the last attempt failed
	fullFailures int           // how many attempts have failed because a pool was full

	// The present attempt.

	state      snapshotJobState
	step       mirror.PointStep       // the step that the mirrors were last asked to do
	unfinished []ids.Volume           // the volumes whose mirrors have not finished that step
	points     []catalog.SettledPoint // the snapshot points of the attempt, one for each volume
	instant    time.Duration          // when all writes were held: the snapshots have the content of this moment
	command    catalog.TakeSnapshot   // the command that is proposed when all snapshot points are durable
}

// snapshotJobState says how far an attempt to make snapshots has come.
type snapshotJobState uint8

const (
	jobWaiting      snapshotJobState = iota // no attempt is under way
	jobMakingPoints                         // the mirrors make the snapshot points: step says how far they are
	jobCommitting                           // all snapshot points are durable; command is to be proposed, perhaps again
	jobProposed                             // command is proposed, and its outcome is not known yet
	jobEnding                               // the attempt has succeeded, and the mirrors are told that it is over
	jobFailed                               // the attempt has failed, and the mirrors are told that it is over
)

const (
	// snapshotRetryPeriod is how long new attempts may begin after the first one. After that the request fails.
	snapshotRetryPeriod = 20 * time.Second
	// These are the timeouts of the steps that make a snapshot point. prepareWithin is for the first step, in which a
	// mirror makes the members of its volume equal. saveWithin replaces it if one of the volumes is a share, whose file
	// tree is saved in that step. settleWithin is for making the point durable.
	prepareWithin, saveWithin, settleWithin = 10 * time.Second, 2 * time.Minute, 30 * time.Second
	maxSnapshotJobs                         = 64 // how many requests may wait
	// timePerVolume is added to prepareWithin, saveWithin and settleWithin for each volume of a request beyond the
	// first. The nodes throttle the work on snapshot points, and a hard disk manages only a few volumes per second.
	timePerVolume = time.Second
	// maxFullSnapshotAttempts is how many attempts may fail because a pool is full before the request fails.
	maxFullSnapshotAttempts = 6
)

// SnapshotWithin returns how long the caller of Controller.Snapshot should wait for a snapshot of some volumes.
func SnapshotWithin(volumes int) time.Duration { return timeoutForVolumes(saveWithin, 2*volumes-1) }

// timeoutForVolumes returns the timeout for a step of several volumes. The parameter one is the timeout for a single
// volume.
func timeoutForVolumes(one time.Duration, volumes int) time.Duration {
	return one + time.Duration(volumes-1)*timePerVolume
}

// hasVolume tells whether the attempt is about a volume.
func (t *snapshotJob) hasVolume(v ids.Volume) bool {
	return slices.ContainsFunc(t.points, func(x catalog.SettledPoint) bool { return x.Volume == v })
}

// isUsing tells whether a snapshot of a volume is being made, or is being sent to a replica.
func (s *snapshotManager) isUsing(v ids.Volume) bool {
	return s.transfers[v].isSending() || slices.ContainsFunc(s.jobs, func(t *snapshotJob) bool {
		return t.state != jobWaiting && t.hasVolume(v)
	})
}

// queueSnapshot adds a request for snapshots to the queue. Requests of admins and schedules are served before snapshot
// points that transfers need as their base.
func (s *snapshotManager) queueSnapshot(ev Snapshot) {
	s.setClock(ev.Now)
	refuse := func(err error) { s.emit(Reply{Request: ev.Request, Err: err}) }
	switch {
	case s.epoch == 0:
		refuse(ErrNotLeading)
		return
	case len(ev.Volumes) == 0 || ev.Template.Group.IsZero():
		refuse(fmt.Errorf("%w: a snapshot of no volume", ErrInvalid))
		return
	}
	if made := s.view.SnapshotGroup(ev.Template.Group); len(made) > 0 {
		s.emit(Reply{Request: ev.Request, Snapshots: made})
		return
	}
	for _, t := range s.jobs {
		// A refused request stays in the queue until its mirrors have ended the attempt. Its caller may have sent it
		// again by then, leaving out the volume that caused the failure.
		if t.request.Template.Group == ev.Template.Group && (len(t.requests) > 0 || slices.Equal(t.request.Volumes,
			ev.Volumes)) {
			t.requests = append(t.requests, ev.Request)
			return
		}
	}
	if len(s.jobs) >= maxSnapshotJobs {
		refuse(fmt.Errorf("%w: %d snapshots wait", ErrBusy, maxSnapshotJobs))
		return
	}
	at := slices.IndexFunc(s.jobs, func(t *snapshotJob) bool { return t.base != nil && t.until == 0 })
	if at < 0 {
		at = len(s.jobs)
	}
	s.jobs = slices.Insert(s.jobs, at, &snapshotJob{requests: []uint64{ev.Request}, request: ev, arrivedAt: s.now})
}

// driveSnapshotJobs advances the first snapshot request in the queue: it begins an attempt, proposes the finished
// snapshot points to the catalog, or fails the request when its time is up.
func (s *snapshotManager) driveSnapshotJobs() {
	for len(s.jobs) > 0 {
		t := s.jobs[0]
		switch {
		case t.state == jobCommitting && s.isSettingWhole(t):
			return // when the SetCompleteSnapshots is decided, this function is called again
		case t.state == jobCommitting && s.now >= t.retry.next:
			t.state = jobProposed
			s.core.propose(t.command, func(ev Decided) { s.snapshotDecided(t, ev.Err) })
			return
		case t.state == jobCommitting:
			s.wakeAt(t.retry.next)
			return
		case t.state != jobWaiting:
			return // the mirrors, or the catalog, will answer
		case len(t.requests) == 0 && t.base == nil:
			s.jobs = s.jobs[1:]
		case t.until == 0:
			t.until = s.now + snapshotRetryPeriod
		case s.now >= t.until:
			s.replyToJob(t, nil, fmt.Errorf("%w: %w", ErrNoSnapshot, t.err))
		case s.now < t.retry.next:
			s.wakeAt(t.retry.next)
			return
		default:
			s.trySnapshot(t)
		}
	}
}

// trySnapshot begins an attempt to make the job's snapshots. If that is impossible, it fails the job or, after a
// temporary error, schedules a retry.
func (s *snapshotManager) trySnapshot(t *snapshotJob) {
	err, isFinal := s.beginAttempt(t)
	switch {
	case err == nil:
	case t.base != nil:
		s.endBase(t, err)
	case isFinal:
		s.replyToJob(t, nil, err)
	default:
		t.err = err
		t.retry.increase(s.now, s.cfg.RetryMin, s.cfg.RetryMax)
	}
}

// beginAttempt checks that the job's volumes can have a snapshot, and asks their mirrors to prepare a snapshot point.
// If isFinal is true, the error is permanent, so the attempt is not retried.
func (s *snapshotManager) beginAttempt(t *snapshotJob) (err error, isFinal bool) {
	if t.request.IsNameChosen {
		t.request.Template.Name = s.freeName(t.request.Template.Name, t.request.Volumes)
	}
	command := t.request.Template
	command.Epoch, command.Time = s.epoch, t.request.Now
	t.points = t.points[:0]
	within := prepareWithin
	for _, id := range t.request.Volumes {
		tv := s.byID[id]
		if tv == nil {
			return blameVolumes(ErrUnknownVolume, id), true
		}
		if err, isFinal := s.core.maySnapshot(tv); err != nil {
			return blameVolumes(err, id), isFinal
		}
		point := catalog.SettledPoint{ID: s.pointID(t, id), Volume: id, Version: tv.Version}
		t.points = append(t.points, point)
		if tv.Share {
			point.Files, within = placeholderFileTree(), saveWithin // assume that its file tree can be saved
		}
		for _, p := range tv.InSync { // assume that all members will have the snapshot point durably
			point.Settled = append(point.Settled, p.Pool)
		}
		command.Points = append(command.Points, point)
	}
	if t.base == nil {
		if err := s.predictRejection(t, command); err != nil {
			return err, true
		}
	}
	t.state = jobMakingPoints
	s.requestPointStep(t, mirror.PointPrepare, timeoutForVolumes(within, len(t.points)))
	return nil, false
}

// freeName returns name, with a number appended if one of the volumes has a snapshot of that name. Only one attempt is
// under way at a time, so no other job takes the result.
func (s *snapshotManager) freeName(name string, volumes []ids.Volume) string {
	isTaken := map[string]bool{}
	for _, v := range volumes {
		for _, x := range s.view.Snapshots[v] {
			isTaken[x.Name] = isTaken[x.Name] || !x.Hidden
		}
	}

	free := name
	for n := 2; isTaken[free]; n++ {
		free = fmt.Sprintf("%s-%d", name, n)
	}

	return free
}

// placeholderFileTree returns a dummy location of a share's file tree, for the dry run of TakeSnapshot before the tree
// is saved.
func placeholderFileTree() *catalog.TreeImageLocation {
	return &catalog.TreeImageLocation{Parts: []filetree.Span{{Len: filetree.Block}}, Size: filetree.Block, Clock: 1}
}

// pointID returns the id for a snapshot point. It differs for each volume and attempt. Nobody can guess it without
// knowing the random group id of the request.
func (s *snapshotManager) pointID(t *snapshotJob, v ids.Volume) (id ids.ID) {
	b := append(t.request.Template.Group[:], v[:]...)
	b = binary.BigEndian.AppendUint64(b, s.epoch)
	b = binary.BigEndian.AppendUint64(b, s.nextID())
	sum := sha256.Sum256(b)
	copy(id[:], sum[:])

	if t.base != nil {
		copy(id[:], temporaryPrefix)
	}

	return id
}

// requestPointStep asks the mirrors of all volumes to do a step.
func (s *snapshotManager) requestPointStep(t *snapshotJob, step mirror.PointStep, within time.Duration) {
	t.step, t.unfinished = step, make([]ids.Volume, 0, len(t.points))
	for _, x := range t.points {
		t.unfinished = append(t.unfinished, x.Volume)
		tv := s.byID[x.Volume]
		s.emit(StepSnapshotPoint{Volume: x.Volume, Epoch: s.epoch, Files: t.base == nil && tv != nil && tv.Share,
			Request: mirror.PointRequest{ID: x.ID, Step: step, Within: within}})
	}
}

// pointStepDone is called when a mirror has finished a step, or has failed. The next step begins when all mirrors have
// finished the present one (invariant 20).
func (s *snapshotManager) pointStepDone(ev PointStepDone) {
	if s.epoch != ev.Epoch || len(s.jobs) == 0 {
		return
	}
	t, x := s.jobs[0], ev.Report
	i := slices.IndexFunc(t.points, func(o catalog.SettledPoint) bool { return o.ID == x.ID })
	switch {
	case i < 0 || t.state == jobWaiting:
		return
	case t.state == jobMakingPoints && x.Err != nil:
		culprits := t.culprits(ev)
		err := blameVolumes(fmt.Errorf("%s: %w", s.core.volumeName(culprits[0]), x.Err), culprits...)
		if ev.Refused {
			s.replyToJob(t, nil, err)
		}
		s.failAttempt(t, err)
		return
	case x.Step != t.step:
		return
	}
	if x.Step == mirror.PointSettle {
		t.points[i].Settled, t.points[i].Files = x.Settled, ev.Files
	}
	if k := slices.Index(t.unfinished, ev.Volume); k >= 0 {
		if t.unfinished = slices.Delete(t.unfinished, k, k+1); len(t.unfinished) == 0 {
			s.nextPointStep(t)
		}
	}
}

// nextPointStep begins the next step, after all mirrors have finished the present one.
func (s *snapshotManager) nextPointStep(t *snapshotJob) {
	switch t.step {
	case mirror.PointPrepare:
		// The volume's version is taken from the catalog, not from the mirror. The mirror does not see every version,
		// because a change of the volume's size or of its replicas' places raises the version, too. If the in-sync set
		// changes before the command is applied, the command is rejected.
		for i, x := range t.points {
			if tv := s.byID[x.Volume]; tv != nil {
				t.points[i].Version = tv.Version
			}
		}
		s.requestPointStep(t, mirror.PointHold, s.cfg.SnapshotHold)
	case mirror.PointHold:
		t.instant = s.now
		s.requestPointStep(t, mirror.PointBegin, 0)
	case mirror.PointBegin:
		s.requestPointStep(t, mirror.PointSettle, timeoutForVolumes(settleWithin, len(t.points)))
	case mirror.PointSettle:
		if t.base != nil {
			s.endBase(t, nil)
			s.endAttempt(t, jobEnding)
			return
		}
		t.command = t.request.Template
		t.command.Epoch, t.command.Time = s.epoch, t.request.Now.Add(t.instant-t.arrivedAt)
		t.command.Points = slices.Clone(t.points)
		t.state, t.retry = jobCommitting, backoff{}
	case mirror.PointEnd:
		if t.state == jobFailed {
			for _, x := range t.points {
				s.refreshVolume(x.Volume) // its replicas may have a useless snapshot point, which is to be deleted
			}
		}
		t.state = jobWaiting
	}
}

// endAttempt tells the mirrors that the attempt is over.
func (s *snapshotManager) endAttempt(t *snapshotJob, how snapshotJobState) {
	t.state = how
	s.requestPointStep(t, mirror.PointEnd, 0)
}

// failAttempt ends an attempt that has failed. Another attempt follows, unless the request is too old.
func (s *snapshotManager) failAttempt(t *snapshotJob, err error) {
	t.err = err
	t.retry.increase(s.now, s.cfg.RetryMin, s.cfg.RetryMax)
	if t.base != nil { // no snapshot is deleted to free space for a base
		s.endBase(t, err)
	} else if errors.Is(err, peer.ErrNoSpace) {
		t.fullFailures++
		if t.fullFailures >= maxFullSnapshotAttempts {
			s.replyToJob(t, nil, err)
		} else {
			s.reclaimForPoints(t.points)
		}
	}
	s.endAttempt(t, jobFailed)
}

// sessionLost is called when the session with a node has ended. That aborts the present attempt if two conditions hold
// (invariant 20): the node has a member of one of the attempt's volumes, and the attempt has already held writes but
// not yet proposed the snapshots.
func (s *snapshotManager) sessionLost(n ids.Node) {
	if len(s.jobs) == 0 {
		return
	}
	t := s.jobs[0]
	if t.state != jobMakingPoints || t.step < mirror.PointHold {
		return
	}
	var there []ids.Volume
	for _, x := range t.points {
		if tv := s.byID[x.Volume]; tv != nil && hasPlaceOn(tv.InSync, n) {
			there = append(there, x.Volume)
		}
	}
	if len(there) > 0 {
		s.failAttempt(t, blameVolumes(mirror.ErrPointMemberLost, there...))
	}
}

// snapshotDecided is called with the outcome of the proposal that turns the points into snapshots.
func (s *snapshotManager) snapshotDecided(t *snapshotJob, err error) {
	made := s.view.SnapshotGroup(t.request.Template.Group)
	var rej *catalog.Rejection
	switch {
	case len(made) > 0: // by this proposal, or by an earlier one whose outcome was unknown
		s.logSnapshotsCreated(t)
		s.replyToJob(t, made, nil)
		how := jobFailed
		if slices.ContainsFunc(made, func(x catalog.Snapshot) bool { return x.ID == t.points[0].ID }) {
			how = jobEnding
		}
		s.endAttempt(t, how)
	case err == nil || errors.Is(err, catalog.ErrUnknown): // until it is decided, all snapshot points must stay
		t.state = jobCommitting
		t.retry.increase(s.now, s.cfg.RetryMin, s.cfg.RetryMax)
	case errors.As(err, &rej) && (rej.Why == catalog.WrongVersion || rej.Why == catalog.NoSuchVolume):
		s.failAttempt(t, s.explainRejection(t, err))
	default:
		err = s.explainRejection(t, err)
		s.replyToJob(t, nil, err)
		s.failAttempt(t, err)
	}
}

// logSnapshotsCreated writes an event about snapshots that an admin has made. Scheduled snapshots are not logged,
// because they would flood the event log.
func (s *snapshotManager) logSnapshotsCreated(t *snapshotJob) {
	if by := t.request.Template.By; by == catalog.BySchedule || by == catalog.ByStandby ||
		by == catalog.ByRecoveryPoint {
		return
	}
	one := t.request.Volumes[0]
	if len(t.request.Volumes) > 1 {
		one = ids.Volume{}
	}
	s.logEvent(event.SnapshotTaken, one, ids.Node{}, event.Args{Snapshot: t.request.Template.Name,
		Count: int64(len(t.request.Volumes))})
}

// replyToJob answers all callers who wait for these snapshots.
func (s *snapshotManager) replyToJob(t *snapshotJob, made []catalog.Snapshot, err error) {
	for _, id := range t.requests {
		s.emit(Reply{Request: id, Err: err, Snapshots: made})
	}
	t.requests = nil
}

// deleteSnapshot proposes to delete a snapshot from the catalog, and answers the request with the outcome.
func (s *snapshotManager) deleteSnapshot(ev DropSnapshot) {
	if s.epoch == 0 {
		s.emit(Reply{Request: ev.Request, Err: ErrNotLeading})
		return
	}
	x, isThere := snapshotIn(s.view, ev.Volume, ev.Snapshot)
	b := catalog.DropSnapshot{Epoch: s.epoch, Volume: ev.Volume, Snapshot: ev.Snapshot, Expired: ev.Expired}
	s.core.propose(b, func(d Decided) {
		if d.Err == nil && isThere && !ev.Expired {
			s.logEvent(event.SnapshotDropped, ev.Volume, ids.Node{}, event.Args{Snapshot: x.Name})
		}
		s.emit(Reply{Request: ev.Request, Err: d.Err})
	})
}
