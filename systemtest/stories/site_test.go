package stories

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// large is how many large files a guest has.
const large = 14

// witness is the index of the witness, if the site has one.
const witness = 2

// hardware says what a site has. node1 and node2 are storage nodes with one disk each.
type hardware struct {
	witness bool  // node3 is a witness
	cable   bool  // a cable of their own connects the storage nodes
	disk    int64 // the size of each disk, in bytes
}

// site is a cluster with its disks and guests.
type site struct {
	*testsite.Site
	hardware
	rand    *rand.Rand
	disks   *testsite.SimulatedDisks // first those of node1 and node2
	guests  []*qemuguest.Guest
	images  map[string]*qemuguest.Image // what the snapshot "before" of a volume must have
	trashed *qemuguest.Image            // what the volume in the trash must have
}

// newSite makes a site whose guests work until the test ends.
func newSite(t *testing.T, binary string, h hardware) *site {
	s := &site{Site: testsite.Prepare(t), hardware: h, rand: seed.Rand(t), disks: testsite.NewSimulatedDisks(t),
		images: map[string]*qemuguest.Image{}}
	s.makeCluster(binary)
	if *homes {
		s.Run("home-address", "add", "--proposed", "--yes")
	}
	s.makeVolumes()
	pause := 150 * time.Millisecond
	if *calm {
		pause = 20 * time.Millisecond // so that some request meets each I/O pause at its beginning
	}
	for _, g := range s.guests {
		s.KeepBusy(g, s.rand.Uint64(), pause)
	}
	s.AwaitWrites(s.guests...)
	s.Run("schedule", "run", "nightly")
	s.Run("cluster", "wait")
	return s
}

func (s *site) makeCluster(binary string) {
	nodes := 2
	if s.witness {
		nodes = 3
	}

	network := lan.Make(s.T, nodes+1) // a new machine may come
	if s.cable {
		s.layCable()
	}

	s.Launch(testsite.Options{Nodes: nodes, Witness: s.witness, Binary: binary, Network: network, StateInMemory: true,
		Admin: testsite.OnHost(), LogsCommands: *show, Timeout: waitLimit, Pool: s.disks.Pool(s.disk),
		Change: func(i int, c *config.Config) {
			if i < 2 && s.cable {
				c.Address.Links = []string{cableEnd(i).Address}
			}
		}})
}

// makeVolumes makes two volumes with a snapshot each, a clone of the first snapshot, a schedule, and a volume that is
// in the trash. All have data, and all but the last have a guest. The clone always needs its source, because no guest
// writes near the end: a replica allocates up to a quarter of a sequential write's length ahead of it.
func (s *site) makeVolumes() {
	for _, name := range []string{"vm-mail", "vm-files", "old"} {
		v := api.NewVolume{Name: name, Size: qemuguest.Size(large)*5/4 + 1<<20, Replicas: 2}
		s.CreateVolume(v)
	}
	for _, name := range []string{"vm-mail", "vm-files"} {
		g := s.guestOf(name, nil)
		g.Rewrite()
		s.images[name] = g.WhileFrozen(func() { s.Run("snapshot", "create", name, "--name", "before") })
		s.guests = append(s.guests, g)
	}
	s.Run("clone", "create", "vm-mail", "before", "vm-test")
	s.guests = append(s.guests, s.guestOf("vm-test", s.images["vm-mail"]))

	old := s.guestOf("old", nil)
	old.Rewrite()
	s.trashed = old.WhileFrozen(old.Stop)
	s.Run("volume", "delete", "old", "--unexport", "--yes")

	// The schedule's own time is half a day away.
	s.Run("schedule", "create", "nightly", "--volumes", "vm-*", "--every", "1d", "--keep-last", "2",
		"--at", time.Now().UTC().Add(12*time.Hour).Format("15:04"))
}

// guestOf exports a volume that has the content from, and starts a guest on it.
func (s *site) guestOf(volume string, from *qemuguest.Image) *qemuguest.Guest {
	s.T.Helper()
	lun := s.Export(api.NewLUN{Volume: volume})
	return s.StartGuest(qemuguest.Config{Name: volume, From: from, Large: large,
		URL: api.ISCSIURL(s.portalFor(volume), lun.Target, lun.Number)})
}

// portalFor returns the portal for the next guest. With -homes the guests are on the two hosts in turn, and their
// volumes are exclusive, as Proxmox' are.
func (s *site) portalFor(volume string) string {
	if !*homes {
		return lan.Portal
	}
	s.Run("volume", "set", volume, "--use", "exclusive")
	x, err := s.Client().HomeAddresses(s.Ctx)
	s.Must(err)
	return x.Addresses[len(s.guests)%len(x.Addresses)].Portal
}

// waitLimit bounds each wait. Even on the busiest machine only a hang takes longer.
const waitLimit = 3 * time.Minute

// awaitFaultless waits until the status of the cluster has no fault, and returns that status.
func (s *site) awaitFaultless(what string, fault func(api.Status) error) (st api.Status) {
	s.T.Helper()
	s.Retry(what, func(ctx context.Context) (err error) {
		if st, err = s.Client().Status(ctx, false); err == nil {
			err = fault(st)
		}
		return err
	})
	return st
}
