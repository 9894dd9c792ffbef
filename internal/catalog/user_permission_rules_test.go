package catalog

import "testing"

// TestRules: when the upgrade of a cluster is finished, people keep the rights that they had until an admin changes
// the rules. A new cluster begins with strict rules.
func TestRules(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.fails(ErrUnfinished, NewRules())
	m.do(FinishUpgrade{To: RulesSince})
	if r := m.s.Rules; r.AdminsPurge || r.LongestLock() < 3650 {
		t.Errorf("finishing the upgrade has taken rights away: %+v", r)
	}
	m.do(NewRules())
	if r := m.s.Rules; !r.AdminsPurge || r.LongestLock() != 30 {
		t.Errorf("%+v", r)
	}
	m.do(SetRules{LockDays: new(90)})
	if r := m.s.Rules; !r.AdminsPurge || r.LongestLock() != 90 {
		t.Errorf("a change of one rule: %+v", r)
	}
	m.do(SetRules{AdminsPurge: new(false)})
	if r := m.s.Rules; r.AdminsPurge || r.LongestLock() != 90 {
		t.Errorf("a change of the other: %+v", r)
	}
	for _, days := range []int{0, -1, MaxLockDays + 1} {
		m.fails(ErrInvalid, SetRules{LockDays: &days})
	}
}

// TestMakers: the maker of a token can be recorded only with IssueAPIToken, and so only once all nodes know that
// command.
func TestMakers(t *testing.T) {
	m := newMachine(t)
	m.three()
	a := APIToken{Name: "ci", Role: "admin", Digest: digestOf(1), By: "user anna", From: "192.0.2.1:1"}
	m.do(FinishUpgrade{To: UsersSince})
	m.fails(ErrInvalid, PutAPIToken{a})
	m.fails(ErrUnfinished, IssueAPIToken{a})
	m.do(FinishUpgrade{To: makersSince})
	m.do(IssueAPIToken{a})
	if got := m.s.APITokens[0]; got.By != a.By || got.From != a.From {
		t.Errorf("%+v", got)
	}
}
