package catalog

import (
	"bytes"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func digestOfByte(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// newMachineWithMakers has the admins anna and ben, the token ci, which lasts a minute, and the witness spare.
func newMachineWithMakers(t *testing.T) *machine {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: Version})
	m.do(SetAdmin{digestOfByte(1)})
	m.do(PutNode{Node: Node{ID: ids.NewNode(), Name: "spare", Witness: true, Version: Version}})

	for _, name := range []string{"anna", "ben"} {
		m.do(PutUser{User: User{Name: name, Role: "admin", Password: "hash"}})
	}

	m.do(IssueAPIToken{APIToken{Name: "ci", Role: "admin", Digest: digestOfByte(2), Made: m.at,
		Expires: m.at.Add(time.Minute)}})

	return m
}

func TestUnusedInvitationsAndJoinTokensEndWithTheRightsOfTheirMaker(t *testing.T) {
	anna, token := Maker{User: "anna"}, Maker{Token: "ci", Digest: digestOfByte(2)}
	by := func(b Body) func(*machine) { return func(m *machine) { m.do(b) } }

	for name, c := range map[string]struct {
		maker  Maker
		change func(*machine)
		ends   bool
	}{
		"the user is removed":         {anna, by(RemoveUser{"anna"}), true},
		"the user is no admin":        {anna, by(SetUserRole{Name: "anna", Role: "operator"}), true},
		"the token is revoked":        {token, by(RemoveAPIToken{"ci"}), true},
		"the token expires":           {token, func(m *machine) { m.at = m.at.Add(2 * time.Minute) }, true},
		"the admin token is replaced": {Maker{Digest: digestOfByte(1)}, by(SetAdmin{digestOfByte(3)}), true},
		"the node is removed": {Maker{Node: "spare"}, func(m *machine) {
			spare, _ := m.s.NodeNamed("spare")
			m.do(RemoveNode{spare.ID})
		}, true},
		"another user is removed":       {anna, by(RemoveUser{"ben"}), false},
		"another maker's token changes": {token, by(SetAdmin{digestOfByte(3)}), false},
		"the maker is not known":        {Maker{}, by(RemoveUser{"anna"}), false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachineWithMakers(t)
			m.do(AddToken{JoinToken{Digest: digestOfByte(7), Expires: m.at.Add(time.Hour), Maker: c.maker}})
			m.do(InviteStandby{Digest: digestOfByte(8), Volumes: []string{"*"}, Every: 900, Maker: c.maker})

			c.change(m)

			for _, use := range []Body{
				RedeemToken{Digest: digestOfByte(7), Node: ids.NewNode(), Key: digestOfByte(9)},
				ClaimInvitation{Digest: digestOfByte(8), Standby: PeerSite{Cluster: ids.NewCluster()},
					Token: digestOfByte(9)},
			} {
				_, err := m.try(Command{Time: m.at, Body: use})
				if (err != nil) != c.ends {
					t.Errorf("expected %T to be refused: %v; got %v", use, c.ends, err)
				}
			}
		})
	}
}

func TestWhatWasUsedOutlastsItsMaker(t *testing.T) {
	m, anna := newMachineWithMakers(t), Maker{User: "anna"}
	m.do(AddToken{JoinToken{Digest: digestOfByte(7), Expires: m.at.Add(time.Hour), Maker: anna}})
	m.do(RedeemToken{Digest: digestOfByte(7), Node: ids.NewNode(), Key: digestOfByte(9)})
	m.do(InviteStandby{Digest: digestOfByte(8), Volumes: []string{"*"}, Every: 900, Maker: anna})
	m.do(ClaimInvitation{Digest: digestOfByte(8), Standby: PeerSite{Cluster: ids.NewCluster()}, Token: digestOfByte(9)})

	m.do(RemoveUser{"anna"})

	if len(m.s.JoinTokens) != 1 || !m.s.Pairing.Invitation.IsClaimed() {
		t.Errorf("expected the used join token and the pair, got %+v and %+v", m.s.JoinTokens, m.s.Pairing)
	}
}

func TestNewUserOfTheSameNameRevivesNoInvitation(t *testing.T) {
	m := newMachineWithMakers(t)
	m.do(InviteStandby{Digest: digestOfByte(8), Volumes: []string{"*"}, Every: 900, Maker: Maker{User: "anna"}})

	m.do(RemoveUser{"anna"})
	m.do(PutUser{User: User{Name: "anna", Role: "admin", Password: "hash"}})

	if m.s.Pairing.KnowsToken(digestOfByte(8)) {
		t.Error("expected the invitation to stay ended")
	}
}
