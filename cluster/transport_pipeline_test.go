package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// answering behaves like the pipeline of hashicorp/raft: it can send only while at most one answer has not been read.
// If no answer is read any more, a blocked send ends only when the pipeline is closed.
type answering struct {
	answer raft.AppendEntriesResponse
	done   chan raft.AppendFuture
	over   chan struct{}
}

type answered struct {
	args *raft.AppendEntriesRequest
	resp *raft.AppendEntriesResponse
}

func (answered) Error() error                            { return nil }
func (answered) Start() time.Time                        { return time.Time{} }
func (a answered) Request() *raft.AppendEntriesRequest   { return a.args }
func (a answered) Response() *raft.AppendEntriesResponse { return a.resp }

var errOver = errors.New("the pipeline is over")

func (p *answering) AppendEntries(args *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (
	raft.AppendFuture, error) {
	f := answered{args, &p.answer}
	select {
	case p.done <- f:
		return f, nil
	case <-p.over:
		return nil, errOver
	}
}

func (p *answering) Consumer() <-chan raft.AppendFuture { return p.done }
func (p *answering) Close() error                       { close(p.over); return nil }

// TestDeposedSenderEnds: after an answer that refuses or has a newer term, Raft reads no more answers. But it closes
// the pipeline only when the sending goroutine has ended. So that goroutine must end by itself, or a deposed leader
// could never stop.
func TestDeposedSenderEnds(t *testing.T) {
	for name, c := range map[string]struct {
		last raft.AppendEntriesResponse
		ends bool
	}{
		"a newer term": {raft.AppendEntriesResponse{Term: 9}, true},
		"refused":      {raft.AppendEntriesResponse{Term: 1}, true},
		"taken":        {raft.AppendEntriesResponse{Term: 1, Success: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &answering{answer: c.last, done: make(chan raft.AppendFuture, 1), over: make(chan struct{})}
				w := newPipeline(&watchedTransport{peerHistory: newPeerHistory(), paces: newLinkPacers(),
					awaitDurable: func(uint64) error { return nil }}, "peer", p)
				go func() { <-w.Consumer() }() // Raft's reader takes one answer and ends
				ended := make(chan error, 1)
				go func() {
					for {
						if _, err := w.AppendEntries(&raft.AppendEntriesRequest{Term: 1},
							new(raft.AppendEntriesResponse)); err != nil {
							ended <- err
							return
						}
					}
				}()
				synctest.Wait()
				select {
				case err := <-ended:
					if !c.ends || !errors.Is(err, errOver) {
						t.Error("the sender ended:", err)
					}
				default:
					if c.ends {
						t.Error("the sender waits for ever")
					}
				}
				w.Close()
				synctest.Wait()
			})
		})
	}
}
