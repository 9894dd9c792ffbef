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

// destruction says what a call destroys.
type destruction int

const (
	destroysNothing destruction = iota
	// destroysSetup is for access and settings. At the limit of records such a call runs without one, because it must
	// always be possible to lock a host out.
	destroysSetup
	destroysData
)

// destroys classifies a call that the leader executes. Any DELETE of an operator or an admin destroys something.
func (c call) destroys(body []byte) destruction {
	switch c.pattern {
	case DeleteVolumeEndpoint.pattern, DeleteShareEndpoint.pattern, PurgeVolumeEndpoint.pattern,
		DeleteSnapshotEndpoint.pattern, DeleteFileEndpoint.pattern, RenameFileEndpoint.pattern,
		RestoreSnapshotEndpoint.pattern, RestoreBackupFilesEndpoint.pattern, DeleteBackupEndpoint.pattern,
		DeleteGoneBackupsEndpoint.pattern, DeleteRecoveryPointEndpoint.pattern, RemoveReplicaEndpoint.pattern,
		DeleteLeftoverEndpoint.pattern, RemovePoolEndpoint.pattern, ReplacePoolEndpoint.pattern,
		ReplaceNodeEndpoint.pattern, ForceVolumeEndpoint.pattern, RejoinNodeEndpoint.pattern,
		PromoteSiteEndpoint.pattern:
		return destroysData
	case EndShareRulesEndpoint.pattern, WithdrawVolumeEndpoint.pattern, DemoteSiteEndpoint.pattern:
		return destroysSetup
	case CreateCloneEndpoint.pattern:
		var n NewClone
		if decode(body, &n) == nil && n.Replace {
			return destroysData
		}
	}

	if c.method() == http.MethodDelete && c.may >= operator {
		return destroysSetup
	}

	return destroysNothing
}

type recordedKey struct{}

// RecordedKey returns the Idempotency-Key of the call that ctx belongs to, if the call has to be recorded.
func RecordedKey(ctx context.Context) string {
	key, _ := ctx.Value(recordedKey{}).(string)
	return key
}

// withCallRecord wraps the handler of a call, so that it does not run again once a call that destroys something is
// done.
func (s *Server) withCallRecord(c call) handler {
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		destroys := c.destroys(body)
		if s.records == nil || destroys == destroysNothing {
			return c.do(ctx, r, request, body)
		}

		ctx = context.WithValue(ctx, askedKey{}, c.requestDigest(r, body))
		isDone, err := s.records.IsDone(ctx, request)
		if isDone {
			return c.doneAnswer(), nil
		}

		if limit := s.records.MayRecord(ctx, request); limit == nil {
			ctx = context.WithValue(ctx, recordedKey{}, request)
		} else if destroys == destroysData {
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
