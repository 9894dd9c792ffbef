package task

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Key returns the id that a source gives a task. The first part chooses the Outcome, and the others tell it what the
// task was to achieve.
func Key(first string, parts ...any) string {
	for _, part := range parts {
		first += "." + fmt.Sprint(part)
	}

	return first
}

// These first parts of keys are no kinds. The second part is a volume.
const (
	Rebuild   = "rebuild"   // the volume gets all its replicas, in sync
	ClassMove = "class"     // all its replicas move to pools of its class
	PoolMove  = "pool-move" // see OfPoolMove
)

// Ref names a task whose outcome is wanted.
type Ref struct {
	Key   string
	Began time.Time // since when the task is known; zero if it has no record
}

// First returns the first part of the key.
func (r Ref) First() string { return r.Part(-1) }

// Part returns a further part of the key, counted from 0, or "".
func (r Ref) Part(i int) string {
	if parts := strings.Split(r.Key, "."); i+1 < len(parts) {
		return parts[i+1]
	}

	return ""
}

// ID returns a Part as an id. It is zero if the part is no id.
func (r Ref) ID(i int) ids.ID {
	id, _ := ids.Parse(r.Part(i))

	return id
}

// Outcome tells how a task has ended that its source does not list. It says Succeeded only if it finds that the goal is
// reached. It returns Continues if the task has not ended, and the zero Task if it knows nothing of it. Like a Source,
// it waits for nothing.
type Outcome func(st *catalog.State, t Ref) Task

// Succeeded is the outcome of a task that is done. The note may be empty.
func Succeeded(note string) Task { return Task{Ended: true, State: api.TaskDone, Why: note} }

// Fails is the outcome of a task that has failed for good.
func Fails(why string) Task { return Task{Ended: true, State: Failed, Why: why} }

// Cancels is the outcome of a task that somebody has stopped, or whose subject is gone.
func Cancels(why string) Task { return Task{Ended: true, State: api.TaskCancelled, Why: why} }

// Continues is the outcome of a task that has not ended.
func Continues() Task { return Task{State: Running} }

// Of returns the outcome of a task that can only be done, under way, or cancelled.
func Of(isDone, isWanted bool) Task {
	switch {
	case isDone:
		return Succeeded("")
	case isWanted:
		return Continues()
	}

	return Cancels("")
}

// EndsOnlyDone is the Outcome of work whose record in the catalog only its last step removes.
func EndsOnlyDone(*catalog.State, Ref) Task { return Succeeded("") }

// OfNodeCopy returns the key of the resync or the move that fills a volume's replica on a node.
func OfNodeCopy(v ids.Volume, to ids.Node) string { return Key(api.TaskResync, v, to) }

// OfPoolMove returns the key of the move of a replica to another pool of its node, which is given by its name.
func OfPoolMove(v ids.Volume, node string, to ids.Pool) string { return Key(PoolMove, v, node, to) }

// OfScrub returns the key of a scrub.
func OfScrub(v ids.Volume, began time.Time) string { return Key(api.TaskScrub, v, began.UnixNano()) }

// ParseScrub is the reverse of OfScrub.
func ParseScrub(key string) (v ids.Volume, began time.Time, isScrub bool) {
	r := Ref{Key: key}
	nanoseconds, err := strconv.ParseInt(r.Part(1), 10, 64)

	return ids.Volume(r.ID(0)), time.Unix(0, nanoseconds).UTC(), err == nil && r.First() == api.TaskScrub
}

// NoteClassMove is for a call that has set the class of a volume. If replicas have to move, that is the call's task.
func NoteClassMove(ctx context.Context, st *catalog.State, v ids.Volume) {
	if len(st.ReplicasOutsideClass(st.Volumes[v])) > 0 {
		api.NoteTask(ctx, Key(ClassMove, v))
	}
}
