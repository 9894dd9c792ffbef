package cli

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/settings/settingstest"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// wordsOf returns the arguments that a shell gives to the last command of a line.
func wordsOf(t *testing.T, line string) []string {
	out, err := exec.Command("sh", "-c", `pmsapp() { a=$(printf '%s\n' "$@"); }; `+line+`; printf %s "$a"`).Output()
	if err != nil {
		t.Fatal(line, err)
	}
	return strings.Split(string(out), "\n")
}

// TestLinesOfSettings: each command line that the table of settings offers is one that this program takes. For a volume
// it asks for that very value, which `volume set` and `volume show` then tell.
func TestLinesOfSettings(t *testing.T) {
	others := settings.Values{"replicas": "2", "login": "iqn=iqn.a&chap-user=a&mutual-user=b", "addresses": "@g ::1",
		"pool_class": "ssd", "home_address": "192.0.2.1", "user": "role=plugin&prefix=a", "resync_paused": "true",
		"key_server": "http://a", "virtual_address": "192.0.2.10",
		"token":      "role=plugin&prefix=a&quota=1099511627776&host=a",
		"receiver":   "form=mail&to=a&from=b&user=c&token-url=d&client-id=e&least=info&weekly=true",
		"repository": "address=/a&node=b&removable=true&lock-days=1&limit=1048576&verify-data=0"}
	for _, row := range settings.Table() {
		value := row.Example + others[row.Name]
		line := row.Line(settings.Owner{State: catalog.Empty(), Name: "vm1"}, value)
		if line == "" {
			continue
		}
		var g grammar
		parser := kong.Must(&g)
		args, _, _ := resolveAliases(parser.Model.Node, wordsOf(t, line))
		if _, err := parser.Parse(args); err != nil {
			t.Errorf("%s: %v", line, err)
		}
		if row.Scope != settings.OfVolume || row.Command == nil || row.OnlyShares {
			continue
		}
		s := g.Volume.Set.settings()
		if got := settings.FromRequest(s); !maps.Equal(got, settings.Values{row.Name: value}) {
			t.Errorf("%s asks for %q", line, got)
		}
		v, err := settingstest.Request[api.Volume](settings.Values{row.Name: value})
		var printed, shown, usual strings.Builder
		printSettings(&printed, s, v)
		showVolume(&shown, withServer(v), nil)
		showVolume(&usual, api.Volume{}, nil)
		if err != nil || printed.Len() == 0 || shown.String() == usual.String() {
			t.Errorf("%s (%v): volume set tells %q, and volume show\n%s", row.Name, err, printed.String(),
				shown.String())
		}
	}
}

func withServer(v api.Volume) api.Volume {
	v.ServedBy = v.Server
	return v
}

// TestVolumeSet: the command makes one call.
func TestVolumeSet(t *testing.T) {
	for name, c := range map[string]struct {
		refusal *api.Error
		want    []string
	}{
		"accepted":       {nil, []string{"settings"}},
		"no such node":   {api.ErrNotFound.In("server"), []string{"settings"}},
		"no such volume": {api.ErrNotFound, []string{"settings"}},
	} {
		called := make(chan string, 10)
		flags, _ := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answer := any(api.Volume{Name: "vm1"})
			if called <- path.Base(r.URL.Path); c.refusal != nil && path.Base(r.URL.Path) == "settings" {
				w.WriteHeader(http.StatusNotFound)
				answer = map[string]any{"error": c.refusal}
			}
			json.NewEncoder(w).Encode(answer)
		}))
		var out strings.Builder
		args := strings.Fields("volume set vm1 --json --note n --use shared --class ssd --server a --durability memory")
		streams := Streams{In: strings.NewReader(""), Out: &out, Err: io.Discard}
		status := Run(t.Context(), append(args, flags...), streams)
		var got []string
		for len(called) > 0 {
			got = append(got, <-called)
		}
		isRefused := c.refusal != nil
		if !slices.Equal(got, c.want) || (status != 0) != isRefused || !isRefused && !json.Valid([]byte(out.String())) {
			t.Errorf("%s: status %d, %q, %s", name, status, got, out.String())
		}
	}
}
