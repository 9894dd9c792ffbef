package api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// RehearsedCall is the body of POST /v1/rehearsal: another call, as it would be sent.
type RehearsedCall struct {
	Method string          `json:"method"`
	Path   string          `json:"path"` // with the query
	Body   json.RawMessage `json:"body,omitempty"`
}

// Verdict says how the leader would answer a call now.
type Verdict struct {
	// Judged is false if the call may also be refused for a reason that only carrying it out would show, such as the
	// answer of an outside server.
	Judged bool `json:"judged"`
	// Harms has the harms of the call, also those that are accepted.
	Harms []Harm `json:"harms,omitempty"`
	// Refusal is the error that the call would get, with the role and the acceptance of the rehearsal.
	Refusal *Error `json:"refusal,omitempty"`
}

// postRehearsal is answered by the server itself.
var postRehearsal = post[RehearsedCall, Verdict](row{
	pattern: "POST /v1/rehearsal", at: leader, may: reader, names: "-",
	does: "shows the harms and the refusal that another call would meet, and changes nothing",

	isUnlogged: true,
})

// RehearseCall has the leader judge another call. It changes nothing.
func (c *Client) RehearseCall(ctx context.Context, call RehearsedCall) (Verdict, error) {
	return send(ctx, c, postRehearsal, call)
}

// RehearseCalls has the leader judge the calls that a function makes, each against the present state. The function gets
// a client that has no connection, and answers each call with an empty success. So it cannot change anything, whatever
// release the leader has.
func RehearseCalls(ctx context.Context, c *Client, calls func(*Client) error) (Verdict, error) {
	var recorded callRecorder

	offline := &Client{bases: c.bases, watchdog: c.watchdog, http: &http.Client{Transport: &recorded}}
	if err := calls(offline); err != nil {
		return Verdict{}, err
	}

	all := Verdict{Judged: true}
	for _, call := range recorded {
		one, err := c.RehearseCall(ctx, call)
		if err != nil {
			return Verdict{}, err
		}

		all = Verdict{Judged: all.Judged && one.Judged, Harms: append(all.Harms, one.Harms...), Refusal: one.Refusal}
		if all.Refusal != nil {
			break
		}
	}

	return all, nil
}

// callRecorder is a transport that keeps the requests, and sends none.
type callRecorder []RehearsedCall

// RoundTrip implements http.RoundTripper.
func (all *callRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()

	var body bytes.Buffer
	if _, err := body.ReadFrom(r.Body); err != nil {
		return nil, err
	}

	*all = append(*all, RehearsedCall{Method: r.Method, Path: r.URL.RequestURI(), Body: body.Bytes()})

	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("null"))}, nil
}
