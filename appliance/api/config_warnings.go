package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
)

// ConfigWarning says that a setting was accepted, but cannot work as it is.
type ConfigWarning struct {
	Kind string `json:"kind"`
	// Name is the name of the share, token, schedule, host, volume or address group that the warning is about.
	Name string `json:"name"`
	Text string `json:"text"` // says why, and what to do
}

// These are the kinds of configuration warnings.
const (
	UnwritableShare        = "unwritable-share"
	QuotaBelowUse          = "quota-below-use"
	ScheduleWithoutVolumes = "schedule-without-volumes"
	UnreachableAddress     = "unreachable-address"
	EmptyGroup             = "empty-group"
	SquashToRoot           = "squash-to-root"
	LongCHAPSecret         = "long-chap-secret"
	LargeBlocks            = "large-blocks"
)

// maxConfigWarnings is the maximum number of configuration warnings in one response.
const maxConfigWarnings = 16

// extraKeys describes the extra keys that the response to any modifying call may contain.
type extraKeys struct {
	Doubts []ConfigWarning `json:"doubts,omitempty"`
	// Task is the id of the task that the call has begun, for GET /v1/tasks/ID.
	Task  string   `json:"task,omitempty"`
	Tasks []string `json:"tasks,omitempty"` // takes the place of Task if the call has begun several
}

// addingConfigWarnings wraps the handler of a call, so that the response includes the configuration warnings that the
// call has caused. Warnings caused by a concurrent change may be among them. A caller with the role plugin gets no
// warnings, because they can be about objects outside its scope.
func (s *Server) addingConfigWarnings(c call) handler {
	if c.method() == http.MethodGet || c.may < operator {
		return c.do
	}
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		if CallerOf(ctx).IsPlugin() {
			return c.do(ctx, r, request, body)
		}
		before := map[ConfigWarning]bool{}
		for _, d := range s.node.Doubts() {
			before[d] = true
		}
		answer, err := c.do(ctx, r, request, body)
		if err != nil {
			return nil, err
		}
		seesTokens := CallerOf(ctx).tableRole() == admin
		return addConfigWarnings(answer, slices.DeleteFunc(s.node.Doubts(), func(d ConfigWarning) bool {
			return before[d] || d.Kind == QuotaBelowUse && !seesTokens
		})), nil
	}
}

// addConfigWarnings adds the key "doubts" to an answer that is a JSON object. It leaves out configuration warnings that
// the answer already has under "warnings", so that none is shown twice.
func addConfigWarnings(answer any, warnings []ConfigWarning) any {
	if len(warnings) == 0 {
		return answer
	}
	keys := membersOf(answer)
	if keys == nil {
		return answer
	}
	var report []string
	_ = json.Unmarshal(keys["warnings"], &report) // Most answers lack this key.
	warnings = slices.DeleteFunc(warnings, func(d ConfigWarning) bool { return slices.Contains(report, d.Text) })
	if len(warnings) == 0 {
		return answer
	}
	slices.SortFunc(warnings, func(a, b ConfigWarning) int { return cmp.Compare(a.Text, b.Text) })
	warnings = slices.Compact(warnings)
	keys["doubts"], _ = json.Marshal(warnings[:min(len(warnings), maxConfigWarnings)]) // Texts can always be encoded.
	return keys
}

// OnDoubt sets a function that is called with each configuration warning that a change by this client causes. A warning
// does not prevent the change. OnDoubt must be called before the client is used.
func (c *Client) OnDoubt(f func(ConfigWarning)) { c.onConfigWarning = f }

// membersOf returns the members of an answer, or nil if it is no JSON object.
func membersOf(answer any) (keys map[string]json.RawMessage) {
	if b, err := json.Marshal(answer); err == nil {
		_ = json.Unmarshal(b, &keys)
	}

	return keys
}

// reportExtraKeys passes the configuration warnings and the tasks in a response to the functions that OnDoubt and
// OnTask have set.
func (c *Client) reportExtraKeys(method string, answer []byte) {
	var extra extraKeys
	if method == http.MethodGet || json.Unmarshal(answer, &extra) != nil { // A list has no extra keys.
		return
	}

	for _, one := range extra.Doubts {
		if c.onConfigWarning != nil {
			c.onConfigWarning(one)
		}
	}

	for _, id := range append(extra.Tasks, extra.Task) {
		if c.onTask != nil && id != "" {
			c.onTask(id)
		}
	}
}
