package standby

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// adminCommands has command lines for each call of the API whose effect a failback has to carry. A word in capitals is
// replaced by a random one of its kind.
var adminCommands = map[string][]string{
	"POST /v1/volumes":                 {"volume create VOLUME --size 4M --replicas 1"},
	"DELETE /v1/volumes/{name}":        {"volume delete VOLUME --yes"},
	"POST /v1/trash/{name}/restore":    {"volume restore VOLUME"},
	"DELETE /v1/trash/{name}":          {"volume purge VOLUME --yes"},
	"POST /v1/volumes/{name}/rename":   {"volume rename VOLUME VOLUME --yes"},
	"POST /v1/volumes/{name}/size":     {"volume resize VOLUME +1M", "share resize SHARE +4M"},
	"POST /v1/volumes/{name}/labels":   {"volume set VOLUME --label owner=HOST", "volume set VOLUME --no-labels"},
	"POST /v1/volumes/{name}/settings": {"volume set VOLUME --note HOST"},
	"POST /v1/volumes/{name}/use":      {"volume set VOLUME --use shared"},
	"POST /v1/volumes/{name}/flatten":  {"clone flatten VOLUME"},
	"POST /v1/clones":                  {"clone create VOLUME SNAPSHOT VOLUME"},
	"POST /v1/snapshots":               {"snapshot create VOLUME --name SNAPSHOT"},

	"POST /v1/volumes/{name}/snapshots/{snapshot}/restore": {"snapshot restore VOLUME SNAPSHOT --yes"},

	"POST /v1/luns": {"lun export VOLUME --yes --initiator IQN", "lun export VOLUME --add-initiator IQN",
		"lun export VOLUME --change --yes --initiator IQN", "lun export VOLUME --change --yes --address SOURCE",
		"lun export VOLUME --change --yes --read-only", "lun export VOLUME --change --yes --writable",
		"lun export VOLUME --change --yes --paths nodes"},
	"DELETE /v1/luns/{volume}":        {"lun unexport VOLUME --yes"},
	"POST /v1/maps":                   {"lun map VOLUME HOST --yes", "lun map VOLUME HOST --yes --read-only"},
	"DELETE /v1/maps/{volume}/{host}": {"lun unmap VOLUME HOST --yes"},
	"POST /v1/hosts":                  {"host add HOST --iqn IQN"},
	"DELETE /v1/hosts/{name}":         {"host remove HOST"},
	"POST /v1/hosts/{name}/addresses": {"host set HOST --yes --address SOURCE"},
	"POST /v1/hosts/{name}/login":     {"host set HOST --yes --iqn IQN"},
	"POST /v1/hosts/{name}/paths":     {"host set HOST --yes --paths nodes"},

	"POST /v1/address-groups/{name}/members/{member}":   {"address-group set hosts HOST NETWORK --yes"},
	"DELETE /v1/address-groups/{name}/members/{member}": {"address-group remove hosts HOST --yes"},

	"POST /v1/shares":          {"share create SHARE --size 64M --replicas 1"},
	"DELETE /v1/shares/{name}": {"share delete SHARE --yes"},
	"POST /v1/shares/{name}/rules": {"share export SHARE --yes --client NETWORK --squash none --writable --insecure",
		"share export SHARE --yes --client NETWORK --read-only --secure",
		"share export SHARE --yes --client NETWORK --squash all --anon-uid 1000"},
	"POST /v1/shares/{name}/quotas": {"share quota SHARE 8M", "share quota SHARE none",
		"share quota SHARE 16M --user 1000"},
	"POST /v1/shares/{name}/unexport": {"share unexport SHARE --yes --client NETWORK"},
	"DELETE /v1/shares/{name}/rules":  {"share unexport SHARE --yes"},
}

// notCarried has the other calls that change something, by the reason. A path that ends with * stands for a subject.
var notCarried = map[string]string{
	"each site has its own users, tokens and receivers": `/v1/access* /v1/admin/token /v1/login* /v1/users* /v1/rules*
		/v1/notify* /v1/heartbeat /v1/connectors* /v1/protection/*`,
	"each site has its own nodes, pools and settings": `/v1/cluster/* /v1/nodes/* /v1/pools* /v1/tokens* /v1/cables
		/v1/home-addresses* /v1/leader/* /v1/drill* /v1/encryption* /v1/nfs /v1/resync /v1/space /v1/tunables
		/v1/hosts/{name}/beside /v1/catalog/* /v1/ups /v1/virtual-address*`,
	"each site makes its own backups": `/v1/backups* /v1/backup-jobs/* /v1/repositories* /v1/guest-backups/*`,
	"each site places and repairs its own replicas": `/v1/volumes/{name}/replicas* /v1/volumes/{name}/missing
		/v1/volumes/{name}/class /v1/volumes/{name}/durability /v1/volumes/{name}/server /v1/volumes/{name}/force
		/v1/volumes/{name}/resync /v1/volumes/{name}/scrub /v1/volumes/{name}/withdraw /v1/volumes/{name}/keep
		/v1/volumes/{id}/adopt /v1/rebalance /v1/rehearsal`,
	"snapshots stay at their site, and only new schedules travel": `/v1/schedules*
		/v1/volumes/{name}/snapshots/{snapshot} /v1/volumes/{name}/snapshots/{snapshot}/export`,
	"they change files or blocks, which travel as data": `/v1/shares/{name}/owner /v1/shares/{name}/unlock
		/v1/shares/{name}/reset-clock /v1/shares/{name}/uploads* /v1/imports* /v1/shares/{name}/files*
		/v1/shares/{name}/folders /v1/shares/{name}/accept-files /v1/volumes/{name}/take-kept-blocks`,
	"an inspection only reads a disk image":          `/v1/inspections`,
	"each site has its own tasks":                    `/v1/tasks/*`,
	"each site has its own warnings":                 `/v1/warnings/*`,
	"pmsapp-guests compares the guests of two sites": `/v1/guests*`,
	"they are the pair's own calls":                  `/v1/standby*`,
}

func isExcused(path string) bool {
	for _, patterns := range notCarried {
		if slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
			prefix, isSubject := strings.CutSuffix(pattern, "*")
			return path == pattern || isSubject && strings.HasPrefix(path, prefix)
		}) {
			return true
		}
	}

	return false
}

func TestEachCallOfTheAPIIsCarriedByAFailbackOrExcused(t *testing.T) {
	table, err := os.ReadFile("../../appliance/api/testdata/roles.txt") // A test of that package keeps it complete.
	testsite.Must(t, err)

	known := map[string]bool{}
	for line := range strings.Lines(string(table)) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] == "GET" || !strings.HasPrefix(words[1], "/") {
			continue
		}

		call := words[0] + " " + words[1]
		known[call] = true
		if (adminCommands[call] != nil) == isExcused(words[1]) {
			t.Errorf("%s is in none or both of adminCommands and notCarried, want it in one", call)
		}
	}

	for call := range adminCommands {
		if !known[call] {
			t.Errorf("adminCommands has %s, want only calls of the API", call)
		}
	}
}

// agedInRandomCommands are the volumes of the aged site that random commands change: a template, and a linked clone.
var agedInRandomCommands = []string{agedsite.TemplateVolume, agedsite.CloneVolume}

// randomHosts are the hosts that random commands add and change.
var randomHosts = []string{"pve1", "pve2"}

// randomGroup is the address group that they change.
const randomGroup = "hosts"

// fillIn replaces the words in capitals. There are few of each kind, so that commands often meet the same object.
func fillIn(r *rand.Rand, command string) string {
	networks := []string{"10.0.0.0/8", "10.1.0.0/16", "10.1.0.7", "192.0.2.0/24"}
	choices := [][]string{
		append([]string{"VOLUME", "vm1", "vm2", "vm3", "vm4", "vm5"}, agedInRandomCommands...),
		{"SHARE", "files", "images"},
		{"SNAPSHOT", "monday", agedsite.GoldSnapshot},
		append([]string{"HOST"}, randomHosts...),
		{"IQN", testIQN(1), testIQN(2), testIQN(3)},
		append([]string{"SOURCE", "@" + randomGroup, "any"}, networks...),
		append([]string{"NETWORK"}, networks...),
	}

	for _, c := range choices {
		for strings.Contains(command, c[0]) {
			command = strings.Replace(command, c[0], c[1+r.IntN(len(c)-1)], 1)
		}
	}

	return command
}

func testIQN(n int) string { return fmt.Sprint("iqn.2026-01.test.pmsapp:host", n) }
