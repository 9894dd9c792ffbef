package daemons

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestHypervisorCommands sends the SCSI commands that ESXi uses for VMFS, and those with which Windows validates a
// failover cluster. The leader is killed in the middle of both sequences. They follow the vendors' documents, and are
// no recordings of real hosts.
func TestHypervisorCommands(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	esxi := mapToTwoHosts(t, c, "iqn.1998-01.com.vmware:", "esx", "datastore1", "datastore2")
	windows := mapToTwoHosts(t, c, "iqn.1991-05.com.microsoft:", "hv", "csv")
	halves := []func(){beginESXi(t, esxi[0][0], esxi[0][1], esxi[1][0]), beginValidation(t, windows[0][0],
		windows[0][1])}
	c.Must(c.Kill(c.Index(settledAll(c).Leader)))
	for _, second := range halves {
		second()
	}
}

// mapToTwoHosts creates volumes and maps them to two new hosts. It returns the two sessions of each volume.
func mapToTwoHosts(t *testing.T, c *testsite.Site, prefix, host string, volumes ...string) (all [][2]*member) {
	t.Helper()
	for _, v := range volumes {
		c.CreateVolume(api.NewVolume{Name: v, Size: 64 << 20, Replicas: 2, Use: api.UseShared})
	}
	all = make([][2]*member, len(volumes))
	for h := range 2 {
		name := fmt.Sprint(host, h+1)
		if _, err := c.Client().AddHost(t.Context(), api.NewHost{Name: name, IQNs: []string{prefix +
			name}}); err != nil {
			t.Fatal(err)
		}
		var luns []api.LUN
		for _, v := range volumes {
			m, err := c.Client().MapLUN(t.Context(), api.NewMap{Volume: v, Host: name})
			if err != nil {
				t.Fatal(err)
			}
			luns = append(luns, api.LUN{Target: m.Target, Number: m.LUN})
		}
		for i, lun := range luns {
			all[i][h] = newNamedMember(t, c, lun, 2*i+h, prefix+name)
		}
	}
	return all
}

// beginESXi scans a LUN, and uses the four primitives of VAAI on it: ATS, block zeroing, XCOPY and UNMAP. The member
// `second` is another LUN of the host a. The function that it returns goes on after a failover.
func beginESXi(t *testing.T, a, b, second *member) func() {
	designator := a.inquire(0x83)[4:24]
	if designator[1] != 3 || designator[3] != 16 || designator[4]>>4 != 6 {
		t.Errorf("the first designator is %x, want an NAA of type 6", designator)
	}
	if limits, thin := a.inquire(0xb0), a.inquire(0xb2); limits[5] == 0 || thin[5]&0x80 == 0 {
		t.Errorf("VPD pages B0h and B2h promise no COMPARE AND WRITE, or no UNMAP: %x, %x", limits, thin)
	}
	reserve, release := []byte{0x16, 0, 0, 0, 0, 0}, []byte{0x17, 0, 0, 0, 0, 0}
	beat := byte(0)
	round := func(fill byte) {
		// A host without ATS locks the whole LUN for a moment.
		a.must(a.send(reserve, nil))
		b.mustConflict("RESERVE(6) of a reserved LUN", b.send(reserve, nil))
		a.must(a.send(release, nil))
		// The heartbeat advances only from its last value, whichever host asks.
		swap := func(m *member, from byte) error {
			return m.send(blockCDB(0x89, 0, 1), slices.Concat(pattern(512, from), pattern(512, from+1)))
		}
		a.must(swap(a, beat))
		if s, ok := errors.AsType[*initiator.StatusError](swap(b, beat)); !ok || s.Sense.Key != 0xe {
			t.Errorf("ATS with an old heartbeat: %v, want MISCOMPARE", s)
		}
		b.must(swap(b, beat+1))
		beat += 2

		const at, size, lba, blocks = 4 << 20, 4 << 20, 8192, 8192
		a.must(a.disk.WriteAt(t.Context(), pattern(size, fill), at))
		list := copyList(designator, second.inquire(0x83)[4:24], lba, blocks)
		xcopy := make([]byte, 16)
		xcopy[0], xcopy[13] = 0x83, byte(len(list))
		second.must(second.send(xcopy, list))
		check(t, second.disk, at, size, fill)
		a.must(a.send(blockCDB(0x93, lba, blocks/2), make([]byte, 512)))
		ranges := slices.Concat([]byte{0, 22, 0, 16, 0, 0, 0, 0}, blockCDB(0, lba+blocks/2, blocks/2)[2:14],
			make([]byte, 4))
		a.must(a.send([]byte{0x42, 0, 0, 0, 0, 0, 0, 0, 24, 0}, ranges))
		check(t, b.disk, at, size, 0)
	}
	round(1)
	return func() {
		if after := b.inquire(0x83)[4:24]; !bytes.Equal(after, designator) {
			t.Errorf("the designator was %x, and is %x after the failover", designator, after)
		}
		round(2)
	}
}

// beginValidation arbitrates for a disk as two nodes of a failover cluster do, with reservations of type 5: the owner
// defends it by removing the challenger's key. In the function that it returns, the owner is silent and loses.
func beginValidation(t *testing.T, owner, rival *member) func() {
	const register, reserve, clearAll, preempt, registrantsOnly = 6, 1, 3, 4, 5
	write := func(m *member, fill byte) error { return m.disk.WriteAt(t.Context(), pattern(4096, fill), 0) }
	if a, b := owner.inquire(0x83)[4:24], rival.inquire(0x83)[4:24]; !bytes.Equal(a, b) {
		t.Errorf("the hosts see the designators %x and %x", a, b)
	}
	owner.must(owner.out(register, 0, 0, owner.key))
	owner.must(owner.out(reserve, registrantsOnly, owner.key, 0))
	owner.must(write(owner, 1))
	check(t, rival.disk, 0, 4096, 1)
	rival.mustConflict("a write without a key", write(rival, 2))
	rival.must(rival.out(register, 0, 0, rival.key))
	rival.mustConflict("RESERVE of a reserved disk", rival.out(reserve, registrantsOnly, rival.key, 0))
	rival.must(write(rival, 3)) // as each node does on a Cluster Shared Volume
	owner.must(owner.out(preempt, registrantsOnly, owner.key, rival.key))
	return func() {
		rival.mustConflict("PREEMPT after the defence", rival.out(preempt, registrantsOnly, rival.key, owner.key))
		rival.mustConflict("a write after the defence", write(rival, 4))
		rival.holds(owner, registrantsOnly)
		check(t, rival.disk, 0, 4096, 3)
		rival.must(rival.out(register, 0, 0, rival.key))
		rival.must(rival.out(preempt, registrantsOnly, rival.key, owner.key))
		owner.mustConflict("a write of the former owner", write(owner, 5))
		owner.holds(rival, registrantsOnly)
		rival.must(write(rival, 6))
		check(t, owner.disk, 0, 4096, 6)
		rival.must(rival.out(clearAll, 0, rival.key, 0))
		if keys := owner.in(0); len(keys) != 8 {
			t.Errorf("READ KEYS after CLEAR: %x", keys)
		}
	}
}

// blockCDB returns a CDB of 16 bytes with an LBA and a number of blocks.
func blockCDB(opcode byte, lba uint64, blocks uint32) []byte {
	cdb := binary.BigEndian.AppendUint64([]byte{opcode, 0}, lba)
	return append(binary.BigEndian.AppendUint32(cdb, blocks), 0, 0)
}

// copyList returns the parameters of an EXTENDED COPY of one range to the same place of another disk.
func copyList(from, to []byte, lba uint64, blocks uint16) []byte {
	list := []byte{0, 0x18, 0, 64, 0, 0, 0, 0, 0, 0, 0, 28, 0, 0, 0, 0}
	for _, designator := range [][]byte{from, to} {
		list = slices.Concat(list, []byte{0xe4, 0, 0, 0}, designator, []byte{0, 0, 0, 0, 0, 0, 2, 0})
	}
	list = binary.BigEndian.AppendUint16(append(list, 2, 0, 0, 24, 0, 0, 0, 1, 0, 0), blocks)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(list, lba), lba)
}

func (m *member) send(cdb, data []byte) error {
	ctx, cancel := context.WithTimeout(m.t.Context(), local.Timeout)
	defer cancel()
	_, err := m.disk.Command(ctx, cdb, data, nil)
	return err
}

func (m *member) inquire(page byte) []byte {
	m.t.Helper()
	b, err := m.disk.Inquiry(m.t.Context(), true, page)
	m.must(err)
	return b
}

func (m *member) mustConflict(what string, err error) {
	m.t.Helper()
	if !conflict(err) {
		m.t.Errorf("%s: %s: %v, want RESERVATION CONFLICT", m.name, what, err)
	}
}
