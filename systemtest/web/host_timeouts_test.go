package web

import (
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

func TestPageSetsAndResetsTheTimeoutsOfOneHost(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 1})
	hasTimeouts := func(want string) {
		t.Helper()

		all, err := c.Client().Tunables(t.Context())
		got := ""

		for _, x := range all.Timeouts {
			if x.From == "cluster" {
				got += fmt.Sprintf("%s %s=%s;", x.Host, x.Name, x.Value)
			}
		}

		if err != nil || got != want {
			t.Fatalf("expected the timeouts %q, got %q (%v)", want, got, err)
		}
	}

	b := open(t)
	b.logIn(c, 0)
	b.call("POST", "/v1/hosts", `{"name":"esx1","iqns":["iqn.2026-11.test:esx1"],"addresses":["192.0.2.1"]}`)
	b.press("Settings")
	b.tab("Failover")
	b.sees("All hosts have the same timeouts")

	b.press("Set timeouts for one host…")
	b.types("Host", "esx1")
	b.types("Login timeout", "30s")
	b.types("Noop timeout", "5 weeks")
	b.press("Save")
	b.until("a refusal", `!!document.querySelector('dialog[open] .error:not(:empty)')`)
	b.look("host timeouts refused")
	b.types("Noop timeout", "20s")
	b.closes("Save")
	b.sees("Login timeout 30s, Noop timeout 20s")
	b.look("host timeouts")
	hasTimeouts("esx1 hosts.login_timeout=30s;esx1 hosts.noop_timeout=20s;")

	b.press("Change…")
	b.types("Login timeout", " ")
	b.types("Recovery timeout", "9s")
	b.closes("Save")
	hasTimeouts("esx1 hosts.noop_timeout=20s;esx1 hosts.recovery_timeout=9s;")

	b.press("Reset…")
	b.closes("Reset")
	b.sees("All hosts have the same timeouts")
	hasTimeouts("")

	b.press("Set timeouts for one host…")
	b.types("Host", "*")
	b.types("Initiator", "iqn.2026-11.test:new")
	b.types("Noop interval", "7s")
	b.closes("Save")
	hasTimeouts("iqn.2026-11.test:new hosts.noop_interval=7s;")
}
