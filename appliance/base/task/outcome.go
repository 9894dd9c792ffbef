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

// The keys of OfRebuild, OfClassMove and OfPoolMove begin with these words. Most others begin with their kind.
const (
	Rebuild   = "rebuild"
	ClassMove = "class"
	PoolMove  = "pool-move"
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

// OfNodeCopy returns the key of the resync or the move that fills a volume's replica on a node.
func OfNodeCopy(v catalog.Volume, to ids.Node) string {
	for _, l := range v.Leaving {
		if l.For == to {
			return OfNodeMove(v.ID, to, l.Node)
		}
	}

	return Key(api.TaskResync, v.ID, to)
}

// OfNodeMove returns the key of the move of a replica to another node.
func OfNodeMove(v ids.Volume, to, from ids.Node) string { return Key(api.TaskResync, v, to, from) }

// OfRebuild returns the key of the task that gives a volume as many replicas as it is now to have.
func OfRebuild(v catalog.Volume) string { return Key(Rebuild, v.ID, v.Wanted) }

// OfClassMove returns the key of the task that moves a volume to pools of its present class.
func OfClassMove(v catalog.Volume) string { return Key(ClassMove, v.ID, v.Class) }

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
		api.NoteTask(ctx, OfClassMove(st.Volumes[v]))
	}
}
