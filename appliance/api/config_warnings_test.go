package api

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Doubts has a configuration warning about each volume whose name begins with "odd".
func (f *fake) Doubts() (all []ConfigWarning) {
	for name := range f.volumes {
		if strings.HasPrefix(name, "odd") {
			all = append(all, ConfigWarning{Kind: "odd", Name: name, Text: name + " is odd"})
		}
	}
	return all
}

// TestConfigWarnings: a client gets the configuration warnings that its change has caused, and no older ones, at
// whichever node it asks.
func TestConfigWarnings(t *testing.T) {
	w := newWorld(t)
	var report []string
	for name, addr := range map[string]string{"odd1": w.as.URL, "odd2": w.bs.URL, "plain": w.as.URL} {
		c := w.client(t, addr)
		c.OnDoubt(func(d ConfigWarning) { report = append(report, d.Name) })
		if v, err := c.CreateVolume(t.Context(), NewVolume{Name: name}); err != nil || v.Name != name {
			t.Fatal(v, err)
		}
	}
	if slices.Sort(report); !slices.Equal(report, []string{"odd1", "odd2"}) {
		t.Error(report)
	}
}

// TestEveryChangeAddsConfigWarnings: each call by which an operator or an admin changes something adds configuration
// warnings to its answer, but not for a plugin.
func TestEveryChangeAddsConfigWarnings(t *testing.T) {
	for _, c := range tableOf(t) {
		if c.method() == http.MethodGet || c.may < operator {
			continue
		}
		for role, who := range callers() {
			f := &fake{volumes: map[string]NewVolume{}}
			c.do = func(context.Context, *http.Request, string, []byte) (any, error) {
				f.volumes["odd"] = NewVolume{}
				return done{true}, nil
			}
			answer, _ := (&Server{node: f}).addingConfigWarnings(c)(withCaller(t.Context(), who), nil, "", nil)
			b, _ := json.Marshal(answer)
			if has := strings.Contains(string(b), "odd is odd"); has == who.IsPlugin() || !finished(answer) {
				t.Errorf("%s, by %s: %s", c.pattern, role, b)
			}
		}
	}
}

func TestConfigWarningIsReportedOnce(t *testing.T) {
	b, _ := json.Marshal(addConfigWarnings(Share{Warnings: []string{"a < b"}}, []ConfigWarning{{Text: "a < b"}}))
	if strings.Contains(string(b), "doubts") {
		t.Errorf("%s", b)
	}
}
