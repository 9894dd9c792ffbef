package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// RivalForce records that a superseded cluster has forced these volumes, too. Each side has numbered its write-intent
// bits independently since, so every replica of the other side that was ever written to counts as diverged. The command
// is idempotent, and skips volumes whose force has recorded no intent sequence number.
type RivalForce struct {
	Volumes []ids.Volume `json:"Volumes"`
}

func (b RivalForce) apply(s *State, _ Command) (Result, error) {
	var changed []Volume
	for _, id := range b.Volumes {
		if v := s.Volumes[id]; v.Adopted.NextIntentSeq > 1 {
			v.Adopted.NextIntentSeq = 1
			changed = append(changed, v)
		} else if t := s.Trash[id]; t.Volume.Adopted.NextIntentSeq > 1 {
			t.Volume.Adopted.NextIntentSeq = 1
			s.setTrash(t)
		}
	}
	s.setVolumes(changed)
	return Result{}, nil
}
