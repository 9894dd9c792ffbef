package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// SetHostLogin changes how a host logs in. What it leaves out stays as it is, so that two changes of different parts do
// not undo each other. It is a part of ChangeSources.
type SetHostLogin struct {
	Host   string           `json:"Host"`
	IQNs   []string         `json:"IQNs,omitempty"`
	CHAP   *Credentials     `json:"CHAP,omitempty"`
	Mutual *Credentials     `json:"Mutual,omitempty"`
	From   *SourceAddresses `json:"From,omitempty"`
}

// Credentials are a CHAP name and its secret. The zero value switches CHAP off.
type Credentials struct {
	User   string      `json:"User"`
	Secret SecretBytes `json:"Secret"`
}

// ApplyTo returns a host as it is after the change.
func (b SetHostLogin) ApplyTo(h Host) Host {
	if len(b.IQNs) > 0 {
		h.IQNs = b.IQNs
	}
	if b.CHAP != nil {
		h.CHAPUser, h.CHAPSecret = b.CHAP.User, b.CHAP.Secret
	}
	if b.Mutual != nil {
		h.MutualUser, h.MutualSecret = b.Mutual.User, b.Mutual.Secret
	}
	if b.From != nil {
		h.From = *b.From
	}

	return h
}

// setHostLogin treats the LUNs of an initiator that leaves the host as unmapped. It refuses an initiator that may still
// have another volume's disk under one of the host's LUN numbers (docs/adr/reused-identities.md).
func (s *State) setHostLogin(b SetHostLogin) error {
	old, ok := s.Hosts[b.Host]
	if !ok {
		return ErrNoHost
	}

	h := b.ApplyTo(old)
	if err := h.check(); err != nil {
		return err
	}
	if err := s.checkInitiatorsFree(h); err != nil {
		return err
	}

	added, removed := initiatorsNotIn(h.IQNs, old.IQNs), initiatorsNotIn(old.IQNs, h.IQNs)
	for _, v := range s.sortedVolumes() {
		i := slices.IndexFunc(s.Maps[v.ID], func(m Mapping) bool { return m.Host == h.Name })
		if i < 0 {
			continue
		}

		m := s.Maps[v.ID][i]
		for _, iqn := range added {
			if s.lunsOf(h.Name, []string{iqn}, v.ID).WasOtherVolume(m.LUN) {
				return fault.In("iqns", fault.New(fault.Conflict,
					fmt.Sprintf("%s had another disk as LUN %d, and could write its data into %s", iqn, m.LUN, v.Name),
					fmt.Sprintf("give the machine a new initiator name, or run pmsapp lun unmap %s %s first, and map "+
						"it again afterwards", v.Name, h.Name)))
			}
		}

		if len(removed) > 0 {
			s.noteUnmapped(v.ID, m)
			s.forgetOpenedInitiators(v.ID, removed)
		}
	}

	s.setHost(h)

	return nil
}

// InitiatorsLosingSessions returns the initiators whose sessions end if the host h becomes next. A secret is checked
// only at a login, so a new one ends no session. A new CHAP name ends all, because none of them has proved it.
func (h Host) InitiatorsLosingSessions(next Host) []string {
	if h.CHAPUser != next.CHAPUser {
		return h.IQNs
	}

	return initiatorsNotIn(h.IQNs, next.IQNs)
}

func initiatorsNotIn(all, others []string) []string {
	return without(all, func(iqn string) bool { return slices.Contains(others, iqn) })
}
