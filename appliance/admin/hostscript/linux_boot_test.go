package hostscript

import (
	"fmt"
	"strings"
	"testing"
)

// These are the portals of lun and twoPaths, as lines of the stand-in's files.
const (
	onlyPath   = "192.0.2.10:3260\n"
	firstPath  = "192.0.2.1:3260\n"
	secondPath = "[2001:db8::2]:3260\n"
)

// bootService runs a service that the last set-up has enabled. Each of its pauses runs the next of some commands in the
// folder of the host's state, and a further pause ends it with a failure.
func (h *host) bootService(name, argument string, inPauses ...string) (output string, err error) {
	h.Helper()
	if !h.called("enable", "--quiet", name+"@"+argument+".service") {
		h.Fatalf("expected the set-up to enable %s, got the calls:\n%s", name, h.read("calls"))
	}

	steps := "echo >>pauses\ncase $(grep -c '' pauses) in\n"
	for i, command := range inPauses {
		steps += fmt.Sprintf("%d) %s ;;\n", i+1, command)
	}
	h.write("state/meanwhile", steps+"*) echo 'a needless pause' >>../unknown; kill \"$(cat pid)\" ;;\nesac\n")

	_, unit, _ := strings.Cut(h.read("etc/systemd/system/"+name+"@.service"), "ExecStart=")
	line, _, _ := strings.Cut(unit, "\n")
	command := strings.Fields(strings.ReplaceAll(line, "%i", argument))

	h.write("boot", "echo $$ >state/pid\n. "+command[0]+"\n")
	return h.run("boot", command[1:]...)
}

func TestLinuxLogsInHoweverLate(t *testing.T) {
	type files map[string]string

	for name, c := range map[string]struct {
		storage      Storage
		atBoot       files
		inPauses     []string
		wantSessions string
	}{
		"an ordinary boot": {lun(), files{"sessions": onlyPath}, nil, onlyPath},
		"a late cluster":   {lun(), files{"dead": onlyPath}, []string{":", ":", "rm dead"}, onlyPath},
		"iscsid gives up":  {lun(), files{"under-way": onlyPath}, []string{"rm under-way"}, onlyPath},
		"a broken session": {lun(), files{"recovering": onlyPath}, nil, ""},
		"an outdated node": {lun(), files{"refusal": "19"}, []string{"rm refusal"}, onlyPath},
		"a deleted record": {lun(), files{"dead": onlyPath}, []string{"rm dead records"}, ""},
		"a manual record":  {lun(), files{"dead": onlyPath}, []string{"rm dead; : >manual"}, ""},
		"a late path":      {lun(twoPaths), files{"dead": firstPath}, []string{"rm dead"}, secondPath + firstPath},
		"a logout":         {lun(twoPaths), files{"dead": firstPath}, []string{"rm dead sessions"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, "linux")
			h.mustSetUp(c.storage)
			h.write("state/sessions", "")
			for file, text := range c.atBoot {
				h.write("state/"+file, text)
			}

			out, err := h.bootService("pmsapp-login", target, c.inPauses...)
			if got := h.read("state/sessions"); err != nil || got != c.wantSessions {
				t.Errorf("expected the sessions %q, got %q and %v: %s", c.wantSessions, got, err, out)
			}
		})
	}
}

func TestBootWithMultipathWaitsForTheFirstPathAlone(t *testing.T) {
	type files map[string]string

	for name, c := range map[string]struct {
		atBoot       files
		inPauses     []string
		wantSessions string
	}{
		"an ordinary boot": {nil, nil, firstPath + secondPath},
		"a dead node":      {files{"under-way": firstPath}, nil, secondPath},
		"a late quorum": {files{"under-way": firstPath + secondPath},
			[]string{":", ":", "echo 192.0.2.1:3260 >under-way"}, secondPath},
		"a deleted volume": {files{"refusal": "19"}, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, "linux")
			h.mustSetUp(lun(twoPaths))
			if !h.called("node.session.initial_login_retry_max", "-v", "60") {
				t.Errorf("expected the paths to get 60 retries, got the calls:\n%s", h.read("calls"))
			}

			h.write("state/sessions", "")
			for file, text := range c.atBoot {
				h.write("state/"+file, text)
			}

			out, err := h.bootService("pmsapp-first-path", target, c.inPauses...)
			if got := h.read("state/sessions"); err != nil || got != c.wantSessions {
				t.Errorf("expected the sessions %q, got %q and %v: %s", c.wantSessions, got, err, out)
			}
		})
	}
}

func TestStepBeforeOpenISCSIOnlyBeginsTheLogins(t *testing.T) {
	type files map[string]string

	for name, c := range map[string]struct {
		atBoot       files
		wantSessions string
	}{
		"a dead node":    {files{"under-way": firstPath}, secondPath},
		"a late quorum":  {files{"under-way": firstPath + secondPath}, ""},
		"manual records": {files{"manual": ""}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, "linux")
			h.mustSetUp(lun(twoPaths))
			h.write("state/sessions", "")
			for file, text := range c.atBoot {
				h.write("state/"+file, text)
			}

			out, err := h.bootService("pmsapp-begin-login", target)
			if got := h.read("state/sessions"); err != nil || got != c.wantSessions {
				t.Errorf("expected no pause and the sessions %q, got %q and %v: %s", c.wantSessions, got, err, out)
			}
		})
	}
}

func TestWaitForAPathHoldsMountsBackButNotOtherArrays(t *testing.T) {
	h := newHost(t, "linux")
	h.mustSetUp(lun(twoPaths))

	for name, lines := range map[string][]string{
		"pmsapp-begin-login": {"Before=open-iscsi.service iscsi.service"},
		"pmsapp-first-path":  {"Wants=remote-fs-pre.target", "Before=remote-fs-pre.target"},
	} {
		unit := h.read("etc/systemd/system/" + name + "@.service")
		lines = append(lines, "DefaultDependencies=no", "Conflicts=shutdown.target", "Before=shutdown.target")

		for _, line := range lines {
			if !strings.Contains(unit, "\n"+line+"\n") {
				t.Errorf("expected %s to have the line %s, got:\n%s", name, line, unit)
			}
		}
	}

	unit := h.read("etc/systemd/system/pmsapp-first-path@.service")
	if strings.Contains(unit, "open-iscsi") {
		t.Errorf("expected open-iscsi not to wait for a path, got:\n%s", unit)
	}
}

func TestLinuxRepeatsNoRefusedLogin(t *testing.T) {
	h := newHost(t, "linux")
	h.mustSetUp(lun(withCHAP))
	h.write("state/sessions", "")
	h.write("state/refusal", "24")

	out, err := h.bootService("pmsapp-login", target)
	if err == nil || !strings.Contains(out, "initiator reported error") {
		t.Errorf("expected a failure with the error of iscsiadm, got %v: %s", err, out)
	}
}

func TestLibvirtStartsLatePoolUnlessRefused(t *testing.T) {
	for text, want := range map[string]string{"No route to host": "images\n", "access denied by server": ""} {
		h := newHost(t, "libvirt")
		h.mustSetUp(share())
		h.write("state/pools", "")
		h.write("state/refusal", text)

		out, err := h.bootService("pmsapp-pool", "images", ":", "rm refusal")
		if got := h.read("state/pools"); got != want || (err != nil) != (want == "") || !strings.Contains(out, text) {
			t.Errorf("expected the text %q and the pools %q, got %q and %v: %s", text, want, got, err, out)
		}
	}
}

func TestLinuxUpdatesOnlyItsOwnMountOptions(t *testing.T) {
	const earlier = "vers=3,hard,_netdev,nofail,x-systemd.automount"

	for before, after := range map[string]string{
		earlier:         earlier + ",x-systemd.mount-timeout=0,retry=5256000",
		earlier + ",ro": earlier + ",ro",
	} {
		h := newHost(t, "linux")
		table := func(options string) string {
			return "/dev/a / ext4\n192.0.2.10:/images " + h.path("mnt/images") + " nfs " + options + " 0 0\n"
		}
		h.write("etc/fstab", table(before))

		h.mustSetUp(share())
		if got := h.read("etc/fstab"); got != table(after) {
			t.Errorf("expected the table %q, got %q", table(after), got)
		}
	}
}

func TestLinuxForgetsOnlyUnlistedPortalsWithoutASession(t *testing.T) {
	for _, kind := range []string{"linux", "libvirt", "samba"} {
		for file, want := range map[string]string{
			"dead":       onlyPath,
			"sessions":   firstPath + secondPath + onlyPath,
			"recovering": firstPath + secondPath + onlyPath,
		} {
			h := newHost(t, kind)
			h.write("state/records", firstPath+secondPath)
			h.write("state/"+file, firstPath+secondPath)
			h.mustSetUp(lun())

			if got := h.read("state/records"); got != want {
				t.Errorf("%s, with the former portals in %q: got the records %q, want %q", kind, file, got, want)
			}
		}
	}
}

func TestLinuxStopsWaitingForALoginAtAnUnlistedPortal(t *testing.T) {
	h := newHost(t, "linux")
	for _, file := range []string{"records", "under-way", "booting"} {
		h.write("state/"+file, firstPath)
	}
	h.mustSetUp(lun())

	isManual := h.called("192.0.2.1:3260", "-o", "update", "-n", "node.startup", "-v", "manual")
	if !isManual || h.read("state/booting") != "" {
		t.Errorf("expected neither this boot nor the next to wait for the portal, got:\n%s", h.read("calls"))
	}
}

func TestLinuxKeepsItsFormerPortalIfTheNewOneFails(t *testing.T) {
	h := newHost(t, "linux")
	h.write("state/records", firstPath)
	h.write("state/dead", onlyPath)
	h.refuses(lun(), "did not appear")

	if got := h.read("state/records"); !strings.Contains(got, firstPath) {
		t.Errorf("expected the record of %q to stay, got %q", firstPath, got)
	}
}
