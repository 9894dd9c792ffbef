package admin

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestAbsentFieldsAreSafe(t *testing.T) {
	t.Parallel()
	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})

	for name, part := range map[string]func(*testsite.Site){
		"an export names its hosts":          exportNamesItsHosts,
		"a share refuses high ports":         shareRefusesHighPorts,
		"a user's tokens need a choice":      tokensNeedAChoice,
		"the first schedule yields its name": firstScheduleYieldsItsName,
		"prefixes do not overlap":            prefixesDoNotOverlap,
		"only a real reduction is an alarm":  onlyRealReductionsAlarm,
	} {
		t.Run(name, func(t *testing.T) { part(s.For(t)) })
	}
}

func TestInitMakesTheScheduleOfTheSetUpPage(t *testing.T) {
	t.Parallel()

	cfg := config.Default()
	cfg.Name, cfg.State = "a", filepath.Join(t.TempDir(), "state")
	cfg.Address = config.Address{Cluster: "127.0.0.1:0", API: "127.0.0.1:0", Portal: "127.0.0.1:0"}
	text, err := cfg.Text()
	testsite.Must(t, err)

	file := filepath.Join(t.TempDir(), "a.toml")
	testsite.Must(t, os.WriteFile(file, text, 0o600))

	if out, err := pmsapp(t, program.Build(t), file, "init"); err != nil {
		t.Fatalf("expected a new cluster, got %s", out)
	}

	st, err := cluster.ReadOffline(cfg.State)
	testsite.Must(t, err)

	if all := st.SchedulesByName(); len(all) != 1 || !settings.IsFirstSchedule(all[0]) {
		t.Errorf("expected the schedule hourly, got %+v", all)
	}
}

func firstScheduleYieldsItsName(s *testsite.Site) {
	const own = "schedule create hourly --volumes * --every 1h --keep-hourly 48"

	s.Run("schedule create hourly --volumes * --every 1h --keep-hourly 24 --keep-daily 7")
	s.Run(own)
	s.Refuses("hourly", own)
}

func exportNamesItsHosts(s *testsite.Site) {
	open := api.NewVolume{Name: "open", Size: 1 << 20, Replicas: 1, Export: &api.NewExport{}}
	if _, err := s.Client().CreateVolume(s.Ctx, open); !errors.Is(err, api.ErrInvalid) {
		s.T.Errorf("expected an export without hosts to be refused, got %v", err)
	}

	s.Run("volume create open --size 1M --replicas 1")
	s.Refuses("--everybody", "lun export open --yes")
	s.Export(api.NewLUN{Volume: "open", Initiators: []string{testsite.HostIQN}, CHAPUser: "u",
		CHAPSecret: "a secret of twelve"})

	l := s.Export(api.NewLUN{Volume: "open", Change: true, Paths: "nodes"})
	if len(l.Initiators) != 1 || l.CHAPUser != "u" {
		s.T.Errorf("expected the initiator and CHAP to stay, got %+v", l)
	}
}

func shareRefusesHighPorts(s *testsite.Site) {
	s.Run("share create office --size 4M --replicas 1")
	s.Run("share export office --client 127.0.0.0/8")

	client := nfsclient.New(nfsclient.Dial(s.Nodes[0].Config.Address.NFS))
	defer client.Close()

	if _, _, err := client.Mount(s.Ctx, "/office"); err == nil {
		s.T.Fatal("expected the mount from a high port to be refused")
	}

	s.AwaitStatus("the refusal to be explained", func(st api.Status) bool {
		return testsite.HasAlert(st,
			"mount-refused")
	})
	s.Run("share export office --client 127.0.0.0/8 --insecure --yes")
	s.AwaitStatus("the warning to end", func(st api.Status) bool { return !testsite.HasAlert(st, "mount-refused") })

	s.Run("share export office --client 127.0.0.0/8 --read-only --yes")
	_, _, err := client.Mount(s.Ctx, "/office")
	s.Must(err)
}

func tokensNeedAChoice(s *testsite.Site) {
	const password = "correct horse 9"

	for user, choice := range map[string]string{"anna": "--tokens", "ben": "--keep-tokens"} {
		s.Succeeds(s.Client().AddUser(s.Ctx, api.NewUser{Name: user, Role: "admin", Password: password}))
		session, err := s.Client().ChangePassword(s.Ctx, api.OwnPassword{New: password + "9",
			User: user, Password: password})
		s.Must(err)

		own, err := api.NewClient([]string{s.Nodes[0].Config.Address.API}, session.Token)
		s.Must(err)
		s.Succeeds(own.AddToken(s.Ctx, api.NewAccess{Name: user + "-laptop", Role: "admin"}))
		own.Close()

		s.Refuses(user+"-laptop", "user remove --yes", user)
		s.Run("user remove --yes", user, choice)
	}

	if list := s.Run("token list"); strings.Contains(list, "anna-laptop") || !strings.Contains(list, "ben-laptop") {
		s.T.Errorf("expected only the kept token, got %s", list)
	}
}

func prefixesDoNotOverlap(s *testsite.Site) {
	s.Run("token add test --role plugin --prefix k8s-")
	s.Run("token add test-2 --role plugin --prefix k8s-")
	s.Refuses("overlaps k8s-", "token add prod --role plugin --prefix k8s-prod-")
}

func onlyRealReductionsAlarm(s *testsite.Site) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/typo" {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()

	point := func(path string, flags ...string) {
		s.Run("notify add ops --type webhook "+server.URL+path, flags...)
	}
	expectAlarm := func(want bool) {
		s.T.Helper()

		if out, _ := s.Try("status --check"); strings.Contains(out, "protection-reduced") != want {
			s.T.Fatalf("expected the check to fail for a reduction: %t; got %s", want, out)
		}
	}

	s.Run("schedule create locked --volumes * --every 1d --keep-daily 7 --lock-days 7")
	s.Run("volume create swap --size 1M --replicas 1 --label backup=none")
	point("/typo")
	s.Refuses("404", "notify test ops")
	point("/right", "--change")
	expectAlarm(false)

	s.Run("notify test ops")
	point("/elsewhere", "--change", "--yes")
	expectAlarm(true)

	s.Run("warning acknowledge protection-reduced")
	expectAlarm(false)
}
