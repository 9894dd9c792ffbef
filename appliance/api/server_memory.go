package api

import (
	"context"
	"net/http"

	"github.com/pmsapp/pmsapp/internal/httplimit"
)

// This file tells package httplimit how much memory a call takes.

const (
	// maxAnonymousBody is the largest body of a call that needs no token, in bytes. It holds two passwords of the
	// greatest length, with all their characters escaped.
	maxAnonymousBody = 8 << 10
	// jsonExpansion estimates how many bytes of memory a call takes for each byte of JSON that it decodes and checks.
	jsonExpansion = 32
	// streamBuffers estimates the memory of a call whose answer is not JSON.
	streamBuffers = 1 << 20
	// largeAnswer is what a call counts that builds a whole file in memory. So one address gets one such file at a
	// time, and a node builds three at most, while ordinary calls still fit beside them.
	largeAnswer = 30 << 20
)

// bodyLimit returns the largest JSON body of the call, in bytes.
func (c call) bodyLimit() int64 {
	if c.may == anonymous {
		return maxAnonymousBody
	}

	return maxBody
}

// memoryFor estimates the memory of the call for a body with some bytes; -1 means that the length is not known.
func (c call) memoryFor(length int64) int64 {
	if c.takesBytes {
		return min(max(length, 0), MaxUpload)
	}

	if c.hasLargeAnswer {
		return largeAnswer
	}

	if length < 0 || length > maxBody {
		length = maxBody
	}

	if c.file != nil {
		return length + streamBuffers
	}

	return length * jsonExpansion
}

// callOf returns the call that a request is for, or the zero value if there is no such call.
func (s *Server) callOf(r *http.Request) call {
	_, pattern := s.mux.Handler(r)
	for i := range s.calls {
		if s.calls[i].pattern == pattern {
			return s.calls[i]
		}
	}

	return call{}
}

// ReserveMemory is httplimit.Reserve with the error for a client. That is ErrNoLeader, because clients of all releases
// repeat such a call.
func ReserveMemory(ctx context.Context, bytes int64) (_ context.Context, release func(), _ error) {
	ctx, release, err := httplimit.Reserve(ctx, bytes)
	if err != nil {
		return nil, nil, Errorf(ErrNoLeader, "repeat the call, and make fewer calls at the same time", "%v", err)
	}

	return ctx, release, nil
}
