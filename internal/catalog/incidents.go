package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file has the incidents of volumes. An incident is a warning that lasts until an admin acknowledges it.

// IncidentKind says what has happened to a volume. It is also the kind of the warning.
type IncidentKind string

// These are the kinds of incidents.
const (
	// UnusualRewrite says that hosts have overwritten a volume far faster than is usual for it.
	UnusualRewrite IncidentKind = "unusual-rewrite"
	// LocksStopped says that another locked snapshot would leave too little space for a rollback.
	LocksStopped IncidentKind = "locks-stopped"
	// SnapshotsLost says that a full pool has deleted snapshots (DropSnapshot.ForSpace).
	SnapshotsLost IncidentKind = "snapshots-lost"
)

// IncidentKinds returns all kinds of incidents.
func IncidentKinds() []IncidentKind {
	return []IncidentKind{UnusualRewrite, LocksStopped, SnapshotsLost}
}

// Incident is the newest occurrence of one kind for one volume. It stays in the catalog after its acknowledgement,
// until the next one replaces it or the volume is purged.
type Incident struct {
	Kind     IncidentKind `json:"Kind"`
	Volume   ids.Volume   `json:"Volume"`
	Time     time.Time    `json:"Time"`               // when it was first recorded
	Count    int          `json:"Count"`              // how often it was recorded before its acknowledgement
	Snapshot string       `json:"Snapshot,omitempty"` // the snapshot that it concerns, by its name at that time
	// Since is the time of the last snapshot before an unusual rewrite. Bytes were overwritten since then, and at most
	// UsualBytes between two earlier snapshots.
	Since      time.Time `json:"Since,omitzero"`
	Bytes      int64     `json:"Bytes,omitempty"`
	UsualBytes int64     `json:"UsualBytes,omitempty"`

	Acknowledged time.Time `json:"Acknowledged,omitzero"` // zero: the incident is open
	// AcceptedBytes is how much the volume's newest snapshot held at the acknowledgement.
	AcceptedBytes int64 `json:"AcceptedBytes,omitempty"`
}

// IsOpen tells whether the incident waits for its acknowledgement.
func (x *Incident) IsOpen() bool { return x.Acknowledged.IsZero() }

type (
	// RaiseIncident records an incident, and holds snapshots of its volume until the acknowledgement. It skips
	// snapshots that are gone. It changes nothing while the volume has an open incident of that kind, or if one was
	// acknowledged since the proposer has read the catalog.
	RaiseIncident struct {
		Epoch    uint64   `json:"Epoch"`
		Incident Incident `json:"Incident"`
		Hold     []ids.ID `json:"Hold,omitempty"`
		// Seen is Acknowledged of the former incident, as the proposer has read it.
		Seen time.Time `json:"Seen,omitzero"`
	}
	// AcknowledgeIncidents closes the open incidents of one kind. Volumes has Incident.AcceptedBytes for each volume
	// whose incident is meant. A repetition changes nothing.
	AcknowledgeIncidents struct {
		Kind    IncidentKind         `json:"Kind"`
		Volumes map[ids.Volume]int64 `json:"Volumes"`
	}
)

func (b RaiseIncident) apply(s *State, c Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}

	x := b.Incident
	if _, exists := s.Volumes[x.Volume]; !exists {
		return Result{}, ErrNoVolume
	}
	if !slices.Contains(IncidentKinds(), x.Kind) || len(x.Snapshot) > MaxName || !x.IsOpen() {
		return Result{}, invalid("an incident of the kind %.40q", string(x.Kind))
	}

	former, had := s.IncidentOf(x.Kind, x.Volume)
	if had && (former.IsOpen() || !former.Acknowledged.Equal(b.Seen)) {
		return Result{}, nil
	}

	x.Time = c.Time
	s.recordIncident(x)
	s.copySnapshots()
	s.setHolds(x.Volume, func(o *Snapshot) bool { return o.Held || !o.Hidden && slices.Contains(b.Hold, o.ID) })
	return Result{}, nil
}

func (b AcknowledgeIncidents) apply(s *State, c Command) (Result, error) {
	if c.Time.IsZero() {
		return Result{}, invalid("an acknowledgement without a time")
	}

	s.Incidents = slices.Clone(s.Incidents)
	for i := range s.Incidents {
		x := &s.Incidents[i]
		accepted, isMeant := b.Volumes[x.Volume]
		if isMeant && x.Kind == b.Kind && x.IsOpen() {
			x.Acknowledged, x.AcceptedBytes = c.Time, accepted
		}
	}

	s.copySnapshots()
	suspect := s.VolumesWithoutNewLocks()
	for v := range b.Volumes {
		if !suspect[v] {
			s.setHolds(v, func(*Snapshot) bool { return false })
		}
	}

	return Result{}, nil
}

// recordIncident opens an incident. If the volume has an open one of that kind, it is counted there.
func (s *State) recordIncident(x Incident) {
	x.Count = 1
	if former, had := s.IncidentOf(x.Kind, x.Volume); had && former.IsOpen() {
		x.Time, x.Count = former.Time, former.Count+1
	}

	s.dropIncidents(func(o Incident) bool { return o.Kind == x.Kind && o.Volume == x.Volume })
	s.Incidents = append(s.Incidents, x)
}

func (s *State) dropIncidents(isGone func(Incident) bool) {
	s.Incidents = slices.DeleteFunc(slices.Clone(s.Incidents), isGone)
	if len(s.Incidents) == 0 {
		s.Incidents = nil
	}
}

// setHolds sets Snapshot.Held for all snapshots of a volume. The command has called copySnapshots.
func (s *State) setHolds(v ids.Volume, isHeld func(*Snapshot) bool) {
	list := slices.Clone(s.Snapshots[v])
	for i := range list {
		list[i].Held = isHeld(&list[i])
	}

	s.putSnapshots(v, list)
}

// IncidentOf returns the newest incident of a kind that a volume has had. It may be acknowledged.
func (s *State) IncidentOf(kind IncidentKind, v ids.Volume) (Incident, bool) {
	for _, x := range s.Incidents {
		if x.Kind == kind && x.Volume == v {
			return x, true
		}
	}

	return Incident{}, false
}

// OpenIncidents returns the incidents of a kind that nobody has acknowledged. Their volumes may be in the trash.
func (s *State) OpenIncidents(kind IncidentKind) (open []Incident) {
	for _, x := range s.Incidents {
		if x.Kind == kind && x.IsOpen() {
			open = append(open, x)
		}
	}

	return open
}

// IncidentAsOf is like IncidentOf, but returns the zero Incident for one that was acknowledged after the time now. A
// wrong clock has dated that acknowledgement, and it must not excuse all writes until then.
func (s *State) IncidentAsOf(kind IncidentKind, v ids.Volume, now time.Time) Incident {
	x, _ := s.IncidentOf(kind, v)
	if x.Acknowledged.Sub(now) > schedule.JumpThreshold {
		return Incident{}
	}

	return x
}
