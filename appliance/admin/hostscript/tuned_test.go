package hostscript

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
)

func tuned(s Storage) Storage {
	s.Tuned = hosttimers.Timers{Login: 37 * time.Second, NoopInterval: 23 * time.Second, NoopTimeout: 27 * time.Second,
		Recovery: 47 * time.Second}

	return s
}

// TestHyperV has the cases for Windows.
func TestEachShellScriptSetsTheTunedTimers(t *testing.T) {
	const waits = "node.session.timeo.replacement_timeout -v -1"
	records := []string{"node.conn[0].timeo.login_timeout -v 37", "node.conn[0].timeo.noop_out_interval -v 23",
		"node.conn[0].timeo.noop_out_timeout -v 27"}
	const pings = "node.conn[0].timeo.login_timeout = 37\nnode.conn[0].timeo.noop_out_interval = 23\n" +
		"node.conn[0].timeo.noop_out_timeout = 27\n"
	confs := map[string]string{"one path": "other = 1\nnode.session.timeo.replacement_timeout = -1\n" + pings,
		"two paths": "node.session.timeo.replacement_timeout = 120\nother = 1\n" + pings}

	eachShellScript(func(kind, variant string, s Storage) {
		if variant != "one path" && variant != "two paths" {
			return
		}

		h := newHost(t, kind)
		h.mustSetUp(tuned(s))

		var calls []string
		switch {
		case kind == "esxi":
			calls = []string{"--key=LoginTimeout --value=37", "--key=NoopOutInterval --value=23",
				"--key=NoopOutTimeout --value=27", "--key=RecoveryTimeout --value=47"}
		case kind == "proxmox" || kind == "xcp-ng":
			h.mustSetUp(tuned(s))
			if got := h.read("etc/iscsi/iscsid.conf"); got != confs[variant] {
				t.Errorf("%s, %s: got an iscsid.conf of %q, want %q", kind, variant, got, confs[variant])
			}
		case variant == "one path":
			calls = slices.Concat(records, []string{waits, "node.session.initial_login_retry_max -v 25"})
		default:
			calls = slices.Concat(records, []string{"node.session.timeo.replacement_timeout -v 47"})
		}

		for _, call := range calls {
			if !h.called(strings.Fields(call)...) {
				t.Errorf("%s, %s: want a call with %s", kind, variant, call)
			}
		}
		if got := h.read("etc/multipath/conf.d/pmsapp.conf"); kind != "esxi" && !strings.Contains(got, "fail_tmo 47") {
			t.Errorf("%s, %s: got %s, want fast_io_fail_tmo 47", kind, variant, got)
		}
	})
}

func TestUntunedScriptLeavesTheLoginTimeoutAlone(t *testing.T) {
	eachShellScript(func(kind, variant string, s Storage) {
		if variant != "one path" {
			return
		}

		h := newHost(t, kind)
		h.mustSetUp(s)

		// The path of the host has the name of this test.
		did := strings.ReplaceAll(h.read("calls"), h.root, "") + h.read("etc/iscsi/iscsid.conf")
		for _, timer := range []string{"LoginTimeout", "login_timeout", "noop_out"} {
			if strings.Contains(did, timer) {
				t.Errorf("%s: got a change of %s, want none", kind, timer)
			}
		}
	})
}

func TestESXiWarnsThatItChangesTheWholeAdapter(t *testing.T) {
	h := newHost(t, "esxi")
	h.write("state/login-per-adapter", "")

	out, err := h.setUp(tuned(lun()))
	if err != nil || !strings.Contains(out, "for all targets of vmhba64") ||
		!h.called("adapter", "param", "set", "--adapter=vmhba64", "--key=LoginTimeout", "--value=37") {
		t.Errorf("got %v and %s, want LoginTimeout set for the adapter, with a warning", err, out)
	}
}

func TestValueThatAHostCannotTakeIsNamed(t *testing.T) {
	for _, c := range []struct {
		kind          string
		tuned         hosttimers.Timers
		warning, line string
	}{
		{"esxi", hosttimers.Timers{NoopTimeout: 5 * time.Second},
			"is 5 s, and this host takes whole seconds from 10 to 30", "NOOP_TIMEOUT='10'"},
		{"esxi", hosttimers.Timers{NoopTimeout: time.Minute}, "the script sets 30 s", "NOOP_TIMEOUT='30'"},
		{"linux", hosttimers.Timers{NoopInterval: 1500 * time.Millisecond}, "is 1.5 s", "NOOP_INTERVAL='2'"},
		{"linux", hosttimers.Timers{Recovery: 9 * time.Second}, "with one path", "REPLACEMENT_TIMEOUT='-1'"},
		{"proxmox", hosttimers.Timers{Login: 9 * time.Second}, "other arrays", "LOGIN_TIMEOUT='9'"},
		{"hyper-v", hosttimers.Timers{NoopTimeout: 9 * time.Second}, "no timers for pings", "$LOGIN_TIMEOUT = ''"},
	} {
		s := lun()
		s.Tuned = c.tuned

		got := scriptFor(t, c.kind, s)
		want := 1
		if c.kind == "proxmox" { // Its unlimited wait has a warning of its own.
			want++
		}

		if len(got.Warnings) != want || !strings.Contains(got.Warnings[want-1], c.warning) ||
			!slices.Contains(got.Lines, c.line) {
			t.Errorf("%s, %+v: got the warnings %q, want %q and the line %s", c.kind, c.tuned, got.Warnings, c.warning,
				c.line)
		}
	}
}

func TestESXiGivesUpOneOfSeveralPathsBeforeTheHeartbeatOfVMFS(t *testing.T) {
	for variant, c := range map[string]struct {
		storage Storage
		want    string
	}{
		"one path":  {lun(), "NOOP_INTERVAL='15'\nNOOP_TIMEOUT='10'\nRECOVERY_TIMEOUT='10'"},
		"two paths": {lun(twoPaths), "NOOP_INTERVAL='1'\nNOOP_TIMEOUT='10'\nRECOVERY_TIMEOUT='2'"},
	} {
		got := scriptFor(t, "esxi", c.storage)
		if !strings.Contains(textOf(got), c.want) || len(got.Warnings) > 0 {
			t.Errorf("%s: expected no warning and %q, got %q and %q", variant, c.want, got.Warnings, got.Lines[:20])
		}
	}

	slow := lun(twoPaths)
	slow.Tuned.Recovery = 5 * time.Second

	warnings := scriptFor(t, "esxi", slow).Warnings
	if len(warnings) != 1 || !strings.Contains(warnings[0], "heartbeat") {
		t.Errorf("expected a warning about timers that add up to 16 s, got %q", warnings)
	}
}

func TestEachShellScriptReportsThatASessionKeepsItsTimers(t *testing.T) {
	eachShellScript(func(kind, variant string, s Storage) {
		if variant != "one path" {
			return
		}

		h := newHost(t, kind)
		h.mustSetUp(s)

		out, err := h.setUp(tuned(s))
		if err != nil || !strings.Contains(out, "keeps its former timers") {
			t.Errorf("%s: expected a word about the session's timers, got %q and the error %v", kind, out, err)
		}
	})
}

// On these hosts iscsid.conf holds for all targets, so a short wait must not get there.
func TestProxmoxAndXCPngShortenTheWaitOnlyForSeveralPaths(t *testing.T) {
	const rule = "etc/udev/rules.d/61-pmsapp-" + target + ".rules"

	for _, kind := range []string{"proxmox", "xcp-ng"} {
		h := newHost(t, kind)
		h.mustSetUp(lun(twoPaths))

		if got := h.read(rule); !strings.Contains(got, target+" targetname && echo 2 >recovery_tmo") {
			t.Errorf("%s: expected a rule that gives the target's sessions 2 s, got %q", kind, got)
		}
		if got := h.read("etc/iscsi/iscsid.conf"); !strings.Contains(got, "replacement_timeout = 120") {
			t.Errorf("%s: expected other targets to keep their wait, got %q", kind, got)
		}
		if got := scriptFor(t, kind, lun(twoPaths)).Warnings; len(got) > 0 {
			t.Errorf("%s: expected no warning with two paths, got %q", kind, got)
		}

		h.mustSetUp(lun())

		if got := h.read(rule); got != "" {
			t.Errorf("%s: expected the rule to go when one path is left, got %q", kind, got)
		}
		if got := scriptFor(t, kind, lun()).Warnings; len(got) != 1 || !strings.Contains(got[0], "other arrays") {
			t.Errorf("%s: expected a warning that other arrays get the unlimited wait, got %q", kind, got)
		}
	}
}

func TestVolumeOfAPluginGetsNoScript(t *testing.T) {
	s := lun()
	s.Plugin = "kubernetes"

	for _, got := range All(s) {
		if isAddress := got.For == "qemu"; strings.Contains(got.Unusable, "CSI driver") == isAddress {
			t.Errorf("%s: expected a refusal of each script, and of no plain address, got %q", got.For, got.Unusable)
		}
	}
}
