package guest

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// joinedSite is a cluster whose nodes have several small disks, which real LVM joins.
type joinedSite struct{ *office }

// TestGuestJoinedPool follows "Join disks" in docs/NODES.md: a datastore fills the first of four disks, the disks are
// joined, and then one of them dies.
func TestGuestJoinedPool(t *testing.T) {
	t.Parallel()
	if s, isInside := newJoinedSite(t, 2, "128M"); isInside {
		s.runChapters(s.fillFirstDisk, s.refuseDisks, s.joinDisks, s.loseDisk)
	}
}

// newJoinedSite gives each machine the blank disks ubdb to ubdf. It returns false in the outer process of the test.
func newJoinedSite(t *testing.T, nodes int, diskSize string) (_ joinedSite, isInside bool) {
	o := newOffice(t, nodes)
	if o == nil {
		return joinedSite{}, false
	}

	for _, m := range o.all {
		m.disks = append(m.disks, m.file("d"), m.file("e"), m.file("f"))
		sh(t, "truncate -s %s %s", diskSize, strings.Join(m.disks, " "))
	}

	return joinedSite{o}, true
}

// joinedPool returns the path of the machine's only joined pool.
func (m *nodeMachine) joinedPool() string { return m.do("ls /dev/mapper/pmsapp_*-joined") }

// lunURL waits until a volume is served, and returns its address for QEMU.
func (s joinedSite) lunURL(volume string) (url string) {
	s.awaitStatus("the LUN of "+volume, func(status api.Status) bool {
		for _, v := range status.Volumes {
			if v.Name == volume && v.Served && v.LUN != nil {
				url = fmt.Sprintf("iscsi://%s/%s/%d", virtualAddress, v.LUN.Target, v.LUN.Number)
			}
		}

		return url != ""
	})

	return url
}

// awaitAdvice waits until the status advises a command that begins with a text, and returns the whole command.
func (s joinedSite) awaitAdvice(prefix string) (command string) {
	s.t.Helper()

	var logged []string
	s.awaitStatus("the advice "+prefix, func(status api.Status) bool {
		for _, problem := range status.Problems {
			if !slices.Contains(logged, problem.Command) {
				logged = append(logged, problem.Command)
				s.t.Log(problem.Text, problem.Todo, problem.Command)
			}
			if strings.HasPrefix(problem.Command, prefix) {
				command = problem.Command
			}
		}

		return command != ""
	})

	return command
}

// admin runs commands as nodeMachine.do does, but outside the guests, where each start of pmsapp would take seconds.
func (s joinedSite) admin(format string, args ...any) {
	s.t.Helper()

	cmd := exec.CommandContext(s.t.Context(), "bash", "-ec", `test -d usr || dpkg-deb --extract pmsapp.deb .
export PATH=$PWD/usr/bin:$PATH PMSAPP_TOKEN_FILE=admin.token PMSAPP_API=`+virtualAddress+`:7443
refused() { said=$("${@:2}" 2>&1) && return 1; echo "$said"; [[ $said == *"$1"* ]]; }
`+fmt.Sprintf(format, args...))
	cmd.Dir = s.a.shared

	out, err := cmd.CombinedOutput()
	s.t.Logf("%s", out)
	testsite.Must(s.t, err)
}

// fillFirstDisk gives the first node a large disk, and the second four small ones. Only the SCSI disk can be pulled.
func (s joinedSite) fillFirstDisk() {
	sh(s.t, "truncate -s 512M %s", s.a.disks[0])
	s.begin(`"/dev/ubdb"`, "pmsapp init; cp /var/lib/pmsapp/admin.token /host")
	s.admin("pmsapp volume create store --size 160M 2>&1 | grep 'larger than any pool'; " +
		"pmsapp lun export store --everybody --yes")

	s.b.do(`modprobe sd_mod; modprobe scsi_debug dev_size_mb=128 delay=0
until test -b /dev/sda; do sleep 0.5; done; udevadm settle`)

	// The guest that writes gets a disk of its own, as the leader would choose one at some moment otherwise.
	s.admin(`for disk in ubdc ubdd sda; do pmsapp pool add /dev/$disk --node guest2; done
pmsapp volume replica move ledger --from guest2 --pool /dev/sda`)
	s.b.do("pmsapp disk announce")
	s.awaitStatus("the move", func(status api.Status) bool {
		return slices.ContainsFunc(status.Volumes[0].Replicas, func(r api.Replica) bool { return r.Pool == "/dev/sda" })
	})

	sh(s.t, "qemu-io -f raw %s -c 'write -P 1 0 64M'", s.lunURL("store"))
	sh(s.t, "qemu-io -f raw %s -c 'write -P 2 64M 96M' 2>&1 | grep 'No space'", s.lunURL("store"))
	s.awaitAdvice("pmsapp pool join guest2")
}

func (s joinedSite) refuseDisks() {
	s.b.do(`test $(stat -c %%U /proc/$(systemctl show --value -p MainPID pmsapp)/) = pmsapp
vgcreate guests /dev/ubdf`)
	s.admin(`refused 'one failed disk' pmsapp pool join guest2 ubde
refused 'remove that pool first' pmsapp pool join guest2 ubde ubdb --yes
refused 'the volume group guests' pmsapp pool join guest2 ubde ubdf --yes`)
	s.b.do("vgck guests; cmp -n 1M /dev/ubde /dev/zero")
}

func (s joinedSite) joinDisks() {
	s.whileWriting("joining the disks", func() {
		s.admin(`for disk in ubdc ubdd; do pmsapp pool remove guest2 /dev/$disk; done
pmsapp pool join guest2 ubdc ubdd --yes`)
		pool := s.b.joinedPool()
		for _, disk := range []string{"ubdb", "sda"} {
			s.admin("pmsapp pool replace guest2 /dev/%s %s", disk, pool)
			s.expectAllInSync()
		}
		s.admin("pmsapp pool extend guest2 %s ubdb sda --yes", pool)
	})

	sh(s.t, "qemu-io -f raw %s -c 'write -P 2 64M 96M'", s.lunURL("store"))
	s.admin("pmsapp snapshot create store --name monday")
	s.awaitServed(2)
}

// expectAllInSync does not wait, because an admin may pull a disk as soon as its replacement has ended.
func (s joinedSite) expectAllInSync() {
	s.t.Helper()

	status, err := s.api.Status(s.t.Context(), false)
	testsite.Must(s.t, err)

	for _, v := range status.Volumes {
		if slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.State != api.ReplicaInSync }) {
			s.t.Errorf("%s has the replicas %+v, want all in sync", v.Name, v.Replicas)
		}
	}
}

// loseDisk pulls a disk of the second node, and checks its rebuilt pool without the help of the first node.
func (s joinedSite) loseDisk() {
	s.whileWriting("the loss of a disk and the rebuild", func() {
		s.b.do("echo 1 >/sys/block/sda/device/delete")
		s.admin(`refused 'has not removed' pmsapp pool join guest2 ubdb ubdc ubdd ubde --yes
%s; pmsapp pool join guest2 ubdb ubdc ubdd ubde --yes`, s.awaitAdvice("pmsapp pool remove guest2"))

		s.awaitStatus("two replicas of each volume", func(status api.Status) bool {
			return !slices.ContainsFunc(status.Volumes, func(v api.Volume) bool { return len(v.Replicas) < 2 })
		})
		s.awaitServed(2)
		s.admin("pmsapp cluster wait")
	})

	s.admin("refused 'connect all its disks' pmsapp pool inspect %s", s.b.disks[0])
	s.b.do(`systemctl stop pmsapp
pmsapp pool extract %s store --snapshot monday --to /root/store; cp /root/store /host`, s.b.joinedPool())
	sh(s.t, "qemu-io -f raw %s/store -c 'read -P 1 0 64M' -c 'read -P 2 64M 96M'", s.b.shared)

	s.b.do(`refused 'vgchange -an' pmsapp pool format /dev/ubdc --wipe; vgchange -an
refused 'the only copy' pmsapp pool format /dev/ubdc --wipe; pmsapp pool format /dev/ubdc --wipe --yes`)
}
