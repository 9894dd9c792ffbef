package api

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// ServerCall has the facts about a running call that are not in its input. It is the one value of this package in the
// call's context. The zero value stands for the cluster itself, which has no name and accepts every harm.
type ServerCall struct {
	Caller     Caller
	unaccepted []HarmKind
	rehearsal  *Verdict  // collects the harms if the call is only rehearsed; otherwise nil
	fileStep   *FileStep // nil unless the call is a step of a site's file

	// These fields say how the call has arrived.
	isFromPage  bool
	isLoginForm bool
	isForwarded bool // by another node
	isRelayed   bool // by another call on this node

	// These fields let a call happen once, and answer with its tasks.
	asked       []byte // see Asked
	recordedKey string // see RecordedKey
	attempt     *attempt
	tasks       *callTasks

	// By these fields a handler tells package requests why it proposes a command. That package explains them.
	IsRestoring    bool
	IsDeleting     bool
	FoundAtNewNode ids.ID
}

type serverCallKey struct{}

// ServerCallOf returns the facts about the call that ctx belongs to.
func ServerCallOf(ctx context.Context) ServerCall {
	c, _ := ctx.Value(serverCallKey{}).(ServerCall)

	return c
}

// AmendCall returns a context in which a function has changed a copy of these facts. It is internal to the daemon.
func AmendCall(ctx context.Context, change func(*ServerCall)) context.Context {
	c := ServerCallOf(ctx)
	change(&c)

	return context.WithValue(ctx, serverCallKey{}, c)
}
