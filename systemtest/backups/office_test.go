package backups

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// office is a site that protects the volume vm1 in each way that SECURITY.md knows. The schedule daily locks its
// snapshots, and the schedule nightly sends backups to the directory nas and to the bucket offsite, which has object
// lock. The site home is its standby.
type office struct {
	*site
	home   *site
	server *backupservers.S3Server
	sheets map[string]sheet
	vm     *disk

	// The data of vm1 at first, and the names under which it is kept. All backups of it were complete at cleanAt.
	clean                   []byte
	snapshot, backup, point string
	cleanAt                 time.Time
}

const officeBucket = "office"

func newOffice(t *testing.T) *office {
	o := &office{site: newSite(t, testsite.Options{Nodes: 1}), home: newSite(t, testsite.Options{Nodes: 1}),
		server: backupservers.S3(t)}
	o.vm = o.newDisk("vm1", 4*mib, 4*mib)
	o.clean = slices.Clone(o.vm.want)

	o.sheets = map[string]sheet{
		"nas": sheet(o.Run("repository add nas", filepath.Join(t.TempDir(), "nas"))),
		"offsite": sheet(o.Run("repository add offsite", o.server.Bucket(t, officeBucket, true), "--key-file",
			o.file(o.server.AccessKey, o.server.SecretKey))),
	}
	o.Run(nightly("nas,offsite"))
	o.backup = o.backUp()

	o.Run("schedule create daily --volumes vm* --every 1d --zone UTC --keep-last 1 --lock-days 7 --at " +
		time.Now().UTC().Add(12*time.Hour).Format("15:04"))
	o.snapshot = ask[[]api.Snapshot](o.site, "schedule run daily")[0].Name

	o.point = o.copyToStandby()
	o.cleanAt = o.tick()
	o.tick()

	return o
}

// backUp runs the schedule nightly, and returns the name of its backups when both repositories have them.
func (o *office) backUp() string {
	o.T.Helper()

	name := ask[[]api.Snapshot](o.site, "schedule run nightly")[0].Name
	o.awaitWithLeader("the run "+name, func(st api.Status) bool {
		lacksRun := func(r api.Repository) bool { return r.LastRunName != name }

		return !slices.ContainsFunc(st.Backups.Repositories, lacksRun)
	})

	return name
}

// copyToStandby pairs the sites again, which is the quickest way to a recovery point. It returns that point's name.
func (o *office) copyToStandby() (point string) {
	o.T.Helper()

	began := time.Now()
	invitation := ask[api.Invitation](o.site, "standby invite --replace --address "+o.Nodes[0].Config.Address.API)
	o.home.Retry("the pairing", func(ctx context.Context) error {
		pair := o.home.Command(ctx, "standby pair --yes")
		pair.Stdin = strings.NewReader(invitation.Token + "\n")

		return pair.Run()
	})

	o.home.Await("a recovery point", func(ctx context.Context) (bool, error) {
		pair, err := o.home.Client().Standby(ctx)
		for _, p := range pair.Points {
			if p.Whole && p.Time.After(began) {
				point = p.Name
			}
		}

		return point != "", err
	})

	return point
}

// token returns the flags with which a command uses a new token.
func (s *site) token(name, flags string) []string {
	s.T.Helper()

	return []string{"--token-file", s.file(strings.Fields(s.Run("token add " + name + " " + flags))[0])}
}

// lockFlags returns the flags that lock a snapshot for nearly as long as operators and plugins may.
func lockFlags() string {
	return " --yes --lock-until " + time.Now().AddDate(0, 0, 29).Format(time.DateOnly)
}
