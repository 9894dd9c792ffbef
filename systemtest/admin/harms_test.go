package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// triedElsewhere has the harms of calls that need more than this test's site, and says what covers them.
var triedElsewhere = map[string]string{
	"POST /v1/backups/{volume}/{backup}/restore-files cuts-host": "it plans like a restore from a snapshot",
	"POST /v1/hosts/{name}/paths cuts-host":                      "TestEndOfRedirectionCutsAConnectedHost",
	"POST /v1/clones cuts-host":                                  "TestEachCallHappensOnce",
	"POST /v1/cluster/upgrade/apply cuts-host":                   "it is judged like a hand-over",
	"POST /v1/virtual-address cuts-host":                         "TestChangesThatRecallAVolume",
	"POST /v1/virtual-address/cancel cuts-host":                  "it is judged like finish",
	"POST /v1/virtual-address/finish cuts-host":                  "the browser tests",
	"POST /v1/virtual-address/reset cuts-host":                   "it is judged like finish",
	"POST /v1/imports/{name}/finish widens-access":               "it is judged like the beginning of the import",
	"POST /v1/imports widens-access":                             "it is judged like a new volume",
	"POST /v1/shares/{name}/unlock cuts-host":                    "systemtest/daemons",
	"POST /v1/shares/{name}/owner cuts-host":                     "TestPeopleSeeTheirQuotaAndAreNotShutOutUnasked",
	"POST /v1/warnings/{kind}/mute reduces-protection":           "TestCarefulWorkOnBackupsIsAskedAtMostOnce",
	"POST /v1/rules/second-factor widens-access":                 "package harms",
	"DELETE /v1/users/{name}/second-factor widens-access":        "its handler only looks the user up",
	"DELETE /v1/ups reduces-protection":                          "systemtest/overrides",
	"POST /v1/volumes/{name}/snapshots/{snapshot} unsafe-place":  "TestLockInNearlyFullPoolIsUnsafe",
	"POST /v1/repositories/{name} unsafe-place":                  "it is judged like a new repository",
	"POST /v1/repositories/{name}/restore widens-access":         "TestRestoreGivesNoRevokedAccessBack",
	"POST /v1/repositories/{name}/restore unsafe-place":          "TestEncryptedSiteIsUnsafeOnUnencryptedDisks",
	"POST /v1/backups/{volume}/{backup}/restore unsafe-place":    "it is judged like the restore of a site",
	"POST /v1/guest-backups/restore unsafe-place":                "it is judged like the restore of a site",
	"POST /v1/snapshots unsafe-place":                            "TestLockInNearlyFullPoolIsUnsafe",
}

// harmTrials makes calls that accept nothing, at a node that has to forward them.
type harmTrials struct {
	*testsite.Site
	rest  *rest
	tried map[string]bool
}

// refuses makes a call that must be refused for a harm that names something. The wildcards of the pattern are replaced
// by the words that follow it.
func (x harmTrials) refuses(kind api.HarmKind, call, body, name string) {
	x.T.Helper()

	words := strings.Fields(call)
	path := words[1]
	for _, value := range words[2:] {
		before, rest, _ := strings.Cut(path, "{")
		_, after, _ := strings.Cut(rest, "}")
		path = before + value + after
	}

	pattern, _, _ := strings.Cut(words[1], "?")
	x.tried[fmt.Sprint(words[0], " ", pattern, " ", kind)] = true

	before := x.settings()
	status, text := x.rest.call(words[0], path, api.NewRequest(), body, nil)

	var answer struct{ Error api.Error }
	_ = json.Unmarshal([]byte(text), &answer) // The answer of a success is empty.

	if status != http.StatusConflict || !slices.Contains(api.KindsOf(answer.Error.Harms), kind) ||
		!strings.Contains(answer.Error.Message, name) {
		x.T.Fatalf("expected %s %s to be refused for %s, naming %q, got %d %s", words[0], path, kind, name, status,
			text)
	}

	if after := x.settings(); after != before {
		x.T.Errorf("expected the refusal of %s to change nothing, got\n%s\ninstead of\n%s", call, after, before)
	}
}

// settings describes the volumes, who may use them, and the sessions of hosts.
func (x harmTrials) settings() string {
	var text strings.Builder

	volumes, err := x.Client().Volumes(x.Ctx, api.Page{})
	x.Must(err)

	for _, v := range volumes {
		fmt.Fprintln(&text, v.Name, v.Durability, len(v.Replicas), v.Maps, v.LUN)
	}

	now, err := x.Client().Sessions(x.Ctx)
	x.Must(err)

	for _, s := range now.Sessions {
		fmt.Fprintln(&text, s.Target, s.Since)
	}

	return text.String()
}

func (x harmTrials) allows(method, path, body string) {
	x.T.Helper()
	x.rest.must(method, path, api.NewRequest(), body, nil)
}

// TestHarmfulCallsAreRefusedUnlessAccepted tries each harm that is listed for a call. TestReductionsAreAnnounced does
// so for the reductions of backups, locks and notifications.
func TestHarmfulCallsAreRefusedUnlessAccepted(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, NFS: true})
	leader := s.Index(s.AwaitHealthy().Leader)
	x := harmTrials{s, newREST(t, s, (leader+1)%3), map[string]bool{}}

	x.moveIntoMemory()
	x.reduceProtection(leader)
	x.keepDataInMemory()
	x.widenAccess()
	x.changeShare(leader)
	x.recallVolume(leader)
	x.cutOffHosts(leader)

	text, err := os.ReadFile("../../appliance/api/testdata/harms.txt")
	s.Must(err)

	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if words[0] == "#" {
			continue
		}

		for _, kind := range api.HarmKinds() {
			harm := fmt.Sprint(words[0], " ", words[1], " ", kind)
			isListed := slices.Contains(strings.Split(words[2], ","), string(kind))

			if isListed != (x.tried[harm] || triedElsewhere[harm] != "") {
				t.Errorf("expected a trial of %s if, and only if, it is listed; the call has %s", harm, words[2])
			}
		}
	}
}

func (x harmTrials) reduceProtection(leader int) {
	const harm = api.ReducesProtection

	node := func(offset int) string { return x.Nodes[(leader+offset)%3].Config.Name }
	x.CreateVolume(api.NewVolume{Name: "db", Size: 1 << 20, Replicas: 2, Nodes: []string{node(0), node(1)}})
	x.AwaitHealthy()
	x.refuses(harm, "DELETE /v1/volumes/{name}/replicas/{node} db "+node(1), "", "db")
	x.refuses(harm, "POST /v1/volumes/{name}/durability db", `{"durability":"memory"}`, "db")
	x.refuses(harm, "POST /v1/volumes/{name}/settings db", `{"durability":"memory"}`, "db")
	x.refuses(harm, "POST /v1/encryption", `{"traffic":false}`, "read the data")
	x.refuses(harm, "POST /v1/encryption/guest-compression", `{"on":true}`, "guess that secret")
	x.refuses(harm, "DELETE /v1/nodes/{name} "+node(2), "", node(2))

	x.Run("schedule create often --volumes db --every 1h --keep-last 5")
	for range 3 {
		x.Run("schedule run often")
	}
	x.refuses(harm, "POST /v1/schedules/{name} often", `{"keep_last":1}`, "often")
	x.refuses(harm, "POST /v1/volumes/{name}/rename db", `{"name":"other"}`, "often")

	x.Run("schedule create spare --volumes db --every 1h --keep-last 5")
	x.allows(http.MethodDelete, "/v1/schedules/spare", "")
	x.CreateVolume(api.NewVolume{Name: "db2", Size: 1 << 20, Replicas: 2})
	x.refuses(harm, "POST /v1/schedules/{name} often", `{"paused":true}`, "snapshots of db")
	x.refuses(harm, "POST /v1/schedules/{name} often", `{"volumes":["db2"]}`, "snapshots of db")
	x.refuses(harm, "DELETE /v1/schedules/{name} often", "", "snapshots of db")

	x.Run("schedule create hourly --volumes * --every 1h --keep-hourly 24 --keep-daily 7")
	x.refuses(harm, "POST /v1/schedules", `{"name":"hourly","volumes":["db"],"every_seconds":3600,"keep_hourly":24}`,
		"db2")
	x.allows(http.MethodPost, "/v1/schedules",
		`{"name":"hourly","volumes":["*"],"every_seconds":3600,"keep_hourly":48,"keep_daily":7}`)
	x.Run("schedule delete hourly --yes")
}

func (x harmTrials) keepDataInMemory() {
	dir, err := os.MkdirTemp("/dev/shm", "pmsapp-")
	x.Must(err)
	defer os.RemoveAll(dir)

	node := x.Nodes[0].Config
	x.refuses(api.UnsafePlace, "POST /v1/pools", fmt.Sprintf(`{"node":%q,"path":%q}`, node.Name, dir), dir)
	x.refuses(api.UnsafePlace, "POST /v1/nodes/{name}/replace-pool "+node.Name,
		fmt.Sprintf(`{"pool":%q,"by":%q}`, node.Pools[0], dir), dir)
	x.refuses(api.UnsafePlace, "POST /v1/repositories",
		fmt.Sprintf(`{"name":"memory","node":%q,"address":%q}`, node.Name, dir), dir)
}

func (x harmTrials) widenAccess() {
	const harm, everybody = api.WidensAccess, `"addresses":["any"]`

	x.Run("token add pve --role plugin --prefix pve-")
	x.refuses(harm, "POST /v1/volumes/{name}/rename db", `{"name":"pve-db"}`, "pve")

	x.refuses(harm, "POST /v1/hosts", `{"name":"new","iqns":["iqn.2026-11.test:new"]}`, "iqn.2026-11.test:new")
	x.refuses(harm, "POST /v1/luns", `{"volume":"db",`+everybody+`}`, "db")
	x.refuses(harm, "POST /v1/volumes", `{"name":"new","size":"1M","replicas":2,"export":{`+everybody+`}}`, "new")

	x.Export(api.NewLUN{Volume: "db", Addresses: api.Addresses{api.AnyAddress}})
	x.Run("snapshot create db --name s")
	x.refuses(harm, "POST /v1/volumes/{name}/snapshots/{snapshot}/export db s", `{}`, "db@s")
	x.refuses(harm, "POST /v1/clones", `{"name":"new","source":"db","snapshot":"s","same_hosts":true}`, "new")

	x.allows("DELETE", "/v1/luns/db", "") // Nobody uses it.
}

func (x harmTrials) changeShare(leader int) {
	const client = `"client":"127.0.0.0/8","secure":false,"squash":"none"`

	x.Run("share create files --size 16M")
	x.allows("POST", "/v1/shares/files/rules", `{`+client+`}`)
	x.refuses(api.WidensAccess, "POST /v1/shares/{name}/rules files", `{"client":"0.0.0.0/0"}`, "files")
	x.refuses(api.WidensAccess, "POST /v1/shares/{name}/accept-files files", `{"paths":["/"]}`, "files")
	x.refuses(api.WidensAccess, "POST /v1/volumes/{name}/take-kept-blocks files", `{}`, "files")
	x.Run("snapshot create files --name empty")

	c := nfsclient.New(nfsclient.Dial(x.Nodes[leader].Config.Address.NFS))
	defer c.Close()

	root, _, err := c.Mount(x.Ctx, "/files")
	x.Must(err)
	x.Succeeds(c.Create(x.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "disk"}}))

	x.refuses(api.CutsHost, "POST /v1/shares/{name}/rules files", `{`+client+`,"read_only":true}`, "127.0.0.1")
	x.refuses(api.CutsHost, "DELETE /v1/shares/{name}/rules files", "", "127.0.0.1")
	x.refuses(api.CutsHost, "POST /v1/shares/{name}/unexport files", `{"clients":["127.0.0.0/8"]}`, "127.0.0.1")
	x.refuses(api.CutsHost, "POST /v1/volumes/{name}/snapshots/{snapshot}/restore files empty", `{"delete":true}`,
		"1 file")

	x.Run("share export files --client 127.0.0.1 --read-only --yes")
	x.refuses(api.WidensAccess, "DELETE /v1/shares/{name}/rules?client=127.0.0.1 files", "", "writable")
	x.refuses(api.WidensAccess, "POST /v1/shares/{name}/unexport files", `{"clients":["127.0.0.1"]}`, "writable")
	x.Run("share unexport files --yes")
}

// recallVolume tries the calls that take a volume from a follower, at which its host has the only session.
func (x harmTrials) recallVolume(leader int) {
	const harm = api.CutsHost

	node := func(offset int) config.Config { return x.Nodes[(leader+offset)%3].Config }
	server := node(1).Name

	x.CreateVolume(api.NewVolume{Name: "far", Size: 1 << 20, Replicas: 2, Nodes: []string{node(0).Name, server}})
	x.Run("lun export far --address 127.0.0.0/8 --paths nodes --initiator " + testsite.HostIQN)
	x.Run("volume set far --server " + server)
	disk := x.Login("far", initiator.DiskConfig{Portals: []string{node(1).Address.Portal}})

	pool := fmt.Sprintf(`{"pool":%q}`, node(1).Pools[0])
	x.refuses(harm, "DELETE /v1/volumes/{name}/replicas/{node} far "+server, "", "far")
	x.refuses(harm, "POST /v1/volumes/{name}/replicas far", `{"instead":"`+server+`"}`, "far")
	x.refuses(harm, "POST /v1/nodes/{name}/drain "+server, pool, "far")
	x.refuses(harm, "POST /v1/nodes/{name}/remove-pool "+server, pool, "far")
	x.refuses(harm, "DELETE /v1/nodes/{name} "+server, "", "far")
	x.refuses(harm, "POST /v1/rebalance", rebalanceOf("far", node(1), node(2).Name, node(2).Pools[0]), "far")

	withoutReplica := `{"server":"` + node(2).Name + `"}`
	x.refuses(harm, "POST /v1/volumes/{name}/server far", withoutReplica, "far")
	x.refuses(harm, "POST /v1/volumes/{name}/settings far", withoutReplica, "far")

	disk.Close()
	x.Run("lun unexport far --yes")
}

// rebalanceOf returns the body of a call that moves one replica out of a node's first pool.
func rebalanceOf(volume string, from config.Config, to, toPool string) string {
	return fmt.Sprintf(`{"moves":[{"volume":%q,"from":%q,"from_pool":%q,"to":%q,"to_pool":%q}]}`, volume, from.Name,
		from.Pools[0], to, toPool)
}

func (x harmTrials) cutOffHosts(leader int) {
	const harm, otherIQN, elsewhere = api.CutsHost, "iqn.2026-11.test:esx1", `{"addresses":["192.0.2.1"]}`

	atLeader := []string{x.Nodes[leader].Config.Address.Portal}
	x.Run("address-group set lan all 127.0.0.0/8")
	x.Run("lun export db --address @lan --paths nodes --initiator " + testsite.HostIQN)
	exported := x.Login("db", initiator.DiskConfig{Portals: atLeader})

	x.refuses(harm, "DELETE /v1/luns/{volume} db", "", testsite.HostIQN)
	x.refuses(harm, "POST /v1/luns", `{"volume":"db","change":true,"initiators":["`+otherIQN+`"]}`, "db")
	x.refuses(harm, "DELETE /v1/volumes/{name}?unexport=1 db", "", "db")
	x.refuses(harm, "POST /v1/address-groups/{name}/members/{member} lan all", elsewhere, "db")
	x.refuses(api.WidensAccess, "POST /v1/address-groups/{name}/members/{member} lan all",
		`{"addresses":["0.0.0.0/0"]}`, "db")
	x.refuses(harm, "DELETE /v1/address-groups/{name}/members/{member} lan all", "", "db")
	x.refuses(harm, "POST /v1/volumes/{name}/force db", `{"replica":"node1","confirm":"db"}`, "db")
	x.refuses(harm, "POST /v1/volumes/{name}/withdraw db", `{"confirm":"db"}`, "db")
	x.refuses(harm, "POST /v1/cluster/shutdown", "", "db")

	x.refuses(harm, "POST /v1/leader/transfer", `{}`, "db")
	x.refuses(harm, "POST /v1/nodes/{name}/maintenance "+x.Nodes[leader].Config.Name, `{}`, "db")
	x.refuses(harm, "POST /v1/drill", `{"kind":"hang"}`, "db")
	x.refuses(harm, "POST /v1/nodes/{name}/drain "+x.Nodes[leader].Config.Name, `{}`, "db")
	x.refuses(harm, "POST /v1/nodes/{name}/replace "+x.Nodes[leader].Config.Name,
		`{"by":"`+x.Nodes[(leader+2)%3].Config.Name+`"}`, "db")
	x.refuses(harm, "POST /v1/encryption/disks", `{"key":"any"}`, "db")

	var lun api.SnapshotLUN
	x.rest.must("POST", "/v1/volumes/db/snapshots/s/export", api.NewRequest(), `{}`, &lun)
	x.Login("", initiator.DiskConfig{Portals: atLeader, Target: lun.Target, LUN: int(lun.Number)})
	x.refuses(harm, "DELETE /v1/volumes/{name}/snapshots/{snapshot}/export db s", "", "db@s")
	x.refuses(harm, "POST /v1/volumes/{name}/snapshots/{snapshot}/export db s", elsewhere, "db@s")

	var m api.Map
	x.CreateVolume(api.NewVolume{Name: "vm", Size: 1 << 20, Replicas: 2})
	x.Run("host add esx1 --address 127.0.0.0/8 --paths nodes --iqn " + otherIQN)
	x.rest.must("POST", "/v1/maps", api.NewRequest(), `{"volume":"vm","host":"esx1"}`, &m)
	mapped := x.Login("", initiator.DiskConfig{Portals: atLeader, Initiator: otherIQN, Target: m.Target,
		LUN: int(m.LUN)})

	x.refuses(harm, "DELETE /v1/maps/{volume}/{host} vm esx1", "", "esx1")
	x.refuses(harm, "POST /v1/hosts/{name}/addresses esx1", elsewhere, "esx1")
	x.refuses(api.WidensAccess, "POST /v1/hosts/{name}/addresses esx1", `{"addresses":["any"]}`, "esx1")
	x.refuses(harm, "POST /v1/maps", `{"volume":"vm","host":"esx1","change":true,"read_only":true}`, "esx1")
	x.refuses(harm, "POST /v1/hosts/{name}/login esx1", `{"iqns":["iqn.2026-11.example:new"]}`, "esx1")
	x.refuses(harm, "POST /v1/hosts/{name}/login esx1", `{"chap_user":"u","chap_secret":"twelve bytes"}`, "esx1")
	x.refuses(api.WidensAccess, "POST /v1/hosts/{name}/login esx1", `{"addresses":["any"]}`, "esx1")

	x.Run("host add reader --address 192.0.2.1 --iqn iqn.2026-11.test:reader")
	x.Run("lun map vm reader --read-only")
	x.refuses(api.WidensAccess, "POST /v1/maps", `{"volume":"vm","host":"reader","change":true}`, "reader")

	x.Must(exported.WriteAt(x.Ctx, make([]byte, 4096), 0))
	x.Must(mapped.WriteAt(x.Ctx, make([]byte, 4096), 0))

	mapped.Close()
	x.allows("DELETE", "/v1/maps/vm/esx1", "") // The logout has ended the use.
}

func TestLockInNearlyFullPoolIsUnsafe(t *testing.T) {
	t.Parallel()

	const mib = 1 << 20
	disk := testsite.Tmpfs(t, 200*mib)
	s := testsite.New(t, testsite.Options{Nodes: 1, Pool: testsite.Pools(filepath.Join(disk, "pool"))})

	s.CreateVolume(api.NewVolume{Name: "vm", Size: 32 * mib, Replicas: 1,
		Export: &api.NewExport{Initiators: []string{testsite.HostIQN}}})
	s.Must(s.Login("vm", initiator.DiskConfig{}).WriteAt(s.Ctx, bytes.Repeat([]byte{1}, 32*mib), 0))
	s.Run("snapshot create vm --name s")
	s.Must(os.WriteFile(filepath.Join(disk, "other"), make([]byte, 144*mib), 0o600))

	until := time.Now().Add(time.Hour).Format(time.RFC3339)
	s.Await("the lack of space", func(ctx context.Context) (bool, error) {
		effect, err := s.Client().WhatIf(ctx, api.WhatIf{Command: api.IfSnapshotLocked, Volume: "vm", Until: until})
		return effect.MayFill != nil, err
	})

	x := harmTrials{s, newREST(t, s, 0), map[string]bool{}}
	lock := `"locked_until":"` + until + `"}`
	x.refuses(api.UnsafePlace, "POST /v1/snapshots", `{"volumes":["vm"],`+lock, "Space is short")
	x.refuses(api.UnsafePlace, "POST /v1/volumes/{name}/snapshots/{snapshot} vm s", `{`+lock, "Space is short")
}

func TestPluginFencesHostsWithoutAcceptingHarms(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1})
	s.CreateVolume(api.NewVolume{Name: "k8s-vm", Size: 1 << 20, Replicas: 1,
		Export: &api.NewExport{Initiators: []string{testsite.HostIQN}}})
	s.Login("k8s-vm", initiator.DiskConfig{})

	file := filepath.Join(t.TempDir(), "token")
	s.Run("token add k8s --role plugin --prefix k8s- --out", file)
	token, err := api.ReadToken(file)
	s.Must(err)

	plugin := newREST(t, s, 0)
	plugin.token = token

	const change = `{"volume":"k8s-vm","change":true,"initiators":["iqn.2026-11.test:other"]`
	status, text := plugin.call("POST", "/v1/luns", api.NewRequest(), change+`,"unless_in_use":true}`, nil)
	if status != http.StatusConflict {
		t.Errorf("expected unless_in_use to refuse the change, got %d %s", status, text)
	}

	plugin.must("POST", "/v1/luns", api.NewRequest(), change+`}`, nil)
	s.Refuses("no kind of harm", "lun unexport k8s-vm --accept everything")
}

func TestUseOutlastsFailoverButBlocksNoAcceptedCall(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3})
	leader := s.Index(s.AwaitHealthy().Leader)
	survivor := (leader + 1) % 3

	s.CreateVolume(api.NewVolume{Name: "vm", Size: 1 << 20, Replicas: 3,
		Export: &api.NewExport{Initiators: []string{testsite.HostIQN}}})
	s.AwaitHealthy()
	s.Login("vm", initiator.DiskConfig{Portals: []string{s.Nodes[leader].Config.Address.Portal}})

	s.Must(s.Kill(leader))
	s.AwaitStatus("the failover", func(st api.Status) bool {
		return st.Leader != "" && st.Leader != s.Nodes[leader].Config.Name && st.Volumes[0].Served
	})

	admin := s.At(testsite.OnNode(survivor))
	admin.Refuses("may still be reconnecting", "lun unexport vm --accept widens-access")
	admin.Run("lun unexport vm --accept cuts-host")
}
