package api

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
)

// Asked returns a canonical form of the current API call: its method, path, query and body. A retry yields the same
// bytes, even if the keys of its body come in another order, and any other call yields different bytes. The bytes may
// contain secrets. The result is nil if ctx does not belong to an API call.
func Asked(ctx context.Context) []byte { return ServerCallOf(ctx).asked }

// requestDigest returns the canonical form of a request (see Asked): its method, path, query and body, with sorted
// keys. It includes all keys that the client sent, even those that this release does not know. The reason is that a
// retry may reach a node of another release, which knows more keys, and must have the same canonical form there.
func (c call) requestDigest(r *http.Request, body []byte) []byte {
	content := []byte{}
	if c.body != nil {
		content = body
		var in any
		d := json.NewDecoder(bytes.NewReader(body))
		d.UseNumber() // keeps integers exact that a float64 would round
		if d.Decode(&in) == nil {
			if b, err := json.Marshal(in); err == nil { // Marshal sorts the keys
				content = b
			}
		}
	}
	return slices.Concat([]byte(r.Method+" "+r.URL.Path+"?"+r.URL.Query().Encode()+"\n"), content)
}

// maxAudited is how many calls auditedCalls remembers.
const maxAudited = 1024

// auditedCalls remembers the newest calls that this node has recorded in the event log. A client repeats a call when
// the answer was lost. The repeated call changes nothing more, so it gets no second entry.
type auditedCalls struct {
	mu  sync.Mutex
	all [][sha256.Size]byte
}

// The method first reports whether it sees this pair of request id and canonical call for the first time, and remembers
// the pair.
func (t *auditedCalls) first(request string, asked []byte) bool {
	sum := sha256.Sum256(slices.Concat([]byte(request+"\n"), asked))
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.all, sum) {
		return false
	}
	if len(t.all) == maxAudited {
		t.all = t.all[1:]
	}
	t.all = append(t.all, sum)
	return true
}
