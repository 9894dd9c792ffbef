package admin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// replacesClones renews a throw-away copy, which keeps its export, unless it is in use or no scratch clone.
func (s scripted) replacesClones() {
	s.CreateVolume(api.NewVolume{Name: "db", Size: 8 << 20, Replicas: 2})
	s.Export(api.NewLUN{Volume: "db"})
	s.Refuses("latest", "clone create db latest copy --replace")
	s.Run("snapshot create db --name monday")
	s.Run("clone create db latest copy --replace --export --yes")

	data := content(64 << 10)
	site{Site: s.Site}.write("db", 0, data)
	s.Run("snapshot create db --name tuesday")

	disk := login(s.Site, "copy")
	s.wary.refuses(http.StatusConflict, string(api.CutsHost), http.MethodPost, "/v1/clones",
		`{"source":"db","name":"copy","replace":true}`)
	s.Refuses("in use", "clone create db latest copy --replace --yes")
	disk.Close()

	if out := s.Insist("clone create db latest copy --replace --yes"); !strings.Contains(out, "tuesday") {
		s.T.Errorf("expected a clone of the newest snapshot, got %s", out)
	}
	compare(s.Site, "copy", data)

	s.Run("snapshot set db monday --name latest")
	if out := s.Run("clone create db latest kept"); !strings.Contains(out, "snapshot latest") {
		s.T.Errorf("expected a clone of the snapshot that is named latest, got %s", out)
	}
	s.Refuses("no scratch clone", "clone create db latest kept --replace")

	if i := slices.IndexFunc(s.objects(), func(o string) bool { return strings.Contains(o, `"copyx`) }); i >= 0 {
		s.T.Errorf("expected no volume with a temporary name, got %s", s.objects()[i])
	}
}
