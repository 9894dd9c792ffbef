package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// taskTrial says how a kind of task is begun and held up.
type taskTrial struct {
	kind    string
	prepare []string // commands
	begin   string   // a command that returns when the task has begun
	// hold puts an obstacle in the task's way, or removes it. It is nil if the task ends before one could act.
	hold    func(on bool)
	refusal string // why `task cancel` is refused; empty: it is not
	retry   string // a command that ends the pause before the task's next attempt
}

// untriedTasks has the kinds that this site cannot begin. Their results come by the same mechanism.
var untriedTasks = map[string]string{
	api.TaskSnapshotCopy:   "no call begins it",
	api.TaskBackupClean:    "no call begins it",
	api.TaskBackupLocks:    "no call begins it",
	api.TaskDiskEncryption: "it needs appliances that boot",
	api.TaskUpdate:         "it needs appliances that boot",
	api.TaskStandbyCopy:    "it needs two sites",
	api.TaskPromotion:      "it needs two sites",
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
		{kind: api.TaskBackupRestore, begin: "backup restore v first --as copy --no-wait"},
		{kind: api.TaskBackupDelete, begin: "backup delete v first"},
		{kind: api.TaskSiteRestore, prepare: []string{"volume delete v --purge"},
			begin: "backup restore --all --from nas --no-wait"},
		{kind: api.TaskMaintenance, begin: "node maintenance node3", hold: stayAway},
		{kind: api.TaskRekey, begin: "cluster rekey --no-wait"},
		{kind: api.TaskEncryption, begin: "encryption traffic off"},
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
		if untriedTasks[kind] == "" && !slices.ContainsFunc(trials, func(x taskTrial) bool { return x.kind == kind }) {
			t.Errorf("expected a trial for the kind %s", kind)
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
	other := s.At(testsite.OnHost((leader + 1) % len(s.Nodes)))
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
	output := s.Insist(x.begin + " --yes --json")

	var answer struct{ Task string }
	err := json.NewDecoder(strings.NewReader(output[max(strings.Index(output, "{"), 0):])).Decode(&answer)
	if err != nil || !strings.HasPrefix(answer.Task, x.kind+"-") {
		s.T.Fatalf("expected a task of the kind %s, got %v: %s", x.kind, err, output)
	}

	return answer.Task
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
