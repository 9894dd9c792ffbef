package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// deposable is a leader until isDeposed is set.
type deposable struct {
	*fake
	isDeposed atomic.Bool
}

func (d *deposable) Leading() bool { return !d.isDeposed.Load() }

// memoryRecords stands for the records in the catalog, which all leaders share.
type memoryRecords struct {
	done      sync.Map
	isFull    bool
	isApplied bool // the first command of each call has taken effect
}

func (m *memoryRecords) IsDone(_ context.Context, key string) (bool, error) {
	_, isDone := m.done.Load(key)
	return isDone, nil
}

func (m *memoryRecords) MayRecord(context.Context, string) error {
	if m.isFull {
		return ErrConflict.For(ReasonTooManyDeletions)
	}

	return nil
}

func (m *memoryRecords) Applied(context.Context, string) (bool, error) { return m.isApplied, nil }
func (m *memoryRecords) RecordDone(_ context.Context, key string)      { m.done.Store(key, true) }

// oneCall is a leader that serves a single call, with a handler of the test.
type oneCall struct {
	*Server
	call call
	node *deposable
	runs atomic.Int32
}

// serve returns a leader whose handler for c calls work with the number of its run, from 1.
func serve(c call, records CallRecords, work func(ctx context.Context, run int32) error) *oneCall {
	f := &fake{name: "a"}
	o := &oneCall{call: c, node: &deposable{fake: f}}
	o.Server = &Server{node: o.node, accounts: f, log: slog.New(slog.DiscardHandler), mux: http.NewServeMux(),
		auditor: noAuditor{}, records: records,
		token: func() [sha256.Size]byte { return sha256.Sum256([]byte("token")) }}

	c.do = func(ctx context.Context, _ *http.Request, _ string, _ []byte) (any, error) {
		err := work(ctx, o.runs.Add(1))
		if answer := c.doneAnswer(); answer != nil {
			return answer, err
		}

		return reflect.Zero(c.answer).Interface(), err
	}
	o.add(c)

	return o
}

// send makes the call, and returns the status of the answer.
func (o *oneCall) send(ctx context.Context, key string) int {
	method, path, _ := strings.Cut(o.call.pattern, " ")
	r := httptest.NewRequestWithContext(ctx, method, inPath.ReplaceAllString(path, "x"), nil)
	r.Header.Set("Authorization", "Bearer token")
	r.Header.Set("Idempotency-Key", key)

	w := httptest.NewRecorder()
	o.ServeHTTP(w, r)

	return w.Code
}

// forEachChange runs a check in virtual time for each call that changes something.
func forEachChange(t *testing.T, check func(t *testing.T, c call)) {
	for _, c := range tableOf(t) {
		if c.isChange() && c.file == nil {
			t.Run(c.pattern, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { check(t, c) }) })
		}
	}
}

func succeed(context.Context, int32) error { return nil }

func TestRepetitionSharesTheSuccessOfAnAttemptWhoseClientHasGivenUp(t *testing.T) {
	forEachChange(t, func(t *testing.T, c call) {
		o := serve(c, nil, func(ctx context.Context, _ int32) error {
			time.Sleep(3 * time.Second)
			return ctx.Err()
		})
		key, timeout := NewRequest(), time.Second
		if c.may == anonymous { // Its attempt ends with its client.
			timeout = time.Minute
		}

		impatient, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		go o.send(impatient, key)
		time.Sleep(2 * time.Second)

		if status := o.send(t.Context(), key); status != http.StatusOK || o.runs.Load() != 1 {
			t.Errorf("expected success after one run, got %d after %d", status, o.runs.Load())
		}
	})
}

func TestRepetitionRunsAfterARefusalThatItHasWaitedFor(t *testing.T) {
	forEachChange(t, func(t *testing.T, c call) {
		o := serve(c, &memoryRecords{}, func(_ context.Context, run int32) error {
			if run > 1 {
				return nil
			}

			time.Sleep(time.Second)
			return ErrConflict
		})
		key := NewRequest()

		go o.send(t.Context(), key)
		synctest.Wait()

		if status := o.send(t.Context(), key); status != http.StatusOK || o.runs.Load() != 2 {
			t.Errorf("expected success in a second run, got %d after %d", status, o.runs.Load())
		}
	})
}

func TestCallThatHasDestroyedSomethingRunsAtNoLaterLeader(t *testing.T) {
	forEachChange(t, func(t *testing.T, c call) {
		records, key := &memoryRecords{}, NewRequest()
		isRecorded := false
		serve(c, records, func(ctx context.Context, _ int32) error {
			isRecorded = RecordedKey(ctx) == key
			return nil
		}).send(t.Context(), key)

		if c.method() == http.MethodDelete && c.may >= operator && !isRecorded {
			t.Error("expected the commands of a deletion to be recorded")
		}

		next := serve(c, records, succeed)
		status := next.send(t.Context(), key)
		if isRecorded && c.doneAnswer() != nil && (status != http.StatusOK || next.runs.Load() != 0) {
			t.Errorf("expected success without a run, got %d after %d", status, next.runs.Load())
		}
	})
}

func TestAccessEndsAlsoAtTheLimitOfRecords(t *testing.T) {
	want := map[string]int{DeleteVolumeEndpoint.pattern: http.StatusConflict}
	for _, pattern := range []string{UnexportLUNEndpoint.pattern, UnmapLUNEndpoint.pattern, RemoveHostEndpoint.pattern,
		RemoveGroupMemberEndpoint.pattern, UnexportShareEndpoint.pattern, EndShareRulesEndpoint.pattern,
		UnexportSnapshotEndpoint.pattern, WithdrawVolumeEndpoint.pattern, RemoveTokenEndpoint.pattern} {
		want[pattern] = http.StatusOK
	}

	for _, c := range tableOf(t) {
		if want[c.pattern] == 0 {
			continue
		}

		status := serve(c, &memoryRecords{isFull: true}, succeed).send(t.Context(), NewRequest())
		if status != want[c.pattern] {
			t.Errorf("%s: expected %d, got %d", c.pattern, want[c.pattern], status)
		}
	}
}

func TestBusyCallIsWaitedForAndThenAnsweredWith503(t *testing.T) {
	busy := fault.Named(fault.Busy, fault.Conflict, "another request is under way", "")

	forEachChange(t, func(t *testing.T, c call) {
		for lasts, want := range map[time.Duration]int{
			busyWait / 2: http.StatusOK,
			time.Hour:    http.StatusServiceUnavailable,
		} {
			began := time.Now()
			o := serve(c, nil, func(context.Context, int32) error {
				if time.Since(began) < lasts {
					return Errorf(ErrConflict, "", "x: %v", busy)
				}

				return nil
			})

			if status := o.send(t.Context(), NewRequest()); status != want || time.Since(began) > busyWait {
				t.Errorf("busy for %v: expected %d, got %d after %v", lasts, want, status, time.Since(began))
			}
		}
	})
}

func TestFormerLeaderEndsAnAbandonedAttemptAndRefusesNothing(t *testing.T) {
	forEachChange(t, func(t *testing.T, c call) {
		o := serve(c, nil, func(ctx context.Context, _ int32) error {
			<-ctx.Done()
			return ErrConflict
		})
		time.AfterFunc(2*time.Second, func() { o.node.isDeposed.Store(true) })

		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		status := o.send(impatient, NewRequest())

		outlivesClient := c.at == leader && c.may != anonymous
		if time.Since(began) > 3*time.Second || outlivesClient && status != http.StatusServiceUnavailable {
			t.Errorf("expected 503 soon after the change of the leader, got %d after %v", status, time.Since(began))
		}
	})
}

// namedByID has volumes whose ids are their indexes.
type namedByID struct {
	noHosts
	names []string
}

func (n *namedByID) Volume(_ context.Context, id string) (Volume, error) {
	for i, name := range n.names {
		if id == fmt.Sprintf("%032x", i+1) {
			return Volume{ID: id, Name: name}, nil
		}
	}

	return Volume{}, ErrNotFound
}

func TestPluginDeletesOnlyItsOwnVolumesByID(t *testing.T) {
	node := &namedByID{names: []string{"csi-1", "vm1"}}
	node.fake = &fake{leading: true, tokens: callers()}
	s := newServer(node, func() [sha256.Size]byte { return sha256.Sum256([]byte("init")) })

	for _, path := range []string{"/v1/volumes/%032x", "/v1/shares/%032x"} {
		for _, foreignOrUnknown := range []int{2, 3} {
			e := refusalOf(t, s, "plugin", http.MethodDelete, fmt.Sprintf(path, foreignOrUnknown), "", false)
			if !errors.Is(e, ErrNotFound) || !strings.Contains(e.Message, "token plugin has no volume") {
				t.Errorf("%s: expected volume %d to be hidden from the plugin, got %v", path, foreignOrUnknown, e)
			}
		}
	}

	e := refusalOf(t, s, "plugin", http.MethodDelete, fmt.Sprintf("/v1/volumes/%032x?unexport=1", 1), "", false)
	if !errors.Is(e, ErrRole) || fmt.Sprint(node.asked.HostsOf) != "[csi-1]" {
		t.Errorf("expected a check of the hosts of csi-1, got %v after the question %+v", e, node.asked)
	}
}

func TestRepetitionReportsTheFailureOfALaterStep(t *testing.T) {
	forEachChange(t, func(t *testing.T, c call) {
		o := serve(c, &memoryRecords{isApplied: true}, func(context.Context, int32) error {
			return errors.New("the disk has failed")
		})

		if status := o.send(t.Context(), NewRequest()); status != http.StatusInternalServerError {
			t.Errorf("expected the status 500, as for the first attempt, got %d", status)
		}
	})
}
