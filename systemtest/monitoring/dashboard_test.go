package monitoring

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// panel is a panel of the dashboard.
type panel struct {
	Title   string
	Targets []struct{ Expr string }
}

func panels(t *testing.T) []panel {
	t.Helper()
	b, err := os.ReadFile("../../docs/monitoring/grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	var board struct{ Panels []panel }
	if err := json.Unmarshal(b, &board); err != nil || len(board.Panels) < 10 {
		t.Fatal(len(board.Panels), err)
	}
	return board.Panels
}

// filled returns an expression as Grafana sends it, with values for its variables.
func filled(expr string) string {
	return strings.NewReplacer("$__rate_interval", "2m", "$volume", ".*").Replace(expr)
}

// TestDashboard: the dashboard uses only metrics that exist, and Prometheus can parse its expressions.
func TestDashboard(t *testing.T) {
	source, err := os.ReadFile("../../appliance/monitor/metrics/collect.go")
	if err != nil {
		t.Fatal(err)
	}
	has := map[string]bool{}
	for _, m := range regexp.MustCompile(`desc\("([a-z_]+)"`).FindAllStringSubmatch(string(source), -1) {
		has["pmsapp_"+m[1]] = true
	}
	var rules strings.Builder
	rules.WriteString("groups:\n- name: panels\n  rules:\n")
	for _, p := range panels(t) {
		for _, q := range p.Targets {
			for _, name := range regexp.MustCompile(`pmsapp_[a-z_]+`).FindAllString(q.Expr, -1) {
				if !has[name] && !has[strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_count")] {
					t.Errorf("%s: there is no metric %s", p.Title, name)
				}
			}
			rule, err := json.Marshal(map[string]string{"record": "panel", "expr": filled(q.Expr)})
			if err != nil {
				t.Fatal(err)
			}
			rules.WriteString("  - " + string(rule) + "\n")
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/panels.yml", []byte(rules.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, dir, "check", "rules", "--lint=none", "panels.yml")
}

// TestSlowPanel: the panel of slow I/O works with Prometheus 2, which stores le="1", and with Prometheus 3, which
// stores le="1.0".
func TestSlowPanel(t *testing.T) {
	all := panels(t)
	i := slices.IndexFunc(all, func(p panel) bool { return strings.Contains(p.Title, "more than a second") })
	if i < 0 {
		t.Fatal("the dashboard has no such panel")
	}
	var tests []any
	for _, le := range []string{"1", "1.0"} {
		series := []map[string]string{
			{"series": `pmsapp_volume_io_duration_seconds_bucket{volume="vm1",le="` + le + `"}`, "values": "0+10x20"},
			{"series": `pmsapp_volume_io_duration_seconds_count{volume="vm1"}`, "values": "0+12x20"}}
		tests = append(tests, map[string]any{"interval": "30s", "input_series": series, "promql_expr_test": []any{
			map[string]any{"expr": filled(all[i].Targets[0].Expr), "eval_time": "5m",
				"exp_samples": []any{map[string]any{"labels": `{volume="vm1"}`, "value": 8}}}}})
	}
	b, err := json.Marshal(map[string]any{"rule_files": []string{}, "evaluation_interval": "30s", "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/slow_test.yml", b, 0o600); err != nil { // JSON is valid YAML
		t.Fatal(err)
	}
	promtool(t, dir, "test", "rules", "slow_test.yml")
}
