package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// laidOut returns the lines that a terminal of this width gets, or a pipe if the width is 0.
func laidOut(t *testing.T, width int, print func(io.Writer)) []string {
	t.Helper()
	var text, out strings.Builder
	print(&text)
	if err := layOut(&out, text.String(), width); err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
}

// healthyCluster returns the status of three nodes with n healthy volumes.
func healthyCluster(n int) api.Status {
	s := api.Status{Leader: "pm1", Nodes: []api.Node{{Name: "pm1"}, {Name: "pm2"}, {Name: "pm3"}}}
	for i := range n {
		s.Volumes = append(s.Volumes, api.Volume{Name: fmt.Sprintf("pms-vm-%d-disk-0", 100+i), Size: 32 << 30,
			State: "serving", Served: true, Wanted: 2,
			Replicas: []api.Replica{{Node: "pm1", State: "in sync"}, {Node: "pm2", State: "in sync"}}})
	}
	return s
}

// TestStatusFits: many healthy volumes are one line, and each volume with a problem is listed.
func TestStatusFits(t *testing.T) {
	show := func(s api.Status, all bool) (text string, lines, volumes int) {
		out := laidOut(t, 80, func(w io.Writer) { showStatus(w, s, all) })
		text = strings.Join(out, "\n")
		return text, len(out), strings.Count(text, "-disk-0 ")
	}
	for n, listed := range map[int]int{0: 0, fewHealthy: fewHealthy, fewHealthy + 1: 0, 200: 0} {
		text, lines, volumes := show(healthyCluster(n), false)
		if lines > 24 || volumes != listed || strings.Contains(text, fmt.Sprintf("All %d volumes", n)) != (listed < n) {
			t.Errorf("%d volumes:\n%s", n, text)
		}
	}
	if _, _, volumes := show(healthyCluster(200), true); volumes != 200 {
		t.Errorf("--all lists %d volumes", volumes)
	}
	for name, harm := range map[string]func(*api.Status, *api.Volume){
		"not served":      func(_ *api.Status, v *api.Volume) { v.Served = false },
		"a reason":        func(_ *api.Status, v *api.Volume) { v.Reason = "why" },
		"I/O waits":       func(_ *api.Status, v *api.Volume) { v.Holding = "why" },
		"another server":  func(_ *api.Status, v *api.Volume) { v.ServerReason = "why" },
		"lacks a replica": func(_ *api.Status, v *api.Volume) { v.Wanted = 3 },
		"a resync":        func(_ *api.Status, v *api.Volume) { v.Replicas[1].State = "resync" },
		"a move":          func(_ *api.Status, v *api.Volume) { v.Replicas[1].Leaves = "moving" },
		"lacks snapshots": func(_ *api.Status, v *api.Volume) { v.Replicas[1].Missed = 1 },
		"a warning": func(s *api.Status, v *api.Volume) {
			s.Alerts = []api.Alert{{Subject: api.Subject{Type: "volume", Name: v.Name}}}
		},
		"a merged warning": func(s *api.Status, v *api.Volume) {
			s.Alerts = []api.Alert{{Likewise: &[]string{v.Name}}}
		},
	} {
		s := healthyCluster(200)
		harm(&s, &s.Volumes[7])
		if text, _, volumes := show(s, false); volumes != 1 || !strings.Contains(text, "pms-vm-107-disk-0") ||
			!strings.Contains(text, "The other 199 volumes") {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

// TestGuestColumn: each list of volumes has the guests in a last column, but only if a volume has one.
func TestGuestColumn(t *testing.T) {
	for name, list := range map[string]func(w io.Writer, guest string){
		"volumes": func(w io.Writer, guest string) {
			volumeTable(w, []api.Volume{{Name: "a", Labels: map[string]string{api.GuestLabel: guest}}, {Name: "b"}})
		},
		"trash": func(w io.Writer, guest string) {
			trashTable(w, []api.Trashed{{Name: "a", Guest: guest}, {Name: "b"}})
		},
		"top": func(w io.Writer, guest string) {
			now := api.IO{Time: time.Unix(1, 0), Volumes: []api.VolumeIO{{Name: "a", Guest: guest}, {Name: "b"}}}
			topTable(w, rates(api.IO{}, now), 0)
		},
	} {
		plain := laidOut(t, 0, func(w io.Writer) { list(w, "") })
		with := laidOut(t, 0, func(w io.Writer) { list(w, "104 (erp)") })
		for i, last := range []string{"GUEST", "104 (erp)", "-"} {
			if rest, same := strings.CutPrefix(with[i], plain[i]); !same || strings.TrimSpace(rest) != last {
				t.Errorf("%s: %q becomes %q", name, plain[i], with[i])
			}
		}
	}
}

// TestGuestsFit: a narrow terminal shows the guests of healthy volumes. A long reason takes their place.
func TestGuestsFit(t *testing.T) {
	all := healthyCluster(1).Volumes
	all[0].Labels = map[string]string{api.GuestLabel: "100 (mail-server)"}
	for reason, want := range map[string]string{"": "100 (mail-server)", strings.Repeat("why ", 40): "USED, GUEST;"} {
		all[0].Reason, all[0].Name = reason, "vm-100-disk-0"
		if reason != "" {
			all[0].Name = "vm100"
		}
		lines := laidOut(t, 80, func(w io.Writer) { volumeTable(w, all) })
		text := strings.Join(lines, "\n")
		for _, l := range lines {
			if utf8.RuneCountInString(l) > 80 || !strings.Contains(text, want) {
				t.Fatalf("%q is missing, or a line is too long:\n%s", want, text)
			}
		}
	}
}

// TestTopOrder: the busiest volumes come first, and stay on the screen.
func TestTopOrder(t *testing.T) {
	var all []rate
	for i := range 200 {
		all = append(all, rate{Volume: fmt.Sprintf("v%03d", i)})
	}
	all[150].Reads, all[150].Writes = 60, 60
	all[20].Reads = 100
	all[90].Writes, all[90].WrittenBytes = 100, 1<<20
	for height, want := range map[int]int{0: 201, 24: 22} {
		lines := laidOut(t, 0, func(w io.Writer) { topTable(w, all, height) })
		if len(lines) != want {
			t.Fatalf("%d lines on a terminal with %d", len(lines), height)
		}
		for i, name := range []string{"v150", "v090", "v020", "v000", "v001"} {
			if !strings.HasPrefix(lines[1+i], name) {
				t.Errorf("%s is not in line %d: %s", name, 1+i, lines[1+i])
			}
		}
	}
	if all[0].Volume != "v000" {
		t.Error("the order for --json has changed")
	}
}
