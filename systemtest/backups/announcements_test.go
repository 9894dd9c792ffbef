package backups

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// untriedReductions has the calls that can reduce protection, but need more than an office to do so. They commit their
// commands as the others do.
var untriedReductions = map[string]string{
	"POST /v1/repositories/{name}/restore": "it sets the settings of a lost site",
	"POST /v1/standby/pair":                "it reduces something only if it overwrites volumes of another site",
	"POST /v1/standby/promote":             "it reduces something only if it drops newer recovery points",
	"POST /v1/nodes/{name}/replace":        "systemtest/admin tries it",
	"DELETE /v1/nodes/{name}":              "it is the last step of a replacement",
}

// routineReductions has the calls whose reductions are side effects of everyday work, and need no acceptance.
var routineReductions = []string{"POST /v1/schedules/{name}/run", "POST /v1/warnings/{kind}/acknowledge",
	"DELETE /v1/volumes/{name}/snapshots/{snapshot}", "POST /v1/volumes/{name}/snapshots/{snapshot}/restore"}

// trials tries calls with the token boss, and notes which ones.
type trials struct {
	*site
	boss  []string
	tried map[string]bool
}

// announces runs a command that makes a call. Unless the reduction is routine, it must be refused until it accepts
// the harm. An event must then say that the caller has made a reduction.
func (x trials) announces(call, reduction, command string) {
	x.T.Helper()

	before := x.reductions()
	if !slices.Contains(routineReductions, call) {
		x.Refuses("--yes", strings.Replace(command, " --yes", "", 1)+" --accept cuts-host", x.boss...)
	}

	x.Run(command+" --accept reduces-protection", x.boss...)
	x.tried[call] = true

	added := x.reductions()[len(before):]
	if !slices.ContainsFunc(added, func(text string) bool {
		return strings.HasPrefix(text, "token boss has reduced ") && strings.Contains(text, reduction)
	}) {
		x.T.Errorf("expected %q to be announced with its caller and %q, got %q", command, reduction, added)
	}
}

// isSilent runs a command that must not count as a reduction.
func (x trials) isSilent(command string) {
	x.T.Helper()

	before := x.reductions()
	x.Run(command, x.boss...)

	if added := x.reductions()[len(before):]; len(added) > 0 {
		x.T.Errorf("expected %q to reduce nothing, got %q", command, added)
	}
}

// reductions returns the texts of the events protection-reduced.
func (s *site) reductions() (texts []string) {
	s.T.Helper()

	events, err := s.Client().EventsFrom(s.Ctx, 0, 1000, "warning")
	s.Must(err)

	for _, e := range events {
		if e.Kind == "protection-reduced" {
			texts = append(texts, e.Text)
		}
	}

	return texts
}

// TestReductionsAreAnnounced tries each call that is listed as one that can reduce backups, locking or notifications.
func TestReductionsAreAnnounced(t *testing.T) {
	t.Parallel()

	o, tried := newOffice(t), map[string]bool{}
	x := trials{o.site, o.token("boss", "--role admin"), tried}
	home := trials{o.home, o.home.token("boss", "--role admin"), tried}
	o.vm.Close()

	if got := o.reductions(); len(got) > 0 {
		t.Errorf("expected the set-up to reduce nothing, got %q", got)
	}

	x.reduceNotifications()
	x.acknowledge()
	x.reduceLocks()
	x.reducePendingBackups()
	x.reduceBackups()

	x.announces("POST /v1/standby/invite", "gets no more copies", "standby invite --replace --address "+
		o.Nodes[0].Config.Address.API)
	o.copyToStandby()
	home.announces("DELETE /v1/standby/points/{name}", "were deleted", "standby delete --yes "+o.point)
	home.announces("POST /v1/standby/settings", "keeps fewer", "standby set --keep-daily 1 --yes")
	x.isSilent("standby demote --yes --force")
	x.announces("DELETE /v1/standby", "gets no more copies", "standby remove --yes")
	home.isSilent("standby promote --force --yes")

	x.announces("DELETE /v1/schedules/{name}", "makes no more backups", "schedule delete nightly")
	x.announces("DELETE /v1/repositories/{name}", "was removed", "repository remove nas --yes")

	text, err := os.ReadFile("../../appliance/api/testdata/harms.txt")
	testsite.Must(t, err)

	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		call := words[0] + " " + words[1]
		isAnnounced := regexp.MustCompile(`backups|locking|notifications`).MatchString(words[2])

		if words[0] != "#" && isAnnounced != (tried[call] || untriedReductions[call] != "") {
			t.Errorf("expected a trial of %s if, and only if, it has an effect; it is listed with %s", call, words[2])
		}
	}
}

// reduceNotifications also checks that the receiver hears of its change and of its removal, at its address of the time.
func (x trials) reduceNotifications() {
	var got sync.Map // the last body for each path
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "token boss has reduced notifications") {
			got.Store(r.URL.Path, string(body))
		}
	}))
	x.T.Cleanup(web.Close)

	awaitMessage := func(path, text string) {
		x.AwaitTrue("the last message to "+path, func() bool {
			body, has := got.Load(path)
			return has && strings.Contains(body.(string), text)
		})
	}

	x.Run("notify add ops --type slack " + web.URL + "/first")
	x.announces("POST /v1/notify", "another address", "notify add ops --type slack --change "+web.URL+"/second")
	x.announces("DELETE /v1/notify/{name}", "ops was removed", "notify remove ops")
	awaitMessage("/first", "another address")
	awaitMessage("/second", "ops was removed")

	x.Run("heartbeat set " + web.URL + "/beat")
	x.announces("POST /v1/heartbeat", "another address", "heartbeat set "+web.URL+"/other")
	x.announces("DELETE /v1/heartbeat", "was removed", "heartbeat remove")
}

// acknowledge ends the warning that the reductions so far have left in the status.
func (x trials) acknowledge() {
	isWarned := func(st api.Status) bool {
		return slices.ContainsFunc(st.Alerts, func(a api.Alert) bool { return a.Kind == "protection-reduced" })
	}

	x.awaitWithLeader("the warning", isWarned)
	x.Run("warning acknowledge protection-reduced")
	x.awaitWithLeader("the end of the warning", func(st api.Status) bool { return !isWarned(st) })
}

func (x trials) reduceLocks() {
	vm := x.newDisk("vm2", 32*mib, 32*mib)
	x.Run("schedule run daily")
	vm.write(0, 32*mib)
	vm.Close()
	x.Run("schedule run daily")
	x.announces("POST /v1/warnings/{kind}/acknowledge", "no longer held", "warning acknowledge unusual-rewrite")

	x.Insist("volume delete vm2 --unexport --yes")
	x.announces("POST /v1/trash/{name}/restore", "locks no more snapshots of vm2", "volume restore vm2 --as db")
	x.Insist("volume rename db vm2 --yes")
	x.announces("POST /v1/volumes/{name}/rename", "locks no more snapshots of vm2", "volume rename vm2 db --yes")
	x.Insist("volume delete db --yes")

	x.announces("POST /v1/schedules/{name}", "lock days from 7 to 1", "schedule set daily --lock-days 1")
	x.announces("POST /v1/rules", "operators may delete", "user rules --permanent-delete operators")
}

// reducePendingBackups gives up backups that wait because of a pause.
func (x trials) reducePendingBackups() {
	x.announces("POST /v1/resync", "so are all backups", "resync pause")

	vm := x.newDisk("mail", mib, mib)
	vm.Close()
	x.Run("snapshot create mail --name first")

	x.announces("POST /v1/schedules/{name}/run", "displace", "schedule run nightly")
	x.announces("POST /v1/volumes/{name}/snapshots/{snapshot}/restore", "were cancelled",
		"snapshot rollback mail first --discard-current --yes")

	made, err := x.Client().RunSchedule(x.Ctx, "nightly")
	x.Must(err)
	pending := made[0]
	x.announces("DELETE /v1/volumes/{name}/snapshots/{snapshot}", "were cancelled",
		"snapshot delete "+pending.Volume+" "+pending.Name)

	x.Run("schedule run nightly")
	jobs := x.awaitWithLeader("a job", func(st api.Status) bool { return len(st.Backups.Jobs) > 0 }).Backups.Jobs
	x.announces("DELETE /v1/backup-jobs/{id}", "were cancelled", "backup cancel "+jobs[len(jobs)-1].ID)

	x.Run("resync resume")
	x.idle()
}

func (x trials) reduceBackups() {
	x.Run("backup create mail --to nas --name by-hand")
	x.Run("backup create mail --to nas")
	x.announces("DELETE /v1/backups/{volume}/{backup}", "delete 1 backup",
		"backup delete mail by-hand --from nas --yes")

	x.announces("POST /v1/volumes/{name}/settings", "no more backups of mail", "volume set mail --label backup=none")
	x.Run("volume set mail --no-labels")
	x.labelsAnnounce()

	x.Insist("volume delete mail --unexport --purge --yes")
	x.idle()
	x.announces("POST /v1/repositories/{name}/delete-gone", "for good", "backup delete-gone mail --from nas --yes")
	x.announces("POST /v1/repositories/{name}", "lock days from 30 to 1", "repository set offsite --lock-days 1")

	web := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The copies are not needed.
	}))
	x.T.Cleanup(web.Close)

	ca := x.file(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})))
	copyTo := "catalog copies set --ca " + ca + " --url " + web.URL
	x.Run(copyTo + "/first/")
	x.announces("POST /v1/catalog/copies", "former place", copyTo+"/second/")
	x.announces("DELETE /v1/catalog/copies", "former place", "catalog copies disable")
}

// labelsAnnounce tries the call for labels, which only programs make.
func (x trials) labelsAnnounce() {
	before := len(x.reductions())
	x.Succeeds(x.Client().SetLabels(x.Ctx, "mail", api.SetLabels{Labels: map[string]string{"backup": "none"}}))
	x.tried["POST /v1/volumes/{name}/labels"] = true

	if got := x.reductions()[before:]; len(got) != 1 {
		x.T.Errorf("expected one announcement of the label, got %q", got)
	}
}
