package limits

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
	"github.com/pmsapp/pmsapp/target"
)

// The other nodes reach a node's replicas by iSCSI, too. Hosts must not be able to take their places.
func TestNodeWorksWithMostSessions(t *testing.T) {
	const volumes = 64

	most := target.DefaultLimits().Sessions
	s := newSite(t, testsite.Options{Nodes: 3, Witness: true}, usage{volumes: volumes, sessions: int64(most)})
	s.Must(s.addRepository("nas", t.TempDir()))

	names := numbered("v%d", volumes+1)
	for _, name := range names {
		s.CreateVolume(api.NewVolume{Name: name, Size: gib, Replicas: 2,
			Export: &api.NewExport{Paths: "nodes", Everybody: true}})
	}

	// Only the leader is asked for this volume. The sessions with the other ones fill the follower.
	disk := s.exported(names[volumes])
	disk.login.Portals = []string{s.Nodes[0].Config.Address.Portal}
	disk.write('a')

	sessions := make([]*initiator.Session, most+1)
	t.Cleanup(func() { closeAll(sessions) })

	logIn := func(i int) (err error) {
		host := i / volumes
		cfg := session(s.Nodes[1].Config.Address.Portal, names[i%volumes], fmt.Sprint("iqn.2026-11.test:host", host))

		// Linux needs long to find a free port if all connections come from one address.
		from := net.IPv4(127, 0, byte(1+host/250), byte(1+host%250))
		cfg.Dial = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}).DialContext

		sessions[i], err = initiator.Dial(s.Ctx, cfg)

		return err
	}

	s.each(most, logIn)
	s.reached("all sessions")

	if err := logIn(most); err == nil {
		t.Errorf("expected session %d to be refused", most+1)
	}

	listed, err := s.Client().Sessions(s.Ctx)
	s.Must(err)

	if len(listed.Sessions) < most {
		t.Errorf("expected a list of %d sessions, got %d; these nodes are silent: %v", most, len(listed.Sessions),
			listed.Silent)
	}

	s.Must(s.snapshot("first", names...))
	disk.write('b')
	s.backUp("second", disk.volume)
	disk.rollBack("first")

	// The full node takes over, and then the other one has to log in there.
	s.failOver(func() {})
	s.Must(s.Client().Transfer(s.Ctx, s.Nodes[0].Name))
	disk.expect('a')
	disk.write('c')
	s.AwaitHealthy()
}

func closeAll(sessions []*initiator.Session) {
	for _, session := range sessions {
		if session != nil {
			session.Close()
		}
	}
}

// These writes are four times as large as the memory for commands, so that the host has to be slowed down.
func TestSessionWorksWithMostAndLargestCommands(t *testing.T) {
	const largest = 8 * mib

	s := newSite(t, testsite.Options{Nodes: 1}, usage{volumes: 1, hasSlowDisks: true})
	s.CreateVolume(api.NewVolume{Name: "v", Size: gib, Replicas: 1, Export: &api.NewExport{Everybody: true}})

	disk := s.Login("v", initiator.DiskConfig{MaxLen: largest,
		Timeouts: initiator.Timeouts{Login: waitLimit, Logout: waitLimit}})
	data := bytes.Repeat([]byte{'a'}, largest+sector)

	var writes sync.WaitGroup

	errs := make([]error, target.DefaultLimits().Queue)
	for i := range errs {
		writes.Go(func() { errs[i] = disk.WriteAt(s.Ctx, data[:largest], int64(i%4)*largest) })
	}

	writes.Wait()
	s.Must(errors.Join(errs...))
	s.reached("all writes")

	got := make([]byte, largest)
	s.Must(disk.ReadAt(s.Ctx, got, 3*largest))

	if !bytes.Equal(got, data[:largest]) {
		t.Error("expected to read what was written, got other bytes")
	}

	write16 := make([]byte, 16)
	write16[0] = 0x8a
	binary.BigEndian.PutUint32(write16[10:], uint32(len(data)/sector))

	_, err := disk.Command(s.Ctx, write16, data, nil)
	if _, isRefused := errors.AsType[*initiator.StatusError](err); !isRefused {
		t.Errorf("expected a write of %d bytes to get a SCSI error, got: %v", len(data), err)
	}
}
