package catalog

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// callLifetime is for how many seconds of State.ExpiryClock a call is remembered: a day, and the seconds that the
	// leader has measured but not committed yet.
	callLifetime = 24*60*60 + maxCountdownMargin
	// maxCallSteps bounds CallRecord.Steps.
	maxCallSteps = 16
)

// CallRecord remembers a call of the API that destroys something, so that a late repetition destroys nothing else
// (appliance/change/requests/DESIGN.md). It has no part of the call's body or answer.
type CallRecord struct {
	Key    ids.ID `json:"Key"`    // a digest of the call's Idempotency-Key
	Digest string `json:"Digest"` // a keyed digest of what the call asks for
	Until  int64  `json:"Until"`  // the value of State.ExpiryClock at which the record is dropped
	Done   bool   `json:"Done,omitempty"`
	// Until the call is done, Object is what it has begun to delete, and Steps has the request ids of its commands.
	Object ids.ID   `json:"Object,omitzero"`
	Steps  []string `json:"Steps,omitempty"`
}

// RecordCall begins or continues the record of a call. In a Batch, it adds the request id of the batch to the steps of
// the call. It is never refused, because the leader checks the limits before the call begins.
type RecordCall struct {
	Caller string `json:"Caller"`
	Key    ids.ID `json:"Key"`
	Digest string `json:"Digest"`
	Object ids.ID `json:"Object,omitzero"`
	Done   bool   `json:"Done,omitempty"`
}

func (b RecordCall) apply(s *State, c Command) (Result, error) {
	r, caller, isKnown := s.CallRecord(b.Key)
	if !isKnown {
		r, caller = CallRecord{Key: b.Key, Digest: b.Digest}, b.Caller
	}

	r.Until = s.ExpiryClock + callLifetime
	if !b.Object.IsZero() {
		r.Object = b.Object
	}

	r.Steps = append(slices.Clone(r.Steps), c.Request)
	if len(r.Steps) > maxCallSteps { // The first step says which object the call is about.
		r.Steps = slices.Delete(r.Steps, 1, 2)
	}

	if b.Done || r.Done {
		r = r.done()
	}

	s.setCallRecord(caller, r)

	return Result{}, nil
}

func (r CallRecord) done() CallRecord {
	return CallRecord{Key: r.Key, Digest: r.Digest, Until: r.Until, Done: true}
}

// CallRecord returns the record with a key, and the caller for whose limit it counts.
func (s *State) CallRecord(key ids.ID) (r CallRecord, caller string, isKnown bool) {
	for caller, list := range s.Calls {
		if i, found := findCall(list, key); found {
			return list[i], caller, true
		}
	}

	return CallRecord{}, "", false
}

func findCall(list []CallRecord, key ids.ID) (int, bool) {
	return slices.BinarySearchFunc(list, key, func(r CallRecord, key ids.ID) int {
		return slices.Compare(r.Key[:], key[:])
	})
}

func (s *State) setCallRecord(caller string, r CallRecord) {
	list := s.Calls[caller]
	before, found := findCall(list, r.Key)
	after := before
	if found {
		after++
	}

	all := map[string][]CallRecord{}
	maps.Copy(all, s.Calls)
	all[caller] = slices.Concat(list[:before], []CallRecord{r}, list[after:])
	s.Calls = all
}

// finishCallsAbout is called when a volume leaves the trash. No repetition of an earlier call may delete it again.
func (s *State) finishCallsAbout(v ids.Volume) {
	for caller, list := range s.Calls {
		for _, r := range list {
			if r.Object == ids.ID(v) {
				s.setCallRecord(caller, r.done())
			}
		}
	}
}

// dropExpiredCalls is called when State.ExpiryClock has advanced.
func (s *State) dropExpiredCalls() {
	isExpired := func(r CallRecord) bool { return r.Until <= s.ExpiryClock }

	for caller, list := range s.Calls {
		if !slices.ContainsFunc(list, isExpired) {
			continue
		}

		s.Calls = maps.Clone(s.Calls)
		s.Calls[caller] = slices.DeleteFunc(slices.Clone(list), isExpired)
		if len(s.Calls[caller]) == 0 {
			delete(s.Calls, caller)
		}
	}
}
