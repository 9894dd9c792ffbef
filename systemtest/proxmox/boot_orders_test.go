package proxmox

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// twoHosts is a site with the machines 0 and 1, which are hosts and nodes, and the witness 2. Host i has the guest
// 10i, which starts at boot, and the guest 20i under high availability.
type twoHosts struct {
	site
	hosts   []bootingHost
	disks   []string
	pattern int // what was last written to all disks
}

// In each order the last machine is later than all time limits, and than all attempts of high availability.
func TestEveryBootOrderBringsGuestsBack(t *testing.T) {
	t.Parallel()
	needs(t)
	s := newTwoHosts(t)

	downs := [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}
	ups := downs
	if testing.Short() {
		downs, ups = downs[:1], ups[:2]
	}

	for _, down := range turn.Pick(t, downs, 1) {
		for _, up := range ups {
			t.Logf("down in the order %v, up in the order %v", down, up)
			s.goDown(down)
			s.boot(up[0])
			s.boot(up[1])

			hasOnlyStaleReplicas := down[0] != 2 && up[2] == 1-down[0]
			s.outlastLimits(hasOnlyStaleReplicas)

			s.boot(up[2])
			s.expectAllRunning()
		}
	}
}

func newTwoHosts(t *testing.T) *twoHosts {
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	root := t.TempDir()
	s := &twoHosts{}
	for _, name := range []string{"pve0", "pve1"} {
		s.hosts = append(s.hosts, newBootingHost(t, c, newHost(t, c, root, "iqn.1993-08.org:"+name)))
	}
	s.site = s.hosts[0].site
	s.add(c)

	for _, id := range []string{"100", "101", "200", "201"} {
		disk := s.do("alloc_image", pms, s.storage, id, "raw", nil, 1024)
		s.put(configOf(id), "onboot: 1\nscsi0: "+pms+":"+disk+"\n")
		s.disks = append(s.disks, disk)
	}
	s.put(haResources, "vm: 200\n\tstate started\n\nvm: 201\n\tstate started\n")
	return s
}

// placeHAGuests assigns the guests 200 and 201 to hosts.
func (s *twoHosts) placeHAGuests(of200, of201 int) {
	places := map[int]any{}
	for id, host := range map[int]int{100: 0, 101: 1, 200: of200, 201: of201} {
		places[id] = map[string]string{"type": "qemu", "node": fmt.Sprint("pve", host)}
	}

	text, err := json.Marshal(map[string]any{"ids": places})
	s.Must(err)
	s.put("etc/pve/.vmlist", string(text))
}

// goDown cuts the power of the machines. The disks are written after the first one, whose replicas are then stale.
func (s *twoHosts) goDown(order []int) {
	s.awaitStatus("all nodes, and all replicas in sync", func(now api.Status) bool {
		return testsite.AllInSync(now) &&
			!slices.ContainsFunc(now.Nodes, func(n api.Node) bool { return n.State != "alive" })
	})
	s.Must(s.Kill(order[0]))

	s.awaitStatus("a failover", allServed)
	s.pattern++
	for _, disk := range s.disks {
		s.write(disk, s.pattern)
	}

	s.Must(s.Kill(order[1]))
	s.Must(s.Kill(order[2]))
	for _, h := range s.hosts {
		h.losePower()
	}
	s.put("etc/pve/no-quorum", "")
	s.placeHAGuests(0, 1)
}

// boot starts a machine. The waits of a host's boot run out at once.
func (s *twoHosts) boot(machine int) {
	if slices.ContainsFunc(s.Nodes, (*local.Node).Running) {
		s.drop("etc/pve/no-quorum")
	}

	s.Must(s.Start(machine))
	if machine < len(s.hosts) {
		s.hosts[machine].take("start 0", "start-guests", "round")
	}
}

// outlastLimits lets a week pass with two machines. High availability takes the guest of a missing host over.
func (s *twoHosts) outlastLimits(hasOnlyStaleReplicas bool) {
	s.awaitStatus("a leader among two machines", allServedOrWaiting)
	if hasOnlyStaleReplicas {
		s.awaitAdvice()
	}

	for i, h := range s.hosts {
		if !s.Nodes[i].Running() {
			continue
		}
		if !s.Nodes[1-i].Running() {
			s.placeHAGuests(i, i)
		}
		h.take("skip 604800")
		h.workUntilHAGivesUp()

		if hasOnlyStaleReplicas {
			h.fileHas("starts", "HA failed 200", "HA failed 201", "!started", "!startall")
			h.fileHas(haStatus, `"error"`, `!"started"`)
		}
	}
}

// awaitAdvice waits until the status names a waiting guest, the late node, and the command for a node that is lost.
func (s *twoHosts) awaitAdvice() {
	late := 1 + slices.IndexFunc(s.Nodes, func(n *local.Node) bool { return !n.Running() })
	advice := fmt.Sprintf("node%d is offline, and has the only in-sync replica", late)
	status := s.awaitStatus("the advice for the late node", func(now api.Status) bool {
		return strings.Contains(fmt.Sprint(now.Warnings), advice)
	})

	text, err := json.Marshal(status)
	s.Must(err)
	s.contains("the status", string(text), "guest 100", "volume force pms-vm-100-disk-0", "!node replace")
}

func (s *twoHosts) expectAllRunning() {
	s.awaitStatus("all disks", allServed)

	var starts string
	s.Within(3*local.Timeout).AwaitTrue("the start of all guests", func() bool {
		starts = ""
		for _, h := range s.hosts {
			h.take(skip(longestPause), "round", "ha", "round")
			starts += h.read("starts")
		}
		return strings.Count(starts, "started") == len(s.disks)
	})

	s.contains("the starts", starts, "startall started 100", "startall started 101", "HA started 200", "HA started 201")
	for _, disk := range s.disks {
		s.has(disk, s.pattern)
	}
}
