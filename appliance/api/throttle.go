package api

import (
	"context"
	"net/http"
)

// Throttle says how much bandwidth the resyncs and scrubs of all volumes together may use. Rates are in bytes per
// second, latencies in seconds.
type Throttle struct {
	Paused bool  `json:"paused"`
	Limit  int64 `json:"limit"` // the bandwidth limit that an operator has set; 0: none
	// Floor is the bandwidth that resyncs and scrubs may always use, however slow hosts' I/O is. If the field Limit is
	// lower, that limit applies instead.
	Floor int64 `json:"floor"`
	// Rate is the bandwidth that resyncs and scrubs may use at present, given the latency of hosts' I/O; 0: unlimited.
	Rate int64 `json:"rate"`
	// GuestP99 is the p99 latency of hosts' I/O in the last half second while data was copied. It is 0 if hosts did
	// hardly any I/O, or if nothing is copied.
	GuestP99 float64 `json:"guest_p99"`
	MostP99  float64 `json:"most_p99"` // the p99 latency above which resyncs and scrubs are slowed down
}

// SetThrottle is the body of POST /v1/resync. Omitted fields are not changed.
type SetThrottle struct {
	Paused *bool  `json:"paused,omitempty"`
	Limit  *int64 `json:"limit,omitempty"`
}

// Throttle returns how much bandwidth resyncs and scrubs may use.
func (c *Client) Throttle(ctx context.Context) (out Throttle, err error) {
	err = c.call(ctx, http.MethodGet, "/v1/resync", nil, &out)
	return out, err
}

// SetThrottle pauses, resumes or limits resyncs and scrubs.
func (c *Client) SetThrottle(ctx context.Context, s SetThrottle) (out Throttle, err error) {
	err = c.call(ctx, http.MethodPost, "/v1/resync", s, &out)
	return out, err
}

var GetThrottleEndpoint = get[Throttle](row{
	pattern: "GET /v1/resync", at: leader, may: reader, names: "-",
	does: "shows what resyncs and scrubs may take",
})

var SetThrottleEndpoint = post[SetThrottle, Throttle](row{
	pattern: "POST /v1/resync", at: leader, may: operator, names: "-",
	does: "pauses, resumes or limits resyncs and scrubs",
	audit: []string{
		".paused=true: paused resyncs and scrubs",
		".paused=false: resumed resyncs and scrubs",
		"changed the speed limit of resyncs",
	},

	mayBeRehearsed: always,
})
