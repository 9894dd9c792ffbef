package admin

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// newTrials returns a site of two storage nodes and a witness, and the index of its leader. Its timeouts are long,
// because an election on a busy machine would end the sessions that the tests are about.
func newTrials(t *testing.T) (x harmTrials, leader int) {
	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Change: func(_ int, c *config.Config) {
		c.Timeouts.Cluster.Heartbeat, c.Timeouts.Cluster.Election = 2*time.Second, 2*time.Second
	}})
	leader = s.Index(s.AwaitHealthy().Leader)

	return harmTrials{s, newREST(t, s, leader), map[string]bool{}}, leader
}

func (x harmTrials) mapToHost(volume, host string) (m api.Map) {
	x.CreateVolume(api.NewVolume{Name: volume, Size: 1 << 20, Replicas: 2})
	x.rest.must("POST", "/v1/maps", api.NewRequest(), `{"volume":"`+volume+`","host":"`+host+`"}`, &m)

	return m
}

// logInAt opens a session with one node, whose ISID stays the same for that node.
func (x harmTrials) logInAt(node int, m api.Map, own, peer iscsi.Credentials) (s *initiator.Session) {
	x.Retry("the login", func(ctx context.Context) (err error) {
		s, err = initiator.Dial(ctx, initiator.Config{Portal: x.Nodes[node].Config.Address.Portal, Target: m.Target,
			Initiator: testsite.HostIQN, ISID: iscsi.ISID{0x80, 1, 2, 3, 4, byte(node)}, Own: own, Peer: peer,
			Log: slog.New(slog.DiscardHandler)})
		return err
	})
	x.T.Cleanup(func() { s.Close(); <-s.Done() })

	return s
}

func (x harmTrials) awaitClaim(claim string) {
	x.T.Helper()
	x.AwaitStatus("the claim "+claim, func(s api.Status) bool { return s.Safety.Claim == claim })
}

func TestHostWithAFormerSecretHasNoFailoverPath(t *testing.T) {
	t.Parallel()

	const call = "POST /v1/hosts/{name}/login h"

	x, leader := newTrials(t)
	own := iscsi.Credentials{Name: "h", Secret: []byte("first-secret")}
	peer := iscsi.Credentials{Name: "site", Secret: []byte("first-mutual")}

	_, err := x.Client().AddHost(x.Ctx, api.NewHost{Name: "h", IQNs: []string{testsite.HostIQN}, Paths: "nodes",
		CHAPUser: "h", CHAPSecret: "first-secret", MutualUser: "site", MutualSecret: "other-mutual"})
	x.Must(err)

	m := x.mapToHost("vm", "h")
	logIn := func(peer iscsi.Credentials) {
		x.logInAt(0, m, own, peer)
		x.logInAt(1, m, own, peer)
		x.awaitClaim(api.ClaimNothingStops)
	}

	logIn(iscsi.Credentials{})
	x.allows(http.MethodPost, "/v1/hosts/h/login", `{"mutual_user":"site","mutual_secret":"first-mutual"}`)

	logIn(peer)
	x.refuses(api.CutsHost, call, `{"mutual_user":"site","mutual_secret":"other-mutual"}`, "h would lose vm")
	x.refuses(api.CutsHost, call, `{"no_mutual":true}`, "h would lose vm")
	x.refuses(api.CutsHost, call, `{"chap_user":"h","chap_secret":"other-secret"}`, "h would lose vm")

	changeSecret := func() {
		_, err = x.Client().SetHostLogin(x.Ctx, "h", api.HostLogin{CHAPUser: "h", CHAPSecret: "other-secret"})
		x.Must(err)
		x.AwaitStatus("the warning", func(s api.Status) bool {
			return testsite.HasAlert(s, "host-secret") && s.Safety.Claim == api.ClaimSomethingStops
		})
	}

	changeSecret()
	x.refuses(api.CutsHost, "POST /v1/nodes/{name}/maintenance "+x.Nodes[leader].Config.Name, `{}`, "new CHAP secret")

	x.allows(http.MethodPost, "/v1/hosts/h/login", `{"chap_user":"h","chap_secret":"first-secret"}`)
	x.awaitClaim(api.ClaimNothingStops)

	changeSecret()
	own.Secret = []byte("other-secret")
	logIn(peer)
}

func TestMappedVolumeThatAHostNeverUsedMayBeTakenAway(t *testing.T) {
	t.Parallel()

	x, leader := newTrials(t)
	x.Run("host add h --address 127.0.0.0/8 --paths nodes --iqn " + testsite.HostIQN)

	maps := map[string]api.Map{}
	for _, volume := range []string{"busy", "earlier", "spare", "unknown"} {
		maps[volume] = x.mapToHost(volume, "h")
	}

	read := func(volume string) *initiator.Disk {
		d := x.Login("", initiator.DiskConfig{Portals: []string{x.Nodes[leader].Config.Address.Portal},
			Target: maps[volume].Target, LUN: int(maps[volume].LUN)})
		x.Must(d.ReadAt(x.Ctx, make([]byte, 4096), 0))

		return d
	}

	read("earlier").Close()
	read("busy")

	x.refuses(api.CutsHost, "DELETE /v1/maps/{volume}/{host} busy h", "", "h uses busy")
	x.refuses(api.CutsHost, "DELETE /v1/maps/{volume}/{host} earlier h", "", "h uses earlier")
	x.allows(http.MethodDelete, "/v1/maps/spare/h", "")

	x.Must(x.Kill(1 - leader))
	x.Must(x.Start(1 - leader))
	x.AwaitHealthy()
	x.refuses(api.CutsHost, "DELETE /v1/maps/{volume}/{host} unknown h", "", "h used unknown")
}

func TestForecastKnowsTheHostsAndTheDeadNodes(t *testing.T) {
	t.Parallel()

	x, leader := newTrials(t)
	x.Run("host add esx1 --address 127.0.0.0/8 --paths nodes --iqn iqn.1998-01.com.vmware:esx1")
	x.mapToHost("vm", "esx1")
	x.awaitClaim(api.ClaimNothingStops)

	expect := func(command, want string) {
		t.Helper()

		if got := x.Run(command); !strings.Contains(got, want) {
			t.Errorf("expected %s to print %q, got:\n%s", command, want, got)
		}
	}

	expect("tune set hosts.recovery_timeout=60s", "the I/O of esx1 pauses for up to")
	expect("tune forecast", "the heartbeat expires at esx1. To change: shorten")
	expect("tune forecast --profile proxmox", "would replace these tuned values: hosts.recovery_timeout=1m")
	expect("tune profile proxmox", "has replaced these tuned values: hosts.recovery_timeout=1m")
	expect("tune forecast", "No guest notices")

	x.Must(x.Kill(1 - leader))
	x.Await("a forecast without a failover", func(context.Context) (bool, error) {
		got, err := x.Try("tune forecast")

		return strings.Contains(got, "until it is back"), err
	})
}

func TestEndOfRedirectionCutsAConnectedHost(t *testing.T) {
	t.Parallel()

	x, leader := newTrials(t)
	secret := iscsi.Credentials{Name: "h", Secret: []byte("first-secret")}

	_, err := x.Client().AddHost(x.Ctx, api.NewHost{Name: "h", IQNs: []string{testsite.HostIQN}, Paths: "redirect",
		CHAPUser: "h", CHAPSecret: "first-secret"})
	x.Must(err)

	m := x.mapToHost("vm", "h")
	x.allows(http.MethodPost, "/v1/hosts/h/paths", `{"paths":"nodes"}`)
	x.allows(http.MethodPost, "/v1/hosts/h/paths", `{"paths":"redirect"}`)

	x.logInAt(leader, m, secret, iscsi.Credentials{})
	x.refuses(api.CutsHost, "POST /v1/hosts/{name}/paths h", `{"paths":"virtual"}`, "h loses vm")
}
