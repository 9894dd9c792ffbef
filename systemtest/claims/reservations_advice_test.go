package claims

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// reservedSite returns a site, and a host with a path to both storage nodes that has reserved the volume gfs.
func reservedSite(t *testing.T, how reserving) (s *site, c *client, server, other string) {
	volume := volumeShape{Name: "gfs", Nodes: []string{"node1", "node2"}, Access: multipath, IsMapped: true,
		Reserves: how}
	s = buildSite(t, shape{StorageNodes: 2, HasWitness: true, Volumes: []volumeShape{volume}})

	c, err := s.connect(s.Ctx, volume, s.awaitCalm().Leader)
	t.Cleanup(c.close)
	s.Must(err)

	return s, c, c.nodes[0], c.nodes[1]
}

func (s *site) expectOutput(line string, parts ...string) {
	s.T.Helper()
	out := s.Insist(line)

	for _, part := range parts {
		if !strings.Contains(out, part) {
			s.T.Errorf("expected pmsapp %s to say %q, got:\n%s", line, part, out)
		}
	}
}

func TestPathWithoutAKeyCountsOnlyWhenTheHostHasRegisteredIt(t *testing.T) {
	t.Parallel()
	s, c, server, other := reservedSite(t, keyOnOnePath)

	s.AwaitStatus("a headline that names the path without a key", func(status api.Status) bool {
		return strings.HasSuffix(status.Safety.Text, "If "+server+" dies now, gfs loses gfs.") &&
			strings.Contains(status.Safety.Todo, "refuses gfs at "+other)
	})

	s.expectOutput("drill --dry-run", "register its key on every path")

	s.Succeeds(s.Client().SetServer(s.Ctx, "gfs", other))
	s.AwaitStatus("the volume to stay, because of the host", func(status api.Status) bool {
		v := volumeIn(status, "gfs")
		return v.ServedBy == server && strings.Contains(v.ServerReason, "no usable session with "+other)
	})
	s.Must(c.write(s.Ctx))

	s.Must(c.reserve(s.Ctx, keyOnAllPaths))
	s.AwaitStatus("the move, and a green headline", func(status api.Status) bool {
		return volumeIn(status, "gfs").ServedBy == other && status.Safety.Claim == api.ClaimNothingStops
	})
	s.Must(c.write(s.Ctx))
}

func TestMaintenanceIsRefusedForAPathWithoutAKey(t *testing.T) {
	t.Parallel()
	s, _, server, other := reservedSite(t, keyOnOnePath)

	s.Refuses("refuses gfs at "+other, "node maintenance --accept widens-access "+server)
}

func TestStatusNamesAHostWhoseKeyHasStayedAtTheFormerServer(t *testing.T) {
	t.Parallel()
	s, c, server, other := reservedSite(t, keyOnOnePath)

	s.Refuses("register its key on every path", "leader transfer --accept widens-access "+other)
	s.Insist("leader transfer --yes " + other)
	s.AwaitStatus("a headline that says that the host is refused", func(status api.Status) bool {
		return status.Safety.Claim == api.ClaimStopped && strings.Contains(status.Safety.Todo, "register its key")
	})
	s.expectOutput("volume show gfs", "with the key 0xa1, at: "+server+"\n")

	s.Must(c.paths[1].persist(s.Ctx, reservation.RegisterIgnore, 0))
	s.Must(c.write(s.Ctx))
	s.AwaitStatus("a headline without a stop", func(status api.Status) bool {
		return status.Safety.Claim != api.ClaimStopped
	})
}

func TestHolderThatLosesAccessKeepsItsReservationVisibly(t *testing.T) {
	t.Parallel()
	s, c, _, _ := reservedSite(t, keyOnAllPaths)
	c.close()

	const stillHolds, kind = "still holds the SCSI reservation of gfs", " (write exclusive, registrants only)"

	s.expectOutput("volume show gfs", "by gfs"+kind, "gfs with the key 0xa1, at: node1, node2")
	s.Insist("host add new --iqn " + iqnPrefix + "new")
	s.expectOutput("lun map gfs new", "SCSI reservation of gfs"+kind)
	s.expectOutput("lun unmap gfs gfs --yes", stillHolds)
	s.expectOutput("host remove gfs", stillHolds)
	s.expectOutput("volume show gfs", "by "+iqnPrefix+"gfs"+kind)

	s.Insist("lun unmap gfs new --yes")
	if r := volumeIn(s.awaitCalm(), "gfs").Reservation; r != nil {
		t.Errorf("expected the reservation to end with the last map, got %+v", r)
	}
}
