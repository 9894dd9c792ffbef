package proxmox

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	webUID       = "aaaaaaaaaaaaaaaaaaaa"
	containerUID = "cccccccccccccccccccc"
	otherUID     = "bbbbbbbbbbbbbbbbbbbb"
	registered   = "rtime=1798000000123"
	containerOf  = "etc/pve/lxc/200.conf"
)

var metaLine = regexp.MustCompile(`(?m)^meta: .*\n`)

func TestTrustedKeysAgreeWithProxmox(t *testing.T) {
	t.Parallel()
	needs(t)

	list, err := os.ReadFile("testdata/proxmox-keys.txt")
	if err != nil {
		t.Fatal(err)
	}

	var want []string

	for line := range strings.Lines(string(list)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}

		for _, key := range words[2:] {
			want = append(want, words[0]+" "+words[1]+" "+key)
		}
	}

	cmd := exec.Command("perl", "-Ipve", "-I../../plugin/proxmox/lib", "keys.pl")
	cmd.Env = append(os.Environ(), "PVE_ROOT="+t.TempDir())

	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("expected keys.pl to succeed, got %v:\n%s", err, out)
	}

	got := strings.Split(strings.TrimSpace(string(out)), "\n")
	slices.Sort(want)
	slices.Sort(got)

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("expected a restore to treat Proxmox' keys as the list says (-list +plugin):\n%s", diff)
	}
}

// TestRestoresKeepProxmoxRulesForIdentities has each way in which a restore makes a guest. TestStandbyGuests has the
// failover and the failback.
func TestRestoresKeepProxmoxRulesForIdentities(t *testing.T) {
	t.Parallel()
	needs(t)

	s := newSite(t, testsite.New(t, testsite.Options{Nodes: 1}))
	s.losesGuestsWithIdentities()

	s.adoptsFreeIdentities()
	s.givesCopiesNewIdentities()
	s.replacesOnlyTheSameGuest()
	s.comparesTimesOfCreation()
	s.keepsGuestThatIsNewerThanABackupWithoutMeta()
	s.writesNoIdentityForOlderProxmox()
}

// losesGuestsWithIdentities backs up four guests and destroys them. Guest 300 is from before Proxmox had identities,
// and guest 400 has no line meta at all.
func (s site) losesGuestsWithIdentities() {
	files := map[string]string{"100": configOf("100"), "200": containerOf, "300": configOf("300"),
		"400": configOf("400")}
	configs := map[string]string{
		"100": "agent: 1\nmeta: creation-qemu=11.1.3,ctime=1798000000," + registered + ",uid=" + webUID +
			"\nname: web\nscsi0: ",
		"200": "lxc.init.cwd: /app\nlxc.signal.halt: SIGTERM\nmeta: ctime=1798000000," + registered + ",uid=" +
			containerUID + "\nunprivileged: 1\nrootfs: ",
		"300": "meta: creation-qemu=9.2.0,ctime=1700000000\nscsi0: ",
		"400": "scsi0: ",
	}

	for id, config := range configs {
		disk := s.do("alloc_image", pms, s.storage, id, "raw", nil, 1024)
		s.put(files[id], "onboot: 1\n"+config+pms+":"+disk+"\n")
	}

	s.reports(len(configs), "")
	s.Succeeds(s.Client().AddRepository(s.t.Context(),
		api.NewRepository{Name: "nas", Address: filepath.Join(s.t.TempDir(), "backups"), Node: "node1"}))
	s.backUp("nas", "first", 3*local.Timeout)

	for id, file := range files {
		s.do("free_image", pms, s.storage, "vm-"+id+"-disk-0")
		s.drop(file)
	}
}

func (s site) adoptsFreeIdentities() {
	s.put("agent", "")
	s.guests(0, "prove 100", "its copy has started")
	s.fileHas("started", "name: proof-of-100", "uid=", "!"+webUID)

	s.guests(0, "restore --all --start", "Guest 100 runs", "Guest 200 runs", "!reaches")
	s.fileHas(configOf("100"), "meta: creation-qemu=11.1.3,ctime=1798000000,rtime=", ",uid="+webUID, "!"+registered)
	s.fileHas(containerOf, "meta: ctime=1798000000,rtime=", ",uid="+containerUID, "!"+registered, "lxc.init.cwd: /app")
	s.fileHas(configOf("300"), "meta: creation-qemu=9.2.0,ctime=1700000000,rtime=", ",uid=")
}

func (s site) givesCopiesNewIdentities() {
	s.guests(0, "restore 100 --as 110")
	s.fileHas(configOf("110"), "meta: creation-qemu=11.1.3,ctime=1798000000,rtime=", ",uid=", "!"+webUID)

	// A guest of the other type, with another number and on another host, has the uid.
	s.drop(containerOf)
	s.Must(os.MkdirAll(filepath.Join(s.root, "etc/pve/nodes/pve2/qemu-server"), 0o700))
	s.put("etc/pve/nodes/pve2/qemu-server/777.conf", "meta: "+registered+",uid="+containerUID+"\n")
	s.put("etc/pve/.vmlist", `{"ids":{"777":{"node":"pve2","type":"qemu"}}}`)
	s.guests(0, "restore 200")
	s.fileHas(containerOf, ",uid=", "!"+containerUID)
	s.drop("etc/pve/.vmlist")
}

func (s site) replacesOnlyTheSameGuest() {
	const line = "restore 100 --replace"

	s.stop("100")
	s.setMeta("100", registered+",uid="+webUID)
	s.guests(0, line)
	s.fileHas(configOf("100"), "ctime=1798000000,"+registered+",uid="+webUID)

	s.setMeta("100", "")
	s.guests(0, line)
	s.fileHas(configOf("100"), ",uid="+webUID, "!"+registered)

	s.setMeta("100", "ctime=1798000000,"+registered+",uid="+otherUID)
	s.put(configOf("100"), strings.Replace(s.config(100), "name: web", "name: database", 1))
	database, volumes := s.config(100), s.volumes()

	s.guests(1, "restore 100", "database", "--as", "!--replace")
	s.guests(0, "restore --all", "Guest 100 stays as it is", "database")
	s.guests(1, line, "web, uid "+webUID, "database, uid "+otherUID, "--as", "--allow-identity-mismatch")
	s.guests(2, "restore 100 --allow-identity-mismatch", "needs --replace")

	if s.config(100) != database || !slices.Equal(s.volumes(), volumes) {
		s.t.Errorf("expected the other guest and the volumes %q to stay, got %q and:\n%s", volumes, s.volumes(),
			s.config(100))
	}

	s.guests(0, "restore 100 --as 101")
	s.fileHas(configOf("101"), ",uid="+webUID)

	s.guests(0, line+" --allow-identity-mismatch")
	s.fileHas(configOf("100"), "name: web", registered+",uid="+otherUID)
}

func (s site) comparesTimesOfCreation() {
	s.stop("300")
	s.setMeta("300", "ctime=1798000000,"+registered+",uid="+otherUID)
	s.guests(1, "restore 300 --replace", "another guest", "created 2023-11-14")

	s.setMeta("300", "ctime=1700000000,"+registered+",uid="+containerUID)
	s.guests(0, "restore 300 --replace")
	s.fileHas(configOf("300"), "creation-qemu=9.2.0", registered+",uid="+containerUID)
}

func (s site) keepsGuestThatIsNewerThanABackupWithoutMeta() {
	const line = "restore 400 --replace"

	// A restore of this backup has made the guest. As after an update of Proxmox, it has an identity and no ctime.
	s.stop("400")
	s.fileHas(configOf("400"), "meta: rtime=", "!ctime")
	s.guests(0, line)

	s.setMeta("400", "ctime=1700000000")
	s.guests(0, line)

	s.setMeta("400", fmt.Sprintf("ctime=%d,%s,uid=%s", time.Now().Unix()+1, registered, otherUID))
	s.guests(1, line, "another guest", "newer than the backup", "--allow-identity-mismatch")

	s.guests(0, line+" --allow-identity-mismatch")
	s.guests(0, line)
}

// writesNoIdentityForOlderProxmox: such a host would drop the whole line, with the version of QEMU that made the guest.
func (s site) writesNoIdentityForOlderProxmox() {
	s.put("etc/pve-version", "9.2.32")
	s.guests(0, "restore 100 --as 120")
	s.fileHas(configOf("120"), "meta: creation-qemu=11.1.3,ctime=1798000000\n")

	s.guests(0, "restore 200 --as 220")
	s.fileHas("etc/pve/lxc/220.conf", "!meta")
}

// setMeta gives a virtual machine the line meta with a value, or none if that is empty.
func (s site) setMeta(id, value string) {
	text := metaLine.ReplaceAllString(s.read(configOf(id)), "")
	if value != "" {
		text = "meta: " + value + "\n" + text
	}

	s.put(configOf(id), text)
}
