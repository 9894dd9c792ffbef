package standby

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestRansomwareAtTheAgedSite promotes a wrong point and then the clean one, and fails back to a pool that lacks the
// space for that at first. After each step a site loses its power.
func TestRansomwareAtTheAgedSite(t *testing.T) {
	startsDaemons(t)

	office, home := newAgedSite(t, "office", agedsite.Options{}), newAgedHome(t)
	officeNodes := office.aged.Running()

	// The snapshots for the standby take 17 MiB, and would be deleted at once in a pool that is 95 % full.
	missing := 27*mib - office.aged.FreeBytes(office.aged.FullNode())
	testsite.Must(t, office.aged.Discard(agedsite.ArchiveVolume, 8*mib, missing/mib*mib))

	clean, cleanContent := home.copyFrom(office.site), office.aged.Content(agedsite.GuestVolume)
	testsite.Must(t, office.aged.Write(agedsite.GuestVolume, 0, mib))
	home.copyFrom(office.site)
	office.aged.CutPower(officeNodes...)

	for _, flags := range []string{"", "--rollback --point " + clean.Name} {
		begun := home.insist("", "standby promote --force --yes --no-wait %s", flags)
		home.cutPower()
		home.insist("", "task wait %s", regexp.MustCompile(`promotion-\d+`).FindString(begun))
		home.awaitRole(api.SitePrimary)
	}

	home.aged.Expect(agedsite.GuestVolume, cleanContent)
	home.aged.Expect(agedsite.ArchiveVolume, office.aged.Content(agedsite.ArchiveVolume))
	testsite.Must(t, home.aged.Write(agedsite.ArchiveVolume, 0, 4*mib))
	home.aged.Verify()

	office.aged.Start(officeNodes...)
	office.awaitRole(api.SiteUnconfirmed)

	// The snapshots for the standby have brought the pool to more than 90 %.
	invitation := home.run("standby invite %s", home.addressFlag())
	_, err := office.try(invitation, "standby pair --yes")
	if want := "replace it by a larger one"; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("the pairing gives %v, want a refusal with the advice to %s", err, want)
	}

	office.replaceFullDisk()
	office.insist(invitation, "standby pair --yes")
	office.cutPower()
	office.awaitPoint(time.Time{})

	home.insist("", "standby demote --yes")
	home.cutPower()
	office.insist("", "standby promote --yes --no-wait %s", office.addressFlag())
	office.cutPower()
	office.awaitRole(api.SitePrimary)
	home.awaitRole(api.SiteStandby)

	for _, volume := range []string{agedsite.GuestVolume, agedsite.ArchiveVolume} {
		office.aged.Expect(volume, home.aged.Content(volume))
		home.aged.Forget(volume)
	}
	office.aged.Verify() // That includes the scheduled snapshots, which a full pool gives up.
	office.aged.CheckRevoked()
	home.aged.Verify()
}
