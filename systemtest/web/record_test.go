package web

import (
	"context"
	"flag"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var isRecording = flag.Bool("record", false, "TestRecordAnswers writes appliance/web/pagetest/recordings")

// The links that a recording follows. The pages of subjects differ little between the states, and take most space.
const (
	allLinks     = `^#/`
	troubleLinks = `^#/(\w*$|repairs/|nodes/node2$|volumes/vm1$)`
	standbyLinks = `^#/(standby|volumes$|protection$|repairs$|repairs/standby)`
	quorumLinks  = `^#/(nodes$|repairs$|repairs/(warning|go-alone|meet))`
)

// TestRecordAnswers brings a cluster into several states, and records what it answers to a tour of the web interface.
// The page's unit tests run on these answers.
func TestRecordAnswers(t *testing.T) {
	if !*isRecording {
		t.Skip("needs -record")
	}

	options := testsite.Options{Binary: program.Build(t), Nodes: 3, Witness: true, NFS: true}
	r := recorder{testsite.New(t, options)}
	r.AwaitHealthy()
	r.record("empty", troubleLinks, "")

	r.furnish()
	r.record("healthy", allLinks, officePassword)

	r.Must(r.Kill(1))
	r.awaitWarning("node-away")
	r.writeToVolume()
	r.record("dead-node", troubleLinks, "")

	r.Insist("resync limit 64K --yes")
	r.Must(r.Start(1))
	r.awaitOwnStatus("a resync", func(s api.Status) bool {
		return !testsite.HasAlert(s, "node-away") && slices.ContainsFunc(s.Volumes, func(v api.Volume) bool {
			return v.Name == "vm1" &&
				slices.ContainsFunc(v.Replicas, func(x api.Replica) bool { return x.State == "resync" })
		})
	})
	r.record("resync", troubleLinks, "")
	r.Insist("resync limit 0")
	r.AwaitHealthy()

	r.recordStandby(options)

	pool := r.Nodes[1].Config.Pools[0]
	r.Must(r.Terminate(1, wait))
	r.Must(os.Rename(pool, pool+".dead"))
	r.Must(r.Start(1))
	r.awaitWarning("pool-failed")
	r.record("failed-disk", troubleLinks, "")

	r.Must(r.Kill(1))
	r.Must(r.Kill(2))
	r.awaitOwnStatus("two dead nodes", func(s api.Status) bool {
		return s.Leader == "" && s.Nodes[1].State == "dead" && s.Nodes[2].State == "dead"
	})
	r.record("no-quorum", quorumLinks, "")

	r.Must(r.Start(1)) // A site ends with a comparison of the catalogs.
	r.Must(r.Start(2))
	r.AwaitStatus("a quorum", testsite.AllVote)
}

type recorder struct{ *testsite.Site }

// record saves the answers of the first node. With a password, the users "the-ROLE" make the tour, too.
func (r recorder) record(state, links, password string) {
	r.T.Helper()

	token, err := api.ReadToken(r.TokenFile())
	r.Must(err)

	node := &url.URL{Scheme: "https", Host: r.Nodes[0].Config.Address.API}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: r.ClientOf(0).Transport(),
		Rewrite: func(request *httputil.ProxyRequest) {
			request.SetURL(node)
			if request.In.Header.Get("Authorization") == "" {
				request.Out.Header.Set("Authorization", "Bearer "+token)
			}
		}})
	defer proxy.Close()

	script := exec.CommandContext(r.Ctx, "node", "../../appliance/web/pagetest/record.mjs", proxy.URL, state, links,
		password)
	if out, err := script.CombinedOutput(); err != nil {
		r.T.Errorf("recording %s: %v\n%s", state, err, out)
	}
}

func (r recorder) awaitWarning(kind string) {
	r.T.Helper()

	r.awaitOwnStatus("the warning "+kind, func(s api.Status) bool { return testsite.HasAlert(s, kind) })
}

// awaitOwnStatus asks the node whose answers are recorded, which need not have a quorum.
func (r recorder) awaitOwnStatus(what string, accepts func(api.Status) bool) {
	r.T.Helper()

	client := r.ClientOf(0)
	r.Await(what, func(ctx context.Context) (bool, error) {
		status, err := client.Status(ctx, false)
		return err == nil && accepts(status), nil
	})
}

func (r recorder) writeToVolume() {
	disk := host(r.T.(*testing.T), r.Cluster, "vm1")
	defer disk.Close()

	r.Must(disk.WriteAt(r.Ctx, guestData(), 0))
}

// furnish makes one or two of each kind of subject.
func (r recorder) furnish() {
	c := r.Client()

	for _, role := range []string{"operator", "read-only"} {
		r.Succeeds(c.AddUser(r.Ctx, api.NewUser{Name: "the-" + role, Role: role, Password: officePassword}))
	}

	added, err := c.AddRepository(r.Ctx, api.NewRepository{Name: "usb", Address: r.T.TempDir(), Node: "node1"})
	r.Must(err)
	r.Succeeds(c.ConfirmSheet(r.Ctx, "usb", added.Sheet.Passphrase))

	for line := range strings.Lines(`host add esx1 --iqn iqn.2026-11.test:host --address 127.0.0.0/8
		host add esx2 --iqn iqn.2026-11.test:second --address 192.0.2.2
		volume create vm1 --size 32M --replicas 2
		volume create pms-vm-100-disk-0 --size 16M --replicas 2
		volume create vm2 --size 16M --replicas 2
		volume create old --size 16M --replicas 2
		volume delete old
		lun export vm1 --host esx1 --host esx2
		share create documents --size 64M --replicas 2
		share export documents --client 192.0.2.0/24
		token add prometheus --role read-only
		tune set hosts.login_timeout=20s --host esx2
		schedule create daily --volumes * --every 1d --keep-daily 7
		schedule create nightly --volumes * --every 1d --keep-daily 7 --backup-to usb`) {
		r.Within(20 * time.Second).Insist(line + " --yes")
	}

	r.Must(c.SetGuest(r.Ctx, api.Guest{Prefix: "pms-", ID: "100", Type: "qemu", Name: "erp", Config: "name: erp\n",
		Disks: []api.GuestDisk{{Key: "scsi0", Volume: "pms-vm-100-disk-0"}}}))

	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	r.T.Cleanup(webhook.Close)
	r.Run("notify add chat --type webhook --yes", webhook.URL)

	r.writeToVolume()
	r.Insist("snapshot create vm1 documents pms-vm-100-disk-0 --name monday")
	r.Insist("snapshot create vm1 --name locked --yes --lock-until", time.Now().AddDate(0, 0, 7).Format(time.DateOnly))
	r.Insist("snapshot export vm1 monday --yes")
	r.Insist("backup create vm1 documents pms-vm-100-disk-0 --name night")
	r.AwaitHealthy()
}

// recordStandby pairs the cluster with a site of one node.
func (r recorder) recordStandby(options testsite.Options) {
	standby := recorder{testsite.New(r.T, testsite.Options{Binary: options.Binary, Nodes: 1})}

	invitation, err := r.Client().InviteStandby(r.Ctx, api.NewInvitation{Volumes: []string{"vm1"}})
	r.Must(err)
	standby.Succeeds(standby.Client().PairStandby(r.Ctx, api.PairStandby{Token: invitation.Token}))

	standby.Await("a recovery point", func(ctx context.Context) (bool, error) {
		pair, err := standby.Client().Standby(ctx)
		return len(pair.Points) > 0, err
	})

	standby.record("standby", standbyLinks, "")
	r.record("primary", standbyLinks, "")
}
