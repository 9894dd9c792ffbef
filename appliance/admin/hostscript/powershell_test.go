package hostscript

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// windowsRun is what a script did in testdata/windows.ps1: the calls that changed something, and why it stopped.
type windowsRun struct {
	Calls []string
	Error string
}

// windowsCase is a host, a LUN, and the expected runs: two of the script, and one of its task at the next boot.
type windowsCase struct {
	name                string
	storage             Storage
	facts               []string
	first, second, boot windowsRun
	logged              []string // parts of the task's log
}

func windowsCases() []windowsCase {
	did := func(calls ...[]string) windowsRun { return windowsRun{Calls: slices.Concat(calls...)} }
	several := func(l *LUN) { l.SeveralWriters = true }
	policy, task := []string{"policy OfflineShared"}, []string{"task pmsApp vm1"}
	timers := []string{`registry 0001\Parameters\MaxRequestHoldTime 600`}
	mpio := []string{"claim PMSAPP VDISK", timers[0], `registry Services\mpio\Parameters\PDORemovePeriod 600`,
		`registry Services\mpio\Parameters\PathRecoveryInterval 30`,
		`registry Services\mpio\Parameters\UseCustomPathRecoveryInterval 1`}
	install, guest := []string{"install Multipath-IO"}, []string{"start marked, late 0"}
	connect := func(how string) []string { return []string{"connect " + target + " " + how} }
	one, first, second := connect("192.0.2.10 3260 True False"), connect("192.0.2.1 3260 True True"),
		connect("2001:db8::2 3260 True True")
	chap := []string{"MUTUALCHAP " + hostileUser + " " + hostileSecret + " " + mutualSecret}
	noCluster, stranger := windowsRun{Error: "outside a failover cluster"}, windowsRun{Error: "may not log in"}
	const tunedLogin = `registry 0001\Parameters\TCPConnectTime 37`
	longHold := lun()
	longHold.Hold *= 10
	connected := did(policy, timers, one, task)
	roles := did(guest, []string{"start witness, late 0", "start csv, late 0", "start db"})

	inOrder := []string{"start first, late 0", "start second, late 0"}
	asReady := []string{inOrder[1], inOrder[0]}
	disks := []string{"start witness, late 0", "start csv, late 0"}
	ordered := func(name, facts string, boot ...[]string) windowsCase {
		return windowsCase{name: name, storage: lun(), facts: strings.Fields("ordered " + facts), first: connected,
			boot: did(boot...)}
	}
	badSecret := func(fact string) windowsCase {
		return windowsCase{name: fact, storage: lun(withCHAP), facts: []string{fact},
			first: windowsRun{slices.Concat(policy, timers), "decrypt it"}, second: windowsRun{Error: "decrypt it"}}
	}
	hourLate := func(name, facts string, boot windowsRun, logged ...string) windowsCase {
		return windowsCase{name: name, storage: lun(), facts: strings.Fields(facts), first: connected, boot: boot,
			logged: logged}
	}

	cases := []windowsCase{
		hourLate("a guest fails for an hour", "refused-guest", did(guest), "is locked", "Waiting for mail"),
		hourLate("a role fails for an hour", "cluster refused-role", roles, "role did not come", "Waiting for db"),
		hourLate("disks fail for an hour", "cluster numbered refused-disk", did(guest, []string{"start db"}, disks),
			"disk did not come", "Waiting for witness, csv"),
		hourLate("Hyper-V answers after an hour", "no-service", did(guest), "service does not run"),
		hourLate("a repaired guest is stopped", "refused-guest repaired", did()),
		{name: "the task is refused", storage: lun(), facts: []string{"denied"},
			first:  windowsRun{slices.Concat(policy, timers, one), "Access is denied"},
			second: windowsRun{Error: "Access is denied"}},
		ordered("a later guest waits for one that fails", "", guest, inOrder),
		ordered("a later guest waits for one without its files", "critical", guest, inOrder),
		ordered("a later guest waits for one without its notes", "critical no-notes", guest, inOrder),
		ordered("the order holds for only five minutes", "critical first-very-late", guest, asReady),
		ordered("roles start by their priority", "cluster", guest, disks, inOrder,
			[]string{"start high", "start db", "start low"}),
		ordered("the priority holds for only five minutes", "cluster first-very-late", guest, disks, asReady[:1],
			[]string{"start db", "start low"}, asReady[1:], []string{"start high"}),
		{name: "one path", storage: lun(), first: did(policy, timers, one, task), boot: did(guest)},
		{name: "one path, on a host with MPIO", storage: lun(), facts: []string{"mpio"}, boot: did(guest),
			first: did(policy, mpio[1:], one, task)},
		{name: "a desktop without features", storage: lun(), facts: []string{"desktop"}, first: connected,
			boot: did(guest)},
		{name: "MPIO looks for paths more often already", storage: lun(), facts: []string{"mpio", "looks-often"},
			first: did(policy, mpio[1:3], mpio[4:], one, task), boot: did(guest)},
		{name: "tuned, with one path", storage: tuned(lun()), boot: did(guest),
			first: did(policy, timers, []string{tunedLogin}, one, task)},
		{name: "tuned, with MPIO", storage: tuned(lun(twoPaths)), boot: did(guest),
			first: did(policy, install, mpio[:2], []string{tunedLogin, `registry 0001\Parameters\LinkDownTime 47`},
				mpio[2:], first, second, task)},
		{name: "a long hold_timeout", storage: longHold, boot: did(guest),
			first: did(policy, timers, []string{`registry Services\Disk\TimeOutValue 315`}, one, task)},
		{name: "CHAP", storage: lun(twoPaths, withCHAP), boot: did(guest),
			first: did(policy, install, mpio, first, chap, second, chap, task)},
		{name: "a secret with its line end", storage: lun(withCHAP), facts: []string{"saved-secret"}, boot: did(guest),
			first: did(policy, timers, one, chap, task)},
		badSecret("encrypted-secret"),
		badSecret("two-lines"),
		{name: "MPIO needs a restart", storage: lun(twoPaths), facts: []string{"restart"}, boot: did(guest),
			first:  windowsRun{slices.Concat(policy, install), "Restart Windows"},
			second: did(mpio, first, second, task)},
		{name: "a dead node", storage: lun(twoPaths), facts: []string{"dead 192.0.2.1"}, boot: did(guest),
			first: did(policy, install, mpio, second, task)},
		{name: "a snapshot", storage: lun(func(l *LUN) { l.Snapshot = true }),
			first: did(policy, timers, connect("192.0.2.10 3260 False False"))},
		{name: "shared without a cluster", storage: lun(several), first: noCluster, second: noCluster},
		{name: "shared, and only the feature is installed", storage: lun(several), facts: []string{"no-member"},
			first: noCluster, second: noCluster},
		{name: "another host's script", storage: lun(func(l *LUN) { l.Initiators = []string{"iqn.a", "iqn.b"} }),
			first: stranger, second: stranger},
		{name: "shared in a cluster", storage: lun(several), facts: []string{"cluster"}, first: connected, boot: roles},
		{name: "only another member has a session", storage: lun(several), facts: []string{"cluster", "refused"},
			first:  windowsRun{slices.Concat(policy, timers), "Authentication Failure"},
			second: windowsRun{Error: "has no session"}},
		{name: "each member lists the LUN", storage: lun(several), facts: []string{"cluster", "numbered"},
			first: connected, boot: roles},
		{name: "another member owns the disk", storage: lun(several), facts: []string{"cluster", "owned"},
			first: connected, boot: roles},
		{name: "a listed disk is not served", storage: lun(several), facts: []string{"cluster", "owned", "unserved"},
			first: connected, boot: roles},
		{name: "a role fails late", storage: lun(several), facts: []string{"cluster", "pending"},
			first: connected, boot: roles},
		{name: "each path is a disk", storage: lun(twoPaths), facts: []string{"unjoined"},
			first:  windowsRun{slices.Concat(policy, install, mpio, first, second), "MPIO has not joined"},
			second: windowsRun{Error: "MPIO has not joined"}},
		{name: "a guest is stopped meanwhile", storage: lun(), facts: []string{"stopped-meanwhile"}, first: connected},
		{name: "an older task", storage: lun(), facts: []string{"older-task"}, first: connected, boot: did(guest)},
	}
	if testing.Short() {
		return cases
	}
	return append(cases, windowsCase{name: "the disk is more than a day late", storage: lun(),
		facts: []string{"very-late"}, first: connected, boot: did(guest)})
}

// The stand-ins have no cmdlet that formats a disk or brings it online, so a script that tried would fail.
func TestHyperV(t *testing.T) {
	dir, cases := t.TempDir(), windowsCases()
	var input []map[string]any
	for i, c := range cases {
		text, file := textOf(scriptFor(t, "hyper-v", c.storage)), filepath.Join(dir, fmt.Sprint(i, ".ps1"))
		if strings.ContainsFunc(text, func(r rune) bool { return r > '~' }) {
			t.Errorf("%s: Windows PowerShell would misread a script that is not ASCII", c.name)
		}
		must(t, os.WriteFile(file, []byte(text), 0o644))
		input = append(input, map[string]any{"File": file, "Facts": c.facts, "Serial": serial})
	}
	encoded, err := json.Marshal(input)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "cases.json"), encoded, 0o644))
	cmd := exec.CommandContext(t.Context(), program(t, "pwsh"), "-NoProfile", "-NonInteractive", "-File",
		"testdata/windows.ps1", filepath.Join(dir, "cases.json"))
	cmd.Env = []string{"HOME=" + dir, "ProgramFiles=" + dir, "PATH=" + os.Getenv("PATH"),
		"PMSAPP_CHAP_SECRET=" + hostileSecret, "PMSAPP_MUTUAL_SECRET=" + mutualSecret,
		"POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off", "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1"}
	out, err := cmd.CombinedOutput()
	var results []struct {
		First, Second, Boot windowsRun
		Log                 string
	}
	if err != nil || json.Unmarshal(out, &results) != nil || len(results) != len(cases) {
		t.Fatalf("%v: %s", err, out)
	}
	for i, c := range cases {
		got := []windowsRun{results[i].First, results[i].Second, results[i].Boot}
		want := []windowsRun{c.first, c.second, c.boot}
		for j, w := range want {
			if w.Error != "" && strings.Contains(got[j].Error, w.Error) {
				got[j].Error = w.Error
			}
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s:\n%s", c.name, diff)
		}

		for _, part := range c.logged {
			if !strings.Contains(results[i].Log, part) {
				t.Errorf("%s: expected %q in the log, got %q", c.name, part, results[i].Log)
			}
		}
	}
}
