package api

import (
	"context"
	"net/http"
	"reflect"
	"strings"
)

// endpoint is the only declaration of a REST call. Client sends the call by it, and a subject binds a handler to it.
// H is the type of that handler. Q, B and A are the types of the call's query, its body and its answer. For a call
// without a query or a body, Q or B is the type None.
//
// The functions in endpoint_kinds.go make endpoints. "Where a change goes" in appliance/admin/DESIGN.md has the steps
// for a new call.
//
// The compiler generates each method several times for every endpoint, whether it is used or not. To keep builds
// quick, the methods are few and short, row is not embedded, and what only some endpoints need is a function.
type endpoint[H, Q, B, A any] struct {
	row      *row
	actionOf func(*Server, H) action
	query    Q // the query parameters that Client sends
}

// Binding is an endpoint together with its handler. It is internal to the daemon.
type Binding struct {
	row      *row
	actionOf func(*Server) action
}

// call returns the entry of the binding in a server's table of calls.
func (b Binding) call(s *Server) call {
	return call{*b.row, b.actionOf(s)}
}

// Bind returns the Binding by which a Server passes the call to a handler. The server has authorized the caller before
// it calls the handler. An error without a kind (package fault) is reported to the caller as ErrInternal.
func (e endpoint[H, Q, B, A]) Bind(handler H) Binding {
	return Binding{e.row, func(s *Server) action { return e.actionOf(s, handler) }}
}

// None is the query type or body type of a call that has no query or no body. If a client sends a body anyway, it is
// ignored.
type None struct{}

// Input is what a client has sent with a call. Q is a struct for the query. Its fields are strings, bools, uint64s, or
// pointers to those, and have a tag `query:"name"`. B is the type of the body. Input is internal to the daemon.
type Input[Q, B any] struct {
	Request string                  // the request id; a repeated call has the same one
	Name    string                  // the value of the first wildcard in the path
	Path    func(key string) string // returns the value of any wildcard in the path
	Query   Q
	Body    B
}

// adapt declares a call whose answer is JSON. The function `invoke` calls the handler with the decoded request.
func adapt[H, Q, B, A any](r row, invoke func(context.Context, Input[Q, B], H) (A, error)) endpoint[H, Q, B, A] {
	actionOf := func(_ *Server, handler H) action {
		a := action{query: typeOf[Q](), body: typeOf[B](), answer: reflect.TypeFor[A]()}
		if a.body == reflect.TypeFor[RawBody]() {
			a.body = nil
			a.takesBytes = true
		}

		a.do = func(ctx context.Context, req *http.Request, request string, body []byte) (any, error) {
			in := Input[Q, B]{Request: request, Name: req.PathValue(r.wildcard(0)), Path: req.PathValue}
			if err := r.decodeInput(req, body, &in.Query, &in.Body); err != nil {
				return nil, err
			}

			answer, err := invoke(ctx, in, handler)
			return answer, ofRequest(err, a.query, a.body)
		}

		return a
	}

	return endpoint[H, Q, B, A]{row: &r, actionOf: actionOf}
}

// decodeInput reads a request into the variables to which toQuery and toBody point.
func (r row) decodeInput(req *http.Request, body []byte, toQuery, toBody any) error {
	if _, isNone := toQuery.(*None); !isNone {
		if err := readQuery(req, reflect.ValueOf(toQuery).Elem()); err != nil {
			return err
		}
	}

	switch to := toBody.(type) {
	case *None:
		return nil
	case *RawBody:
		*to = body
		return nil
	}

	if r.ifNoBody != nil && isMissing(body) {
		return r.ifNoBody
	}

	return decode(body, toBody)
}

// wildcard returns the key of a wildcard in the path, counted from 0. It is empty if the path has fewer wildcards.
func (r row) wildcard(index int) string {
	parts := strings.Split(r.pattern, "{")[1:]
	if index >= len(parts) {
		return ""
	}

	key, _, _ := strings.Cut(parts[index], "}")
	return key
}
