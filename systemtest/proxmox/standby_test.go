package proxmox

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	fromStandby = "restore --all --start --from standby"
	behind      = "Guest 700: it is not started. scsi0: it is older."
)

// TestStandbyGuests: the guests of an office are proved at its standby site, move there, and come back.
func TestStandbyGuests(t *testing.T) {
	t.Parallel()
	needs(t)
	office := newSite(t, testsite.New(t, testsite.Options{Nodes: 1}))
	home := newSite(t, testsite.New(t, testsite.Options{Nodes: 1}))
	office.makesGuests()
	invitation, err := office.Client().InviteStandby(t.Context(), api.NewInvitation{Volumes: []string{"pms-*-disk-0"}})
	office.Must(err)
	home.Succeeds(home.Client().PairStandby(t.Context(), api.PairStandby{Token: invitation.Token}))
	first := home.awaitsPair("a recovery point", func(x api.Standby) bool { return len(x.Points) > 0 }).Points[0].Name
	home.provesPoint(first)

	office.write("vm-100-disk-0", 3)
	office.demotes()
	office.refused("is demoted", "activate_volume", pms, office.storage, "vm-100-disk-0")
	office.refused("is demoted", "free_image", pms, office.storage, "vm-100-disk-0")
	home.promotes()
	office.refused("pmsapp standby promote", "activate_volume", pms, office.storage, "vm-100-disk-0")
	// Proxmox recreates a missing cloud-init disk. It must not take the name that the failback needs.
	office.refused("standby copy", "alloc_image", pms, office.storage, "100", "raw", "vm-100-disk-0", 1024)
	office.guests(1, fromStandby, "pmsapp standby promote")
	home.takesGuestsOver(first)

	home.demotes()
	home.guests(1, "restore 100 --start --from standby", "is demoted")
	office.promotes()
	office.takesGuestsBack()

	// A repository with this name is an ordinary one, also at a site that has recovery points.
	office.Succeeds(office.Client().AddRepository(t.Context(),
		api.NewRepository{Name: "standby", Address: filepath.Join(t.TempDir(), "backups"), Node: "node1"}))
	office.Succeeds(office.Client().CreateBackup(t.Context(),
		api.NewBackup{Volumes: []string{"pms-vm-600-disk-0"}, Name: "nightly"}))
	office.Within(3*local.Timeout).AwaitStatus("a complete run", func(x api.Status) bool {
		return x.Backups != nil && x.Backups.Repositories[0].LastRunName == "nightly"
	})
	office.guests(0, fromStandby, "Run nightly in standby", "Guest 600 exists", "!runs", "!recovery point")
}

// makesGuests makes six guests. The second disk of guest 500 is not among the paired volumes.
func (s site) makesGuests() {
	for _, id := range []string{"100", "101", "400", "400", "500", "500", "600", "700"} {
		s.do("alloc_image", pms, s.storage, id, "raw", nil, 1024)
	}
	s.write("vm-100-disk-0", 2)
	s.put(configOf("100"), fmt.Sprintf(web, 32))
	s.put(configOf("101"), strings.Replace(forged, "base-900-disk-0/", "", 1))
	for id, more := range map[string]string{"400": "startup: order=1\nunused0: " + pms + ":vm-400-disk-1\n",
		"500": "scsi1: " + pms + ":vm-500-disk-1\n", "600": "", "700": ""} {
		s.put(configOf(id), "memory: 32\nonboot: 1\nscsi0: "+pms+":vm-"+id+"-disk-0\n"+more)
	}
	s.setMeta("400", "creation-qemu=11.1.3,"+registered+",uid="+webUID)
	s.reports(6, "")
}

func (s site) provesPoint(point string) {
	before := s.volumes()
	s.contains("the storage", s.do("list_images", pms, s.storage), "!"+pms)
	s.guests(1, fromStandby, "pmsapp standby promote")
	s.guests(1, "prove 100 --from standby --run yesterday", "no recovery point")
	s.put("agent", "")
	s.guests(0, "prove 100 --from standby --run "+point, "Recovery point "+point, "its copy has started")
	s.fileHas("started", "name: proof-of-100", "scsi0: "+pms+":vm-999999", "!net0", "!vm-100-", "!"+overlay)
	files, _ := filepath.Glob(filepath.Join(s.root, configOf("*")))
	if now := s.volumes(); len(files) > 0 || !slices.Equal(now, before) {
		s.t.Errorf("something is left: %q %q", files, now)
	}
	s.drop("calls")
}

// takesGuestsOver restores the guests after a promotion, and changes two of them.
func (s site) takesGuestsOver(olderPoint string) {
	before := s.volumes()
	s.guests(1, "restore 100 --from standby --run "+olderPoint, "not from this run")
	s.put("behind", "pms-vm-700-disk-0")
	s.guests(1, fromStandby, behind, "Guest 400 runs", "Guest 100 runs", "Guest 101: it is not started",
		"Guest 500: it is not started", "scsi1: "+pms+":vm-500-disk-1")
	s.fileHas(configOf("101"), "scsi0: "+pms+":vm-101-disk-0\n", "!REACH")
	s.fileHas(configOf("400"), ",uid="+webUID, "!"+registered)
	s.started("qm start 400", "qm start 100", "qm start 600")
	if now := s.volumes(); !slices.Equal(now, before) {
		s.t.Errorf("the volumes were %q, and are %q", before, now)
	}
	s.do("activate_volume", pms, s.storage, "vm-100-disk-0")
	s.has("vm-100-disk-0", 3)
	s.write("vm-100-disk-0", 4)
	s.setMeta("100", "ctime=1798000000,"+registered+",uid="+otherUID)
	s.put(configOf("500"), s.config(500)+"scsi1: lvm:vm-500-disk-1\n")
	s.put(configOf("600"), strings.Replace(s.config(600), "memory: 32", "memory: 48", 1))
	s.reports(6, "memory: 48")
}

// takesGuestsBack starts the guests that the former primary still has, and changes none of their files.
func (s site) takesGuestsBack() {
	files := func() string { return s.config(100) + s.config(101) + s.config(400) + s.config(500) + s.config(600) }
	before := files()
	s.guests(1, "restore 100 --replace --from standby", "--replace")
	s.put("behind", "pms-vm-700-disk-0")
	s.put(configOf("800"), "onboot: 1\nscsi0: "+pms+":vm-800-disk-0\n")
	s.guests(1, fromStandby, behind, "Guest 100 runs", "Guest 101: it is not started", "Guest 800 is not in the",
		"lacks its disk scsi1", "Guest 600: it is not started", "memory: 32 here, and 48 there")
	s.started("qm start 400", "qm start 100")
	if now := files(); now != before {
		s.t.Errorf("the guests were\n%s\nand are\n%s", before, now)
	}
	s.do("activate_volume", pms, s.storage, "vm-100-disk-0")
	s.has("vm-100-disk-0", 4)
	s.drop(configOf("600"))
	s.guests(0, "restore 600 --start --from standby", "Guest 600 runs")
	s.fileHas(configOf("600"), "memory: 48")
}

// started checks that the host has had exactly these starts, in this order.
func (s site) started(want ...string) {
	s.t.Helper()
	starts := slices.DeleteFunc(strings.Split(s.read("calls"), "\n"), func(call string) bool {
		return !strings.HasPrefix(call, "qm start")
	})
	if !slices.Equal(starts, want) {
		s.t.Errorf("the starts are %q, not %q", starts, want)
	}
}

// demotes waits until the cluster has seen the last host log out, and demotes the site.
func (s site) demotes() {
	s.t.Helper()
	s.Within(3*local.Timeout).AwaitTrue("the end of all sessions", func() bool {
		plan, err := s.Client().DemoteSite(s.t.Context(), api.DemoteSite{DryRun: true})
		return err == nil && len(plan.InUse) == 0
	})
	s.Succeeds(s.Client().DemoteSite(s.t.Context(), api.DemoteSite{}))
}

func (s site) promotes() {
	s.t.Helper()
	s.Succeeds(s.Client().PromoteSite(s.t.Context(), api.PromoteSite{}))
	s.awaitsPair("the promotion", func(x api.Standby) bool { return x.Role == api.SitePrimary })
}

func (s site) awaitsPair(what string, holds func(api.Standby) bool) (x api.Standby) {
	s.t.Helper()
	err := local.Wait(s.t.Context(), what, 3*local.Timeout, func(ctx context.Context) (_ bool, err error) {
		x, err = s.Client().Standby(ctx)
		return err == nil && holds(x), err
	})
	if err != nil {
		s.t.Fatalf("%v: %+v", err, x)
	}
	return x
}
