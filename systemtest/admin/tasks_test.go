package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// taskTrial says how a kind of task is begun and held up.
type taskTrial struct {
	kind    string
	prepare []string // commands
	begin   string   // a command that returns when the task has begun
	// start begins the task in place of a command. Its id is then taken from the list.
	start func()
	// hold puts an obstacle in the task's way, or removes it. It is nil for the kinds in unheldTasks.
	hold    func(on bool)
	refusal string // why `task cancel` is refused; empty: it is not
	retry   string // a command that ends the pause before the task's next attempt
}

// unheldTasks has the kinds that have no obstacle at this site, and so are not cancelled either.
var unheldTasks = map[string]string{
	api.TaskRestore:    "only a full pool holds a rollback up, which systemtest/fullpool does",
	api.TaskEncryption: "the nodes connect again as soon as they have the setting",
}

// trialsElsewhere names the package and the test for each kind that this site cannot begin.
var trialsElsewhere = map[string]string{
	api.TaskSnapshotCopy:   "appliance/monitor TestSnapshotCopyIsAwaitedUnderTheNextLeader",
	api.TaskBackupClean:    "appliance/backup TestUpkeepIsDoneOnlyAfterALaterSuccess",
	api.TaskBackupLocks:    "appliance/backup TestUpkeepIsDoneOnlyAfterALaterSuccess",
	api.TaskDiskEncryption: "appliance/storage/diskencryption TestTaskWaitsForAnAbsentNodeUnderEachLeader",
	api.TaskUpdate:         "appliance/nodes/updates TestTaskOfAnUpdateHasItsResultUnderTheNextLeader",
	api.TaskStandbyCopy:    "systemtest/standby TestCopyAndPromotionAreAwaitedAfterTheLeadersDeath",
	api.TaskPromotion:      "systemtest/standby TestCopyAndPromotionAreAwaitedAfterTheLeadersDeath",
}

// hasTest reports whether an entry of trialsElsewhere exists.
func hasTest(entry string) bool {
	dir, name, _ := strings.Cut(entry, " ")
	files, _ := filepath.Glob("../../" + dir + "/*_test.go") // The pattern is valid.

	return slices.ContainsFunc(files, func(file string) bool {
		text, _ := os.ReadFile(file)
		return strings.Contains(string(text), "\nfunc "+name+"(t *testing.T) {")
	})
}

func taskTrials(t *testing.T, s *testsite.Site) []taskTrial {
	repository, second, third := filepath.Join(t.TempDir(), "nas"), t.TempDir(), t.TempDir()
	added, err := s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "nas", Address: repository, Node: "node1"})
	s.Must(err)
	s.Succeeds(s.Client().ConfirmSheet(s.Ctx, "nas", added.Sheet.Passphrase))

	const backUp = "backup create v --no-wait"
	pause := func(on bool) { s.Insist(map[bool]string{true: "resync pause", false: "resync resume"}[on]) }
	unplug := func(on bool) {
		if on {
			s.Must(os.Rename(repository, repository+".away"))
			return
		}

		s.Must(os.Rename(repository+".away", repository))
	}
	stayAway := func(on bool) {
		if !on {
			s.Insist("node maintenance node3 --cancel")
		}
	}

	behindBackup := func(on bool) {
		pause(on)
		if on {
			s.Insist(backUp)
		}
	}

	var joined int // the machine that has joined last
	join := func() {
		var err error
		joined, err = s.Add()
		s.Must(err)

		token, err := s.Client().NewToken(s.Ctx, false)
		s.Must(err)
		s.Must(exec.CommandContext(s.Ctx, s.Binary, "join", token.Token, "--config", s.Nodes[joined].File).Run())
	}
	startJoined := func(on bool) {
		if !on {
			s.Must(s.Start(joined))
		}
	}
	behindJoin := func(on bool) {
		if on {
			join()
		}
		startJoined(on)
	}

	return []taskTrial{
		{kind: api.TaskScrub, begin: "volume scrub v", hold: pause},
		{kind: api.TaskRestore, prepare: []string{"snapshot create v --name monday"},
			begin: "snapshot rollback v monday"},
		{kind: api.TaskFlatten, prepare: []string{"clone create v monday c"}, begin: "clone flatten c", hold: pause},
		{kind: api.TaskResync, begin: "volume replica add c --node node3", hold: pause, refusal: "needs this copy"},
		{kind: api.TaskMove, begin: "volume replica move v --from node2 --to node3", hold: pause},
		{kind: api.TaskMove, prepare: []string{"pool add " + second + " --node node3"},
			begin: "volume replica move v --from node3 --pool " + second, hold: pause},
		{kind: api.TaskReplace, begin: "pool replace node3 " + second + " " + third + " --detach", hold: pause},
		{kind: api.TaskDrain, prepare: []string{"volume delete c --purge"}, begin: "node drain node1", hold: pause},
		{kind: api.TaskBackup, prepare: []string{"node drain node1 --cancel", "backup create v --name first"},
			begin: backUp, hold: unplug, retry: backUp},
		{kind: api.TaskBackupCheck, begin: "backup verify --no-wait", hold: unplug, retry: backUp},
		{kind: api.TaskBackupRestore, begin: "backup restore v first --as copy --no-wait", hold: pause},
		{kind: api.TaskBackupDelete, begin: "backup delete v first", hold: behindBackup, refusal: "may be gone"},
		{kind: api.TaskSiteRestore, prepare: []string{"backup create v --name last", "volume delete v --purge"},
			begin: "backup restore --all --from nas --no-wait", hold: pause, refusal: "one by one"},
		{kind: api.TaskMaintenance, begin: "node maintenance node3", hold: stayAway},
		{kind: api.TaskEncryption, begin: "encryption traffic off"},
		{kind: api.TaskRekey, begin: "cluster rekey --no-wait", hold: behindJoin, refusal: "some nodes"},
		{kind: api.TaskJoin, start: join, hold: startJoined},
	}
}

// TestEachKindOfTask begins each kind with a client that ends, holds it up, tries to cancel it, kills the leader, and
// awaits the result at another node.
func TestEachKindOfTask(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	s := testsite.New(t, testsite.Options{Nodes: 3, Admin: testsite.OnHost()})
	create(s, "v", "--size", "8M", "--nodes", "node1,node2")
	s.Run("lun export v --everybody --yes")
	disk := login(s, "v")
	s.Must(disk.WriteAt(s.Ctx, content(1<<20), 0))
	disk.Close()
	s.Run("lun unexport v --yes")

	trials := taskTrials(t, s)
	for _, kind := range api.TaskKinds() {
		i := slices.IndexFunc(trials, func(x taskTrial) bool { return x.kind == kind })
		if i < 0 && !hasTest(trialsElsewhere[kind]) {
			t.Errorf("expected a trial for the kind %s, here or in trialsElsewhere", kind)
		}
		if i >= 0 && (trials[i].hold == nil) != (unheldTasks[kind] != "") {
			t.Errorf("expected either an obstacle for the kind %s, or a reason in unheldTasks", kind)
		}
	}

	for _, trial := range trials {
		if !t.Run(trial.kind, func(t *testing.T) { trial.run(s.For(t)) }) {
			return
		}
	}

	s.Refuses("there is no task", "task wait scrub-999")
	expectRollbackInLogs(s)
}

func (x taskTrial) run(s *testsite.Site) {
	for _, line := range x.prepare {
		s.Insist(line + " --yes")
	}
	if x.hold != nil {
		x.hold(true)
	}

	id, cancelled := x.beginTask(s), ""
	if x.hold != nil {
		s.Refuses(" goes on", "task wait --for 300ms", id)

		if x.refusal != "" {
			s.Refuses(x.refusal, "task cancel", id)
		} else {
			s.Run("task cancel --yes", id)
			s.Refuses("cancelled", "task wait", id)
			cancelled, id = id, x.beginTask(s)
		}
	}

	leader := s.Index(s.AwaitStatus("a leader", testsite.AllVote).Leader)
	s.Must(s.Kill(leader))
	other := s.At(testsite.OnHost((leader + 1) % 3))
	other.Insist("task show", id)
	s.Must(s.Start(leader))

	if x.hold != nil {
		x.hold(false)
	}
	if x.retry != "" {
		// An attempt that has met the dead node may be recorded after the command, and begin another pause.
		s.Retry("the end of the task", func(context.Context) error {
			s.Insist(x.retry)
			_, err := other.Try("task wait --for 10s", id)

			return err
		})
	}
	other.Run("task wait", id)
	other.Refuses("has ended already", "task cancel", id)
	if cancelled != "" {
		other.Refuses("cancelled", "task wait", cancelled)
	}

	s.Run("cluster wait")
}

// beginTask returns the id that the command prints.
func (x taskTrial) beginTask(s *testsite.Site) string {
	s.T.Helper()
	if x.start != nil {
		x.start()
		return listedTask(s, func(t api.Task) bool { return t.Kind == x.kind })
	}

	output := s.Insist(x.begin + " --yes --json")

	var answer struct{ Task string }
	err := json.NewDecoder(strings.NewReader(output[max(strings.Index(output, "{"), 0):])).Decode(&answer)
	if err != nil || !strings.HasPrefix(answer.Task, x.kind+"-") {
		s.T.Fatalf("expected a task of the kind %s, got %v: %s", x.kind, err, output)
	}

	return answer.Task
}

// listedTask waits until the leader lists a task that fits, and returns its id.
func listedTask(s *testsite.Site, fits func(api.Task) bool) (id string) {
	s.T.Helper()
	s.Await("the task to be listed", func(ctx context.Context) (bool, error) {
		all, err := s.Client().AllTasks(ctx)
		if i := slices.IndexFunc(all, fits); i >= 0 {
			id = all[i].ID
		}

		return id != "", err
	})

	return id
}

func expectRollbackInLogs(s *testsite.Site) {
	s.Retry("the end of the rollback in the audit log", func(ctx context.Context) error {
		log, err := s.Client().AuditLog(ctx, api.AuditQuery{AuditFilter: api.AuditFilter{Search: "roll monday"}})
		isOpen := func(r api.AuditRecord) bool {
			isLateCancel := strings.HasPrefix(r.Call, "DELETE /v1/tasks/") // The trial has seen it refused.
			return r.Result != api.AuditOK && !isLateCancel
		}
		isEnd := func(r api.AuditRecord) bool { return r.Action == "rolled back v to snapshot monday" }
		if slices.ContainsFunc(log.Entries, isOpen) || !slices.ContainsFunc(log.Entries, isEnd) {
			return errors.Join(err, fmt.Errorf("%+v", log.Entries))
		}

		return nil
	})

	if events := s.Run("event list --all --limit 1000 --json"); !strings.Contains(events, "token rolled back v to") {
		s.T.Errorf("expected an event that says who has rolled v back, got %s", events)
	}
}

// TestIntendedWorkIsListed: the leader lists a rebuild before it begins, and says whether it has a place.
func TestIntendedWorkIsListed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	s := testsite.New(t, testsite.Options{Nodes: 2})
	create(s, "v", "--size", "8M", "--nodes", "node1,node2")
	pool := s.Nodes[1].Config.Pools[0]

	removal := taskTrial{kind: api.TaskReplace, begin: "pool remove node2 " + pool + " --detach"}.beginTask(s)
	s.Run("task wait", removal)
	if out := s.Run("cluster wait"); !strings.Contains(out, "the rebuild of a replica of v is held up: there is no") {
		t.Errorf("expected a note about the rebuild, got %s", out)
	}

	all, err := s.Client().AllTasks(s.Ctx)
	s.Must(err)
	short, err := s.Client().Tasks(s.Ctx)
	s.Must(err)
	if len(short) > 0 || len(all) != 1 || !all[0].Blocked {
		t.Fatalf("expected a blocked task only in the full list, got %+v and %+v", all, short)
	}
	s.Refuses("is not finished", "task wait", all[0].ID)

	s.Run("pool add --node node2", t.TempDir())
	s.Refuses("rebuild of a replica of v has not ended", "cluster wait --for 2s")
	s.Run("volume replica add v --node node2")
	s.Run("task wait", all[0].ID)
}

func TestRestoreOfFilesOutlastsItsLeaderAndKeepsNewerFiles(t *testing.T) {
	s := newOfficeSite(t, 3, "node1,node2")
	added, err := s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "nas", Address: t.TempDir(), Node: "node3"})
	s.Must(err)
	s.Succeeds(s.Client().ConfirmSheet(s.Ctx, "nas", added.Sheet.Passphrase))
	s.writePage("letter", 0, "old letter")
	s.writePage("plan", 0, "old plan")
	s.Insist("backup create office --name first")

	for _, plan := range []string{"old plan", "newest plan"} {
		s.writePage("letter", 0, "ruined")
		s.writePage("plan", 0, "ruined")
		s.Insist("resync pause")

		client := child.Start(t, s.Command(s.Ctx, "backup restore office first --into office --yes"))
		id := listedTask(s.Site, func(t api.Task) bool { return t.Kind == api.TaskRestore && t.Total > 0 })
		client.Kill()

		if plan != "old plan" {
			s.writePage("plan", 0, plan)
		}
		s.Refuses("cannot be cancelled", "task cancel", id)

		leader := s.Index(s.leader())
		s.Must(s.Kill(leader))
		other := s.At(testsite.OnHost((leader + 1) % 3))
		other.Insist("resync resume")
		s.Must(s.Start(leader))

		if plan == "old plan" {
			other.Run("task wait", id)
		} else {
			other.Refuses("clients were using 1 file", "task wait", id)
		}
		s.AwaitHealthy()
		s.expectFile("letter", imagePage("old letter"))
		s.expectFile("plan", imagePage(plan))
	}
}
