package api

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
)

// This file decides which calls the catalog remembers for a day, and answers their repetitions. The argument is in
// appliance/change/requests/DESIGN.md.

// CallRecords keeps the records of calls that destroy something. Its methods take the call from the context.
type CallRecords interface {
	// IsDone reports whether an earlier attempt has finished the call. It returns an error if another call has used the
	// key.
	IsDone(ctx context.Context, key string) (bool, error)
	// MayRecord returns an error if the call would need a new record, and its caller has reached the limit.
	MayRecord(ctx context.Context, key string) error
	// Applied reports whether the command with this request id has taken effect.
	Applied(ctx context.Context, request string) (bool, error)
	// RecordDone records that the call is finished. If that fails, the steps of the call are still known.
	RecordDone(ctx context.Context, key string)
}

// RecordCalls sets the keeper of the records. It must be called before the server is used.
func (s *Server) RecordCalls(records CallRecords) { s.records = records }

// destroys tells whether a call destroys anything. Any DELETE of an operator or an admin does.
func (c call) destroys(body []byte) bool {
	return c.destroysData.holds(body) || c.destroysSetup || (c.method() == http.MethodDelete && c.may >= operator)
}

// RecordedKey returns the Idempotency-Key of the call that ctx belongs to, if the call has to be recorded.
func RecordedKey(ctx context.Context) string { return ServerCallOf(ctx).recordedKey }

// withCallRecord wraps the handler of a call, so that it does not run again once a call that destroys something is
// done. It also notes the canonical form of each call, by which a repetition is known (Asked).
func (s *Server) withCallRecord(c call) handler {
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		ctx = AmendCall(ctx, func(call *ServerCall) { call.asked = c.requestDigest(r, body) })
		if s.records == nil || !c.destroys(body) {
			return c.do(ctx, r, request, body)
		}

		isDone, err := s.records.IsDone(ctx, request)
		if isDone {
			return c.doneAnswer(), nil
		}

		if limit := s.records.MayRecord(ctx, request); limit == nil {
			ctx = AmendCall(ctx, func(call *ServerCall) { call.recordedKey = request })
		} else if c.destroysData.holds(body) { // It must always be possible to lock a host out.
			err = cmp.Or(err, limit)
		}

		if err != nil {
			s.auditFailure(ctx, c, body, c.auditEntry(r, body, s.auditNames(ctx)), err)
			return nil, err
		}

		answer, err := c.do(ctx, r, request, body)
		if err == nil && c.doneAnswer() != nil && finished(answer) && !s.handlerRepeatsAnswer(ctx, c, request) {
			s.records.RecordDone(ctx, request)
		}

		return answer, err
	}
}

// handlerRepeatsAnswer reports whether the answer of a call has details, which its handler can give again because it
// finds its own command among the steps of the record.
func (s *Server) handlerRepeatsAnswer(ctx context.Context, c call, request string) bool {
	isApplied, _ := s.records.Applied(ctx, request)
	return isApplied && c.method() != http.MethodDelete
}

// doneAnswer returns an answer of the call that says only that it is done. It is nil if the answer cannot say that.
func (c call) doneAnswer() any {
	for f := range fieldsOf(c.answer) {
		if f.Name == "Done" && f.Type.Kind() == reflect.Bool {
			answer := reflect.New(c.answer).Elem()
			answer.FieldByIndex(f.Index).SetBool(true)

			return answer.Interface()
		}
	}

	return nil
}
