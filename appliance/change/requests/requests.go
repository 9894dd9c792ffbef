// Package requests turns the calls of admins into commands of the catalog. A command takes effect once, however often
// its call is repeated, and it is proposed only if all nodes can read it. Package whatif finds out whether it
// reduces protection, and package harms what else it harms.
package requests

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"iter"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// An API call's catalog command is committed under the call's Idempotency-Key, so it takes effect once, however often
// the call is retried. With the key alone, the catalog would mistake a different call that reuses the key for a retry,
// and report success without doing anything. So the command's request id is the key followed by a digest of the call's
// content. A call is refused if the catalog already has its key with another digest. The digest is keyed, because calls
// may contain passwords, and the catalog is copied to backups.
//
// A recorded key without a digest matches any call with that key.

// digestBytes is the length of the digest of a call's content in a request id. It is shorter than an id, so a request
// id with a digest never looks like the record of a resolved name (resolved_names.go), which ends with an id.
const digestBytes = 12

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	calls.Cluster
	Secret(purpose string) []byte
}

// Proposer commits the commands of calls. Its methods are safe for concurrent use.
type Proposer struct {
	Cluster Cluster
	// Settle waits until the views of this node show the newest state of the catalog (package views).
	Settle func(ctx context.Context)
	// Harms returns the harms of a change, apart from its reductions. It may be nil.
	Harms func(ctx context.Context, before, after *catalog.State) []api.Harm
	// RefusePlan returns the refusal of the harms of a plan that the call has not accepted. It may be nil.
	RefusePlan func(context.Context, Plan) error
	// Facts returns what the model of protection needs besides the catalog. It may be nil.
	Facts func(ctx context.Context) whatif.Facts
}

// callDigest returns a keyed digest of the content of the API call that ctx belongs to, or "" if ctx belongs to no API
// call.
func (p Proposer) callDigest(ctx context.Context) string {
	asked := api.Asked(ctx)
	if asked == nil {
		return ""
	}
	mac := hmac.New(sha256.New, p.Cluster.Secret("what calls ask for"))
	mac.Write(asked)
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:digestBytes])
}

// ID returns the request id for the command of a call, and whether that command has already taken effect. It returns
// an error if another call has used the same key.
func (p Proposer) ID(ctx context.Context, request string) (id string, again bool, err error) {
	return requestID(knownRequests(p.Cluster.State(), api.RecordedKey(ctx)), request, p.callDigest(ctx))
}

func requestID(known iter.Seq[string], request, digest string) (id string, again bool, err error) {
	if request == "" {
		return "", false, nil
	}
	for id := range known {
		// a header cannot contain a line feed, so no key has one
		key, its, marked := strings.Cut(id, "\n")
		switch {
		case key != request:
		case marked && digest != "" && its != digest:
			return "", false, KeyReusedError()
		default:
			return id, true, nil
		}
	}
	if digest == "" {
		return request, false, nil
	}
	return request + "\n" + digest, false, nil
}

// KeyReusedError returns the error for a call whose Idempotency-Key was that of another call.
func KeyReusedError() error {
	return api.Errorf(api.ErrConflict, "send another Idempotency-Key for each call, and the same one only to repeat it",
		"the call's Idempotency-Key was another call's")
}

// Applied tells whether the command of a call has already taken effect, and only the answer was lost. It returns an
// error if another call has used the same Idempotency-Key. A method that locks hosts out before it proposes its command
// must call Applied before the lockout.
func (p Proposer) Applied(ctx context.Context, request string) (bool, error) {
	_, again, err := p.ID(ctx, request)
	return again, err
}

// Step derives the request id for one step of an API call that commits several catalog commands.
func Step(request, part string) string {
	sum := sha256.Sum256([]byte(request + " " + part))
	return hex.EncodeToString(sum[:])
}
