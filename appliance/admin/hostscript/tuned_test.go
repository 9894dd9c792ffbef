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
	const conf = "other = 1\nnode.session.timeo.replacement_timeout = -1\nnode.conn[0].timeo.login_timeout = 37\n" +
		"node.conn[0].timeo.noop_out_interval = 23\nnode.conn[0].timeo.noop_out_timeout = 27\n"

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
			if got := h.read("etc/iscsi/iscsid.conf"); got != conf {
				t.Errorf("%s, %s: got an iscsid.conf of %q, want %q", kind, variant, got, conf)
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

		did := h.read("calls") + h.read("etc/iscsi/iscsid.conf")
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
		if len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], c.warning) ||
			!slices.Contains(got.Lines, c.line) {
			t.Errorf("%s, %+v: got the warnings %q, want %q and the line %s", c.kind, c.tuned, got.Warnings, c.warning,
				c.line)
		}
	}
}
