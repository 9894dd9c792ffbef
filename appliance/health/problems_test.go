package health

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

const (
	nodeA    = "pve-hamburg-rack2-a"
	nodeB    = "pve-hamburg-rack2-b"
	realDisk = "/dev/disk/by-id/nvme-SAMSUNG_MZQL23T8HCLS-00A07_S64HNE0T512345"
)

// realSite is like newSite, with names as long as real ones.
func realSite() *site {
	s := newSite()
	for i := range s.Nodes {
		s.node(i).Name = "pve-hamburg-rack2-" + s.node(i).Name
	}
	s.pool(0).Path, s.pool(1).Path = realDisk, realDisk
	return s
}

// crowd copies the volumes until there are 200, and gives each to a guest.
func (s *site) crowd() {
	for i, n := len(s.Volumes), len(s.Volumes); n > 0 && i < 200; i++ {
		v := s.Volumes[i%n]
		c := s.State.Volumes[v.ID]
		v.ID, v.Name = ids.Volume{byte(i), 1}, fmt.Sprintf("pmsapp-hamburg-vm-%d-disk-0", 1000+i)
		c.ID, c.Name, v.Replicas = v.ID, v.Name, slices.Clone(v.Replicas)
		s.Volumes, s.State.Volumes[v.ID] = append(s.Volumes, v), c
	}
	for i := range s.Volumes {
		if len(KnownHosts(s.State, s.Volumes[i].ID)) == 0 { // A guest's disk need not obey a host.
			s.Volumes[i].Owner = fmt.Sprintf("guest %d (mail.hamburg.example.com)", 1000+i)
		}
	}
}

// judged returns the headline, after it has checked what holds for every problem.
func (s *site) judged(t *testing.T, state string) Headline {
	t.Helper()
	f := s.facts()
	all := Warnings(f)
	h := f.Judge(all)
	texts := []string{h.Text, h.Effect}
	for _, p := range h.Problems {
		if texts = append(texts, p.Text, p.Do); p.Do == "" || strings.Count(p.Command, "pmsapp ") > 1 {
			t.Errorf("%s: %q has no single step: %q", state, p.Text, p.Todo())
		}
	}
	for _, text := range texts {
		n := utf8.RuneCountInString(text)
		wasCut := n == MaxHeadline && []rune(text)[MaxHeadline/2-1] == '…'
		isStep := slices.ContainsFunc(h.Problems, func(p *warning.Problem) bool {
			return p.Do == text && p.Cause.Kind == warning.NoLeader.Kind // it names several nodes, and is no headline
		})
		isTooLong := n > MaxHeadline && !isStep || wasCut
		if isTooLong || strings.Contains(text, "pmsapp ") || strings.Contains(text, "/dev/") {
			t.Errorf("%s: %q is too long, or has a command or the path of a device", state, text)
		}
	}
	for _, w := range all {
		if !slices.Contains(h.Problems, w.Problem) {
			t.Errorf("%s: no problem has the warning %q", state, w.Text)
		}
		if w.Args != nil && w.Brief == warning.OfAlarm(catalog.Alarm{Kind: string(w.Kind)}).Brief {
			t.Errorf("the row of %s needs a brief", w.Kind)
		}
	}
	if h.Safety != Safe && h.Todo == "" {
		t.Errorf("%s: %q has no next step", state, h.Text)
	}
	return h
}

// TestEveryProblem compares the problems of all states, which have every kind of warning, with a golden file.
func TestEveryProblem(t *testing.T) {
	var got strings.Builder
	kinds := map[warning.Kind]bool{}
	for _, c := range allStates() {
		s := realSite()
		c.change(s)
		s.crowd()
		fmt.Fprintf(&got, "# %s\n", c.name)
		for _, p := range s.judged(t, c.name).Problems {
			fmt.Fprintf(&got, "%s: %s\n    %s\n    [%s]\n", p.Level, p.Text, p.Todo(), nextButton(p))
		}
		for _, w := range Warnings(s.Facts) {
			kinds[w.Kind] = true
		}
	}
	for _, row := range warning.Table() {
		if !kinds[row.Kind] {
			t.Errorf("no state has a warning of the kind %s", row.Kind)
		}
	}
	const path = "testdata/problems.txt"
	if *updateWarnings {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if d := cmp.Diff(readFile(t, path), got.String()); d != "" {
		t.Errorf("%s differs; -update-warnings writes it anew:\n%s", path, d)
	}
}

// nextButton names the button below a problem's advice. The golden file shows both, so that they can be compared.
func nextButton(p *warning.Problem) string {
	buttons := p.Buttons(true)
	switch {
	case len(buttons) == 0:
		return ""
	case buttons[0].Action == "remedy":
		return p.Cause.Remedy.Label
	}

	return buttons[0].Label + buttons[0].Action
}

func (s *site) each(change func(*Volume)) {
	for i := range s.Volumes {
		change(&s.Volumes[i])
	}
}

// takes sets the space that the first volume and a deleted one use in both pools, in GiB. The volume has a snapshot.
func (s *site) takes(data, kept, deleted int64) {
	v, old, x := s.State.Volumes[s.Volumes[0].ID], ids.Volume{0, 2}, catalog.Snapshot{ID: ids.ID{1}, Name: "monday"}
	s.State.Trash[old] = catalog.TrashedVolume{Volume: catalog.Volume{ID: old, Name: "old", Replicas: v.Replicas}}
	message := map[ids.Node][]replica.SpaceUsage{}
	for _, r := range v.Replicas {
		x.Volume, x.CompleteIn = v.ID, append(x.CompleteIn, r.Pool)
		message[r.Node] = []replica.SpaceUsage{{Volume: old, Pool: r.Pool, Data: deleted << 30},
			{Volume: v.ID, Pool: r.Pool, Data: data << 30, Undo: kept << 30,
				Points: map[ids.ID]int64{x.ID: kept << 30}}}
	}
	s.State.Snapshots[v.ID], s.Used = []catalog.Snapshot{x}, capacity.UsedFrom(message)
}

// mishaps returns the usual things that go wrong, and that admins do about them, by short names.
func mishaps() map[string]func(*site) {
	second := func(s *site, state ReplicaState) { s.each(func(v *Volume) { v.Replicas[1].State = state }) }
	grown := func(s *site, b capacity.Bytes) { s.Grown = map[ids.Volume]capacity.Bytes{s.Volumes[0].ID: b} }
	return map[string]func(*site){
		"node": func(s *site) {
			s.node(1).State, s.pool(1).State = Dead, PoolUnknown
			second(s, Unreachable)
		},
		"witness":    func(s *site) { s.node(2).State = Dead },
		"leaderless": func(s *site) { s.Leader, s.Leading = ids.Node{}, false },
		"disk": func(s *site) {
			s.pool(1).State, s.pool(1).Error, s.pool(1).Since = PoolFailed, "the disk fails", s.Now
			second(s, Unreachable)
		},
		"unmounted":  func(s *site) { s.pool(1).State, s.pool(1).Error = PoolFailed, "it is not there" },
		"other-disk": func(s *site) { s.pool(0).State = PoolAbsent },
		"smart": func(s *site) {
			s.node(1).Machine.Disks = []Disk{{Name: "sdb", Pools: []string{realDisk}, Faults: []string{"it is old"}}}
		},
		"replacing": func(s *site) {
			s.pool(1).Draining = true
			s.State.Removals = []catalog.Removal{{Node: s.node(1).ID, Pool: s.pool(1).ID, Replace: true}}
			s.each(func(v *Volume) { s.record(v, func(c *catalog.Volume) { c.Replicas = c.Replicas[:1] }) })
		},
		"resync": func(s *site) {
			s.each(func(v *Volume) { v.Replicas[1].State, v.Replicas[1].Total = Queued, 1<<30 })
			s.Volumes[0].Replicas[1].State, s.Volumes[0].Replicas[1].Seconds = Resyncing, 6
		},
		"paused":     func(s *site) { s.State.Resync.Paused = true },
		"full":       func(s *site) { s.pool(0).Free, s.pool(1).Free = 0, 0 },
		"low":        func(s *site) { s.pool(0).Free, s.pool(1).Free = 70<<30, 71<<30 },
		"other-low":  func(s *site) { s.pool(0).Free = 70 << 30 },
		"other-full": func(s *site) { s.pool(0).Free = 0 },
		"grown":      func(s *site) { s.takes(690, 1, 1); grown(s, capacity.Bytes{Data: 690 << 30}) },
		"ransomware": func(s *site) { s.takes(400, 400, 0); grown(s, capacity.Bytes{Kept: 400 << 30}) },
		"snapshot":   func(s *site) { s.takes(400, 400, 0) },
		"trash":      func(s *site) { s.takes(100, 1, 300) },
		"second-victim": func(s *site) {
			s.Grown = map[ids.Volume]capacity.Bytes{s.Volumes[0].ID: {Kept: 400 << 30},
				s.Volumes[1].ID: {Kept: 401 << 30}}
		},
		"moving": func(s *site) {
			s.State.PoolMoves = []catalog.PoolMove{{From: s.pool(0).ID, Since: 7}}
			s.Controller.PoolMoves = []controller.PoolMoveStatus{{Since: 7, Seconds: 300}}
		},
		"maintenance": func(s *site) { s.State.Maintenance = s.node(1).ID },
		"clock":       func(s *site) { s.node(0).Machine.Ahead = 1e12 },
		"two-votes":   func(s *site) { s.node(2).Votes, s.Votes = false, 2 },
	}
}

func judgeMishaps(t *testing.T, names string) Headline {
	t.Helper()
	s := realSite()
	s.volume("vm1", InSync, InSync)
	s.crowd()
	for name := range strings.FieldsSeq(names) {
		mishaps()[name](s)
	}
	return s.judged(t, names)
}

// TestAllPairs: whichever two things go wrong together, the headline is short, and 200 volumes add no problems.
func TestAllPairs(t *testing.T) {
	for a := range mishaps() {
		for b := range mishaps() {
			if a < b && len(judgeMishaps(t, a+" "+b).Problems) > 2 {
				t.Errorf("%s and %s are more than two problems", a, b)
			}
		}
	}
}

// TestFirstStep: the headline names the cause, and its step is the one that helps.
func TestFirstStep(t *testing.T) {
	const start, wait, addA = "systemctl start pmsapp", "", "pmsapp pool add PATH --node " + nodeA
	const replaceB = "pmsapp pool replace " + nodeB + " " + realDisk + " NEW"
	for _, c := range []struct {
		mishaps, shows, command string
		problems                int
	}{
		{"node", nodeB + " is offline", start, 1},
		{"node clock", nodeB + " is offline", start, 2},
		{"node paused", nodeB + " is offline", start, 2},
		{"node witness leaderless", nodeB + " and pve-hamburg-rack2-w are offline",
			"pmsapp cluster force-quorum --new-cluster", 1},
		{"node maintenance", "is in maintenance", "pmsapp node maintenance " + nodeB + " --end", 1},
		{"node other-disk", nodeA + " is missing", "dmesg -T", 2},
		{"node other-full", nodeA + " is full", addA, 2},
		{"disk smart", "Disk sdb of " + nodeB + " has failed", replaceB, 1},
		{"unmounted smart", "Disk sdb of " + nodeB + " cannot be opened", replaceB, 1},
		{"disk replacing", "is being replaced", wait, 1},
		{"disk replacing paused", "has failed", "pmsapp resync resume", 2},
		{"smart two-votes", "is failing", replaceB, 2},
		{"resync", "will take about 20 minutes", wait, 1},
		{"resync paused", "Resyncs are paused", "pmsapp resync resume", 1},
		{"full grown", "The disks are full. Guest 1000 (mail.hamburg.example.com) has grown by 690.0 GiB.", addA, 1},
		{"full ransomware", "has overwritten 400.0 GiB", addA, 1},
		{"full ransomware second-victim", "has overwritten 401.0 GiB", addA, 1},
		{"full snapshot", "takes the most", "pmsapp snapshot delete vm1 monday", 1},
		{"full trash", "Deleted volumes take 300.0 GiB", "pmsapp volume purge old", 1},
		{"full moving", nodeB + " is full", "pmsapp pool add PATH --node " + nodeB, 1},
		{"other-full moving", "will take about 5 minutes", wait, 1},
		{"other-full moving paused", "is full", "pmsapp resync resume", 2},
	} {
		h := judgeMishaps(t, c.mishaps)
		if !strings.Contains(h.Text, c.shows) || h.Problems[0].Command != c.command || len(h.Problems) != c.problems {
			t.Errorf("%s: %d problems: %s %s", c.mishaps, len(h.Problems), h.Text, h.Todo)
		}
	}
}

// TestUnknownIsNotGreen: a node that runs but says nothing of its pools becomes the headline, without a warning.
func TestUnknownIsNotGreen(t *testing.T) {
	s := realSite()
	s.volume("vm1", InSync, InSync)
	s.pool(1).State = PoolUnknown
	h := s.judged(t, "an unknown pool")
	if h.Effect == "" || h.Problems[0].Level != warning.Warn || len(Warnings(s.facts())) > 0 {
		t.Errorf("%+v", h)
	}
}

// TestHeadlineNamesSilentNode: before a crashed node is declared dead, the headline names it, and not its volumes.
func TestHeadlineNamesSilentNode(t *testing.T) {
	s := realSite()
	s.volume("vm1", InSync, Unreachable)
	s.volume("vm2", InSync, Unreachable)

	const want = "Node " + nodeB + " does not answer."
	h := s.judged(t, "a silent node")
	if !strings.HasPrefix(h.Text, want) || len(h.Problems) != 1 {
		t.Errorf("got %d problems and the headline %q, want one problem and %q", len(h.Problems), h.Text, want)
	}
}

// TestOnlyCopyInMaintenance: if a volume waits for a node in maintenance, the step is to start that node.
func TestOnlyCopyInMaintenance(t *testing.T) {
	s := realSite()
	s.volume("vm1", InSync)
	s.Self, s.Leader, s.State.Maintenance = s.node(1).ID, s.node(1).ID, s.node(0).ID
	s.node(0).State, s.pool(0).State, s.Volumes[0].State = Dead, PoolUnknown, controller.Waits
	h := s.judged(t, "the only copy")
	if p := h.Problems[0]; p.Cause.Subject.Name != nodeA || p.Command != "systemctl start pmsapp" {
		t.Error(h.Text, h.Todo)
	}
}

// TestOthersKeepRunning: the headline of a dead node or disk says that guests run, but only if they do.
func TestOthersKeepRunning(t *testing.T) {
	for mishaps, want := range map[string]bool{"node": true, "witness": true, "disk": true, "node other-disk": false,
		"node other-full": false, "node witness leaderless": false} {
		if h := judgeMishaps(t, mishaps); strings.Contains(h.Effect, "keep running") != want {
			t.Errorf("%s: %s", mishaps, h.Effect)
		}
	}
}

// TestStandbyOfOneNode: a single machine is a problem at any site but a standby.
func TestStandbyOfOneNode(t *testing.T) {
	for primary, want := range map[*catalog.PrimarySite]bool{nil: true, {}: false} {
		f := sceneOf("a").volume("x", "a").facts()
		f.State.Pairing.Primary = primary
		got := slices.ContainsFunc(f.Judge(Warnings(f)).Problems, func(p *warning.Problem) bool {
			return p.Cause.Kind == warning.TwoVoters.Kind
		})
		if got != want {
			t.Errorf("with the primary %v, a single node is a problem: %v", primary, got)
		}
	}
}

func TestMisplacedPoolsAreOneProblem(t *testing.T) {
	s := newSite()
	s.pool(0).Warning, s.pool(1).Warning = "it is in memory", "it is on the root file system"

	var texts []string
	for _, p := range s.judged(t, "two misplaced pools").Problems {
		if p.Cause.Kind == warning.PoolPlace.Kind {
			texts = append(texts, p.Text)
		}
	}

	if len(texts) != 1 || !strings.HasSuffix(texts[0], "The same goes for one other pool.") {
		t.Errorf("the problems are %q, want one that counts the other pool", texts)
	}
}
