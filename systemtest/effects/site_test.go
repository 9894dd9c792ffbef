package effects

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/testcert"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// site has four storage nodes, and what testdata/site.txt adds. Trials use it one after the other.
type site struct {
	*testsite.Site
	owner   testing.TB  // the test with which the site ends
	admin   *api.Client // it has a token of its own, because calls replace that of the nodes
	standby *testsite.Site
	hosts   map[string]host
	values  map[string]string // for the variables of the steps
	random  *rand.Rand
	backups backupListing

	hasLostNode bool // A trial has stopped a node, so its own volumes need not come to rest.

	// What the site had before its first trial.
	firstState   measurement
	firstHosts   []string
	firstVolumes []string

	latest     *measurement // nil if a step has been taken since
	cutOff     []string     // the hosts whose last attempt to write has failed
	namedHosts []string     // by the refusals of the present call
	carriedOut []keyedStep  // in the present trial
	isSpent    bool         // the next trial needs another site
	report     func(finding string)
}

func newSite(t *testing.T, binary string) *site {
	// Elections would end the sessions. The catalog's copies need another file system than the states.
	states := dirInMemory(t)
	change := func(_ int, c *config.Config) {
		c.State = filepath.Join(states, c.Name)
		c.Timeouts.Cluster.Heartbeat, c.Timeouts.Cluster.Election = 2*time.Second, 2*time.Second
	}

	s := &site{owner: t, hosts: map[string]host{}}
	s.Site = testsite.New(t, testsite.Options{Nodes: 4, NFS: true, Binary: binary, Change: change})
	s.values = s.surroundings()

	token, err := s.Client().AddToken(s.Ctx, api.NewAccess{Name: "probe", Role: "admin"})
	s.Must(err)

	var addresses []string
	for _, n := range s.Nodes {
		addresses = append(addresses, n.Config.Address.API)
	}

	s.admin, err = api.NewClient(addresses, token.Token)
	s.Must(err)
	s.admin.Retry, s.admin.Accept = longTimeout, api.HarmKinds()

	t.Cleanup(s.admin.Close)
	t.Cleanup(func() { s.closeHostsExcept(nil) })

	for _, x := range readTrials(t, "site.txt")[0].steps {
		s.take(x)
	}

	s.firstState, s.firstHosts = s.measure(s.settle()), slices.Collect(maps.Keys(s.hosts))
	for _, v := range s.settle().Volumes {
		s.firstVolumes = append(s.firstVolumes, v.ID)
	}

	return s
}

func dirInMemory(t testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "pmsapp-")
	testsite.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	return dir
}

// surroundings starts the servers around the site, and returns the variables that never change.
func (s *site) surroundings() map[string]string {
	dir, memory := s.T.TempDir(), dirInMemory(s.T)
	for _, name := range []string{"copies", "other-copies", "pool"} {
		s.Must(os.Mkdir(filepath.Join(dir, name), 0o700))
	}

	virtual := netip.MustParseAddrPort(s.Virtual).Addr()
	certificate, key := testcert.Files(s.T, "storage.example")

	values := map[string]string{"dir": dir, "memory": memory, "ups": s.startUPS(), "monitor": s.startWebServer(),
		"elsewhere": s.startWebServer(), "virtual": virtual.String(), "free-address": virtual.Next().String(),
		"nfs-port": fmt.Sprint(s.NFS), "certificate": base64.StdEncoding.EncodeToString(certificate),
		"key": base64.StdEncoding.EncodeToString(key), "tomorrow": time.Now().Add(24 * time.Hour).Format(time.RFC3339)}

	for _, n := range s.Nodes {
		values[n.Name+".pool"], values[n.Name+".api"] = n.Config.Pools[0], n.Config.Address.API
		values[n.Name+".cluster"] = n.Config.Address.Cluster
	}

	return values
}

func (s *site) startWebServer() (url string) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The messages are not needed.
	}))
	s.T.Cleanup(server.Close)

	return server.URL
}

// startUPS starts a NUT server whose UPS has mains power.
func (s *site) startUPS() (name string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.Must(err)
	s.T.Cleanup(func() { listener.Close() })

	answer := func(connection net.Conn) {
		defer connection.Close()

		for lines := bufio.NewScanner(connection); lines.Scan(); {
			fmt.Fprintln(connection, `VAR ups ups.status "OL"`)
		}
	}

	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}

			go answer(connection)
		}
	}()

	return "ups@" + listener.Addr().String()
}

// take takes a step of a trial.
func (s *site) take(x step) {
	x.rest = s.expand(x.rest)
	if !x.isJudged() {
		s.latest = nil
	}

	switch words := strings.Fields(x.rest); {
	case x.verb == "LOGIN":
		s.logIn(words[0], words[1], words[2], words[3], words[4:]...)
	case x.verb == "MOUNT":
		address := net.JoinHostPort(s.values["virtual"], s.values["nfs-port"])
		s.addHost("nfs-"+words[0], &nfsHost{client: nfsclient.New(nfsclient.Dial(address)), path: "/" + words[0]})
	case x.verb == "LOCK":
		s.lockFile(words[0])
	case x.verb == "STANDBY":
		s.standby, s.isSpent = testsite.New(s.owner, testsite.Options{Nodes: 1, Binary: s.Binary}), true
	case x.verb == "RUN":
		s.beginRun(words[0])
	case x.verb == "STOP":
		s.stop(words[0], words[1:])
	case x.verb == "START":
		s.Must(s.Start(s.Index(words[0])))
		s.settle()
	case x.verb == "REBUILD":
		s.isSpent = true
	case x.isJudged():
		s.judge(x)
	default:
		if refusal := s.call(x, api.HarmKinds()); refusal != nil {
			s.T.Errorf("%s: expected the call to succeed, got: %v", x, refusal)
		}

		s.settle()
	}
}

// beginRun runs a schedule in the background, because a run waits for the hosts to freeze their guests.
func (s *site) beginRun(schedule string) {
	ctx := s.Ctx

	var running sync.WaitGroup
	running.Go(func() { _, _ = s.admin.RunSchedule(ctx, schedule) }) // The trial notices if no freeze is due.
	s.T.Cleanup(running.Wait)
}

// stop ends a node. The named hosts wait for their volumes from then on.
func (s *site) stop(node string, waitingHosts []string) {
	for _, name := range waitingHosts {
		s.hosts[name] = waitingHost{s.hosts[name].(*iscsiHost)}
	}

	s.isSpent, s.hasLostNode = true, true
	s.Must(s.Terminate(s.Index(node), local.Timeout))
	s.settle()
}

func (s *site) logIn(name, where, target, lun string, secret ...string) {
	number, err := strconv.Atoi(lun)
	s.Must(err)

	var portals []string

	switch where {
	case "virtual":
		portals = []string{s.Virtual}
	case "all":
		portals = s.Portals()[1:]
	default:
		portals = []string{s.Nodes[s.Index(where)].Config.Address.Portal}
	}

	h := newISCSIHost(name, target, number, portals)
	h.hasOneNode = where != "virtual" && where != "all"

	if len(secret) > 0 {
		h.login.Own = iscsi.Credentials{Name: name, Secret: []byte(secret[0])}
	}

	s.addHost(name, h)
}

func (s *site) addHost(name string, h host) {
	s.hosts[name] = h
	s.Retry("the first write of "+name, h.write)
}

func (s *site) closeHostsExcept(names []string) {
	for name, h := range s.hosts {
		if !slices.Contains(names, name) {
			h.close(context.WithoutCancel(s.Ctx))
			delete(s.hosts, name)
		}
	}
}

// run runs a trial, and reports what it finds.
func (s *site) run(t *testing.T, x trial, report func(finding string)) {
	s.Site, s.random, s.report = s.For(t), randomFor(t, x), report
	s.carriedOut = nil
	s.values["new"] = strings.ReplaceAll(x.name, " ", "-")

	if leader := s.status().Leader; leader != "node1" && leader != "node2" {
		s.handOver()
	}

	last := 0
	for i, line := range x.steps {
		if line.isJudged() && !line.has(rejected) {
			last = i
		}
	}

	// A trial that ends early has not undone its harms.
	isFinished := false
	defer func() { s.isSpent = s.isSpent || !isFinished }()

	for i, line := range x.steps {
		line.isLastCall = i == last
		s.take(line)
	}

	isFinished = true
}

// cleanUp takes the hosts and volumes of a trial away, and checks that the site is as good as it was at first.
func (s *site) cleanUp(after trial) {
	s.Site = s.For(s.owner)
	s.closeHostsExcept(s.firstHosts)
	s.cutOff = nil

	for _, v := range s.settle().Volumes {
		if !slices.Contains(s.firstVolumes, v.ID) {
			s.take(step{place: "the clean-up", options: map[string]string{"given": ""}, verb: http.MethodDelete,
				rest: "/v1/volumes/" + v.Name + "?unexport=1&purge=1"})
		}
	}

	s.repeatLate()
	s.latest = new(s.measure(s.settle()))

	if left := s.firstState.lossesIn(*s.latest); len(left) > 0 {
		s.isSpent = true
		s.T.Errorf("expected the trial %q to undo its harms, or to say REBUILD; it has left: %v", after.name, left)
	}
}
