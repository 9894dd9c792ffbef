package targets

import (
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/target"
)

// maxRedirects bounds how many redirections a node remembers.
const maxRedirects = 1024

// Redirect records that this node has sent a login to another node. The host will ask here again when that node dies.
// Nodes send it to each other as JSON.
type Redirect struct {
	Initiator string    `json:"initiator"` // in lower case, like Target
	Target    string    `json:"target"`
	At        time.Time `json:"at"`
}

// noteRedirect records the redirection of a login. The caller holds mu.
func (r *Registry) noteRedirect(l target.Login) {
	latest := Redirect{Initiator: strings.ToLower(l.Initiator), Target: strings.ToLower(l.Target), At: r.now()}

	r.redirects = slices.DeleteFunc(r.redirects, func(former Redirect) bool {
		return former.Initiator == latest.Initiator && former.Target == latest.Target
	})
	if len(r.redirects) == maxRedirects {
		r.redirects = slices.Delete(r.redirects, 0, 1)
	}

	r.redirects = append(r.redirects, latest)
}

// Redirects returns the latest redirection of each initiator and target.
func (r *Registry) Redirects() []Redirect {
	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.Clone(r.redirects)
}
