package api

import "context"

// Protection is the checklist of what protects the cluster's data. An open item does not raise a warning.
type Protection struct {
	Done  int              `json:"done"`
	Of    int              `json:"of"` // the number of items, without dismissed ("declined") ones
	Items []ProtectionItem `json:"items"`
	// Recommended lists further items, which the counts Done and Of do not include. They are kept apart from Items, so
	// that an upgrade does not change the result of scripts that compare the two counts, or look for open items.
	Recommended []ProtectionItem `json:"recommended,omitempty"`
}

// ProtectionItem is an item of the checklist of what protects the cluster's data (see Protection).
type ProtectionItem struct {
	// Name is "replicas", "third-node", "snapshots", "backups", "notifications", "weekly-report", "encryption",
	// "heartbeat", "standby" or "host-paths".
	Name  string `json:"name"`
	Title string `json:"title"`
	State string `json:"state"` // "done", "open" or "declined"
	// Text says what the item protects from, if the item is done. Otherwise it says what is missing.
	Text string `json:"text"`
	// Next names the next step, unless the item is done. Subject names the node, volume, schedule, repository or
	// receiver that this step applies to. The steps are "add-node", "add-witness", "add-disk", "add-replica",
	// "create-schedule", "change-schedule", "add-repository", "confirm-sheet", "schedule-backups", "run-schedule",
	// "mend-repository", "add-receiver", "test-receiver", "change-receiver", "encrypt-disks", "set-heartbeat",
	// "pair-standby" and "add-path".
	Next    string `json:"next,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Command is the CLI command that begins the step in Next. Words in capitals are placeholders.
	Command string `json:"command,omitempty"`
}

// The values of ProtectionItem.State.
const (
	ItemDone     = "done"
	ItemOpen     = "open"
	ItemDeclined = "declined"
)

// ProtectionBackend is a Backend that has the checklist for protection.
type ProtectionBackend interface {
	// DeclineProtection dismisses a checklist item, which excludes it from the totals. If declined is false, it undoes
	// the dismissal.
	DeclineProtection(ctx context.Context, request, item string, declined bool) error
}

var declineProtection = declining(row{"POST /v1/protection/{item}/declined", leader, admin, "-",
	"dismisses an item of the checklist for protection"}, true)
var wantProtection = declining(row{"DELETE /v1/protection/{item}/declined", leader, admin, "-",
	"lets a dismissed item of the checklist count again"}, false)

func declining(r row, declined bool) endpoint[none, none, done] {
	return act(r, func(b Backend, ctx context.Context, request, item string) error {
		p, ok := b.(ProtectionBackend)
		if !ok {
			return Errorf(ErrNotFound, "", "this server has no checklist")
		}
		return p.DeclineProtection(ctx, request, item, declined)
	})
}

// DeclineProtection dismisses an item of Status.Protection, which excludes it from the totals. If declined is false, it
// undoes the dismissal.
func (c *Client) DeclineProtection(ctx context.Context, item string, declined bool) error {
	if declined {
		return errorOf(declineProtection.ask(ctx, c, item))
	}
	return errorOf(wantProtection.ask(ctx, c, item))
}
