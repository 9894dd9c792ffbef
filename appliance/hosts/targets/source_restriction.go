package targets

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/origin"
	"github.com/pmsapp/pmsapp/target"
)

// errAddress is the reason to refuse an initiator whose name is allowed, but not its address.
var errAddress = &target.Refusal{Status: iscsi.LoginForbidden, Why: "logins from this address are not allowed"}

// SourceRestriction says that only the Allowed addresses may go on using a view, and none of the Initiators. That is
// the view of Host or, if Host is empty, that of the exported Unit. With IsExport, it is Host's view of that Unit.
type SourceRestriction struct {
	Unit       ids.Volume `json:"Unit"`
	Host       string     `json:"Host"`
	Allowed    origin.Set `json:"Left"`
	Initiators []string   `json:"Initiators,omitempty"`
	IsExport   bool       `json:"IsExport,omitempty"`
}

// restriction is one call of RestrictSources.
type restriction struct {
	views map[viewOwner]SourceRestriction
}

func (n *restriction) refuses(l target.Login, w *view) bool {
	one := n.views[w.owner]

	return !one.Allowed.Has(l.Remote.Addr()) || slices.Contains(one.Initiators, strings.ToLower(l.Initiator))
}

// RestrictSources refuses new logins from the source addresses and initiators that are about to lose their access to a
// view, drops their sessions, and waits until these have ended. The function undo lifts the restriction. All others
// keep their sessions, and can still log in.
func (r *Registry) RestrictSources(ctx context.Context, all []SourceRestriction) (undo func(), err error) {
	n := &restriction{views: make(map[viewOwner]SourceRestriction, len(all))}
	for _, one := range all {
		if one.Host != "" && !one.IsExport {
			n.views[viewOwner{host: one.Host}] = one
		} else {
			n.views[viewOwner{volume: one.Unit, host: one.Host}] = one
		}
	}
	r.mu.Lock()
	r.restrictions = append(r.restrictions, n)
	var open []*session
	for _, w := range r.views {
		for s := range w.sessions {
			if n.refuses(s.login, w) {
				s.login.Drop(ErrUnexported)
				open = append(open, s)
			}
		}
	}
	r.mu.Unlock()
	return awaitEnd(ctx, open, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.restrictions = slices.DeleteFunc(r.restrictions, func(o *restriction) bool { return o == n })
	})
}

// isLosingView reports whether a login has to be refused temporarily, because a change that ends its access is under
// way (Close, CloseHost or RestrictSources). The caller holds mu.
func (r *Registry) isLosingView(l target.Login, w *view) bool {
	for o := range r.closing {
		if o.includes(w) {
			return true
		}
	}

	return slices.ContainsFunc(r.restrictions, func(n *restriction) bool { return n.refuses(l, w) })
}
