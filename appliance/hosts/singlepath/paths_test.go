package singlepath

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

func TestRecallSparesAHostThatMayWriteOnlyAtTheServer(t *testing.T) {
	const leaderGroup, serverGroup = 1, 2

	st := servedBy(server)
	st.Nodes = map[ids.Node]catalog.Node{leader: {Group: leaderGroup}, server: {Group: serverGroup}}
	sessions := map[ids.Node][]api.Session{leader: sessionsOf("a", "b"), server: sessionsOf("b")}

	for group, want := range map[uint16]situation{serverGroup: contested, leaderGroup: withoutPath} {
		st.Reservations = map[ids.Volume]reservation.State{
			volume: {Exclusive: reservation.Nexus{Initiator: "b,i,0x000000000001", Port: group}}}

		if got := PathsOf(st, sessions).situation(leader, volume, "a"); got != want {
			t.Errorf("b has reserved by the portal group %d: expected the situation %d, got %d", group, want, got)
		}
	}
}
