package check

import (
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestFirewall(t *testing.T) {
	const on, all = "[OPTIONS]\nenable: 1\n\n[RULES]\n", "tcp --dport 7460,7443,3260;udp --dport 7460;"
	for what, c := range map[string][3]string{ // cluster.fw, host.fw, the rules that are advised
		"no firewall":        {"", "", ""},
		"switched off":       {"[OPTIONS]\nenable: 0\n", "[OPTIONS]\nenable: 1\n", ""},
		"off on this host":   {on, "[OPTIONS]\nenable: 0\n", ""},
		"lets everything in": {"[OPTIONS]\nenable: 1\npolicy_in: ACCEPT\n", "", ""},
		"no rules":           {on, "", all},
		"a rule that is off": {on + "|IN ACCEPT -p tcp -dport 3260,7443,7460\n", "", all},
		"a rule that drops":  {on + "IN DROP -p tcp -dport 3260,7443,7460\n", "", all},
		"only some ports": {on + "IN ACCEPT -p tcp -dport 32600,7000:7999 # udp\n", "",
			"tcp --dport 3260;udp --dport 7460;"},
		"the rules as advised": {on + "IN ACCEPT -source 10.0.0.0/24 -p tcp -dport 7460,7443,3260 -log nolog\n",
			"[RULES]\nIN ACCEPT -p udp -dport 7460\n", ""},
	} {
		got := ""
		for _, f := range Firewall(fstest.MapFS{"etc/pve/firewall/cluster.fw": {Data: []byte(c[0])},
			"etc/pve/local/host.fw": {Data: []byte(c[1])}}, config.Default()) {
			_, rule, _ := strings.Cut(f.Do, "--proto ")
			got += rule + ";"
		}
		if got != c[2] {
			t.Errorf("%s: %q, want %q", what, got, c[2])
		}
	}
}

// TestMisplacedPool: a new pool on a LUN or on a guest's disk is an error, whatever else is wrong with it. One that the
// node uses already is worth a warning.
func TestMisplacedPool(t *testing.T) {
	for _, c := range []struct {
		pool Pool
		want Severity
		text string
	}{
		{Pool{LUN: "sdc", Err: errors.New("not blank")}, Error, "lies on sdc"},
		{Pool{LUN: "sdc", Known: ids.Pool{1}}, Warning, "lies on sdc"},
		{Pool{Guest: "100"}, Error, "guest 100"},
	} {
		if got := (Facts{}).pool(c.pool); len(got) != 1 || got[0].Severity != c.want ||
			!strings.Contains(got[0].Text, c.text) {
			t.Errorf("%+v: %v", c.pool, got)
		}
	}
}
