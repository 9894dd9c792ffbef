package monitor

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// TestSetHeartbeat: the URL is saved even if its first call fails, and nothing that admins get shows its secret.
func TestSetHeartbeat(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/right-token" {
			http.Error(w, "there is no "+r.URL.Path, http.StatusNotFound)
		}
	}))
	defer server.Close()
	m := newSite(t).on[0]
	for _, c := range []struct{ path, state, item string }{{"/wrong-token?key=query-token", api.Failing, api.ItemOpen},
		{"/right-token", api.Reached, api.ItemDone}} {
		h, err := m.SetHeartbeat(t.Context(), api.NewRequest(), api.NewHeartbeat{URL: server.URL + c.path})
		item := m.Protection(m.cfg.Cluster.State(), nil, "").Recommended[0]
		if err != nil || h.State != c.state || h.URL != server.URL+"/..." || item.State != c.item ||
			strings.Contains(h.Error, "404") != (c.state == api.Failing) {
			t.Errorf("%s: %+v, %+v, %v", c.path, h, item, err)
		}
		m.cfg.Recent.Write([]byte("a line with " + server.URL + c.path + "\n"))
		shown, _ := json.Marshal(h)
		for _, part := range m.ownSupport(t.Context()) {
			shown = append(shown, part.Data...)
		}
		if secret := c.path[1:12]; strings.Contains(string(shown), secret) ||
			c.state == api.Failing && strings.Contains(string(shown), "query-token") {
			t.Errorf("%s is in the answer or in the support bundle", c.path)
		}
	}
	host := strings.TrimPrefix(server.URL, "http://")
	for _, n := range []api.NewHeartbeat{{}, {URL: host + "/token"}, {URL: "ftp://" + host + "/token"},
		{URL: "http://u:token@" + host}, {URL: server.URL + "/token\n"}, {URL: server.URL + "/token%zz"},
		{URL: server.URL + "/token", CA: "no certificate"}} {
		_, err := m.SetHeartbeat(t.Context(), api.NewRequest(), n)
		if kind, _ := fault.Of(err); kind != fault.Invalid || strings.Contains(err.Error(), "token") {
			t.Errorf("%+v: %v", n, err)
		}
	}
	err := m.RemoveHeartbeat(t.Context(), api.NewRequest())
	if h, _ := m.Heartbeat(t.Context()); err != nil || h.State != api.HeartbeatOff || h.URL != "" {
		t.Errorf("after the removal: %+v, %v", h, err)
	}
}

// TestClusterName: a name is one line of visible characters, in any script.
func TestClusterName(t *testing.T) {
	m := newSite(t).on[0]
	for _, name := range []string{"Büro <Süd> & Co.", strings.Repeat("東", 64)} {
		n, err := m.SetClusterName(t.Context(), api.NewRequest(), api.ClusterName{Name: " " + name + "\n"})
		if got := m.cfg.Cluster.State().ClusterName; err != nil || got != name || n.Name != name {
			t.Errorf("%q has become %q: %v", name, got, err)
		}
	}
	for _, name := range []string{"", " ", "a\r\nBcc: b", "\x1b[2J", "a\u202eb", "a\xff", "=?utf-8?q?a?=",
		strings.Repeat("x", 65)} {
		_, err := m.SetClusterName(t.Context(), api.NewRequest(), api.ClusterName{Name: name})
		if !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if err := m.RemoveClusterName(t.Context(), api.NewRequest()); err != nil ||
		m.cfg.Cluster.State().ClusterName != "" {
		t.Error("the name has stayed:", err)
	}
}
