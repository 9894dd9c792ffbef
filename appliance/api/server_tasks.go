package api

import (
	"context"
	"encoding/json"
	"net/http"
)

// This file connects calls with the tasks that they begin or stop (docs/adr/one-list-of-tasks.md). All of it is
// internal to the daemon.

// TaskKeeper keeps the results of tasks.
type TaskKeeper interface {
	// Track makes sure that the results of a call's tasks will be stored.
	Track(ctx context.Context, call TaskCall) TrackedTasks
	// Settle stores the results of the tasks that have ended.
	Settle(ctx context.Context) error
	// NameOf returns the name of what has this id, or else the id.
	NameOf(id string) string
}

// TaskCall is a call that has begun tasks.
type TaskCall struct {
	Request string
	Keys    []string // as given to NoteTask
	Attempt Attempt  // what the audit log says of the call
	// Event is set if the call's own work is not finished. The event log gets it when the task is done.
	Event *AuditEntry
}

// TrackedTasks describes the tasks of a call.
type TrackedTasks struct {
	IDs    []string
	IsDone bool   // all of them are done already
	Title  string // set if the audit log will get the end of a task
}

// KeepTasks sets the TaskKeeper. It must be called before the server is used.
func (s *Server) KeepTasks(k TaskKeeper) { s.tasks = k }

// callTasks collects the tasks of one attempt of a call.
type callTasks struct {
	server    *Server
	keys, ids []string
}

type (
	callTasksKey struct{}
	relayedKey   struct{}
)

// NoteTask says that the call of ctx has begun the task with this key, so that it answers with the task. It does
// nothing outside of a call. Only the goroutine of the call's handler may use it.
func NoteTask(ctx context.Context, key string) {
	if noted, isCall := ctx.Value(callTasksKey{}).(*callTasks); isCall {
		noted.keys = append(noted.keys, key)
	}
}

// addingTasks wraps the handler of a call, so that the answer has the ids of the call's tasks.
func (s *Server) addingTasks(c call) handler {
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		noted := &callTasks{server: s}
		answer, err := c.do(context.WithValue(ctx, callTasksKey{}, noted), r, request, body)

		return WithTasks(answer, noted.ids), err
	}
}

// WithTasks adds the key "task" or "tasks" to an answer that is a JSON object.
func WithTasks(answer any, ids []string) any {
	if len(ids) == 0 {
		return answer
	}

	keys := membersOf(answer)
	switch {
	case keys == nil:
		return answer
	case len(ids) == 1:
		keys["task"], _ = json.Marshal(ids[0]) // Texts can always be encoded.
	default:
		keys["tasks"], _ = json.Marshal(ids)
	}

	return keys
}

// trackTasks follows each change that has succeeded. The change may have ended other tasks, and their results must be
// stored before the same work can begin again.
func (s *Server) trackTasks(ctx context.Context, call TaskCall) (tracked TrackedTasks) {
	noted, isCall := ctx.Value(callTasksKey{}).(*callTasks)
	if s.tasks == nil || !isCall || ctx.Value(relayedKey{}) != nil {
		return tracked
	}

	_ = s.tasks.Settle(ctx) // The leader's loop tries it again.
	if len(noted.keys) > 0 {
		call.Keys = noted.keys
		tracked = s.tasks.Track(ctx, call)
		noted.ids = tracked.IDs
	}

	return tracked
}

// auditNames returns a function that translates any id into a name.
func (s *Server) auditNames(ctx context.Context) func(id string) string {
	volumeName := s.volumeNames(ctx)
	if s.tasks == nil {
		return volumeName
	}

	return func(id string) string { return s.tasks.NameOf(volumeName(id)) }
}

// CallOf returns the call of an endpoint, with a body or nil, and with the values of its path.
func CallOf[H, Q, B, A any](e endpoint[H, Q, B, A], body any, path ...string) *Call {
	call := &Call{Method: row(e).method(), Path: row(e).url(path...)}
	if body != nil {
		call.Body, _ = json.Marshal(body) // The bodies of calls can always be encoded.
	}

	return call
}

// Relay makes a call on this node for the caller of ctx. So that call's role, rules, harms and audit entry apply.
func Relay(ctx context.Context, call Call) error {
	by := CallerOf(ctx)
	call.By, call.Accept = &by, joinKinds(acceptedKinds(ctx))

	// The other values of ctx belong to the outer call.
	reply := ctx.Value(callTasksKey{}).(*callTasks).server.Do(
		context.WithValue(context.Background(), relayedKey{}, true), call)
	if reply.Status != http.StatusOK {
		return decodeError(reply.Status, reply.Body)
	}

	return nil
}
