package web

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/reservation"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestVolumePageNamesTheHolderOfAReservation(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}

	s := testsite.New(t, testsite.Options{Nodes: 1})
	s.CreateVolume(api.NewVolume{Name: "data", Size: 1 << 20, Replicas: 1})

	for _, host := range []string{"kvm1", "kvm2"} {
		iqn := "iqn.2026-11.example:" + host
		s.Run("host add " + host + " --iqn " + iqn)

		mapped, err := s.Client().MapLUN(s.Ctx, api.NewMap{Volume: "data", Host: host})
		s.Must(err)

		disk := s.Login("data", initiator.DiskConfig{Initiator: iqn, Target: mapped.Target, LUN: int(mapped.LUN)})
		persist := func(action reservation.Action) {
			cdb := []byte{0x5f, byte(action), byte(reservation.WriteExclusiveRegistrants), 8: 24, 9: 0}
			key := 0xa0 + host[3] - '0'
			s.Succeeds(disk.Command(s.Ctx, cdb, []byte{7: key, 15: key, 23: 0}, nil))
		}

		persist(reservation.RegisterIgnore)
		if host == "kvm1" {
			persist(reservation.Reserve)
		}
	}

	b := open(t)
	b.logIn(s.Cluster, 0)
	b.press("Volumes")
	b.press("data")
	b.sees("Held by kvm1 (write exclusive, registrants only)", "0xa1", "0xa2")
	b.look("reservation")

	b.press("Remove…")
	b.sees("Remove data from kvm1", "kvm1 keeps the SCSI reservation of data")
	b.look("unmapping a holder")
	b.escapes()

	s.Run("lun unmap data kvm1 --yes")
	b.press("Hosts")
	b.until("only one host with the volume", `document.body.innerText.match(/data \(LUN/g)?.length === 1`)
	b.chooses("kvm1", "Remove…")
	b.sees("Remove kvm1", "kvm1 keeps the SCSI reservation of data")
}

func TestPlannedMovesWarnOfAHostThatCannotFollow(t *testing.T) {
	t.Parallel()

	o := newOfficeAt(t, testsite.Options{Nodes: 3, Witness: true}, 2, 0)
	leader := o.AwaitHealthy().Leader

	// The host of this volume is logged in only at the leader's own portal.
	o.CreateVolume(api.NewVolume{Name: "data", Size: 1 << 20, Replicas: 2,
		Export: &api.NewExport{Initiators: []string{testsite.HostIQN}}})
	o.Login("data", initiator.DiskConfig{Portals: []string{o.Nodes[o.Index(leader)].Config.Address.Portal}})
	warning := "loses data when " + leader + " stops serving"

	o.guide("Transfer leadership")
	o.meetsHarm("Transfer", warning)
	o.declinesHarm()

	o.goesTo("#/repairs/maintenance?node=" + leader)
	o.sees("Begin the maintenance of " + leader)
	o.meetsHarm("Begin maintenance", warning)
}
