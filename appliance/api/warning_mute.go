package api

import (
	"context"
	"time"
)

// Mute is the body of POST /v1/warnings/{kind}/mute.
type Mute struct {
	// Name and Node are those of the alert's subject. They are needed only if there are several alerts of the kind.
	Name string `json:"name,omitempty" empty:"refused"`
	Node string `json:"node,omitempty" empty:"refused"`
	// Seconds is how long the mute lasts, at most 30 days. It is needed unless End is set.
	Seconds int64 `json:"seconds,omitempty"`
	End     bool  `json:"end,omitempty"` // ends the mute
}

// Muted is the answer to POST /v1/warnings/{kind}/mute.
type Muted struct {
	Subject Subject   `json:"subject"`
	Until   time.Time `json:"until,omitzero"` // absent: the mute has ended
}

var MuteWarningEndpoint = postTo[Mute, Muted](row{
	pattern: "POST /v1/warnings/{kind}/mute", at: leader, may: admin, names: "-",
	does: "puts one warning about one thing aside, or ends that",
	audit: []string{".end=true: ended the mute of the warning {kind}", "muted the warning {kind} of {.name}",
		"muted the warning {kind}"},
	commands: []string{"warning mute"},
	ifNoBody: Errorf(ErrInvalid, "send seconds, or end", "the body is empty"),
})

// MuteWarning puts one warning about one thing aside, or ends that.
func (c *Client) MuteWarning(ctx context.Context, kind string, body Mute) (Muted, error) {
	return send(ctx, c, MuteWarningEndpoint, body, kind)
}
