package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// A call that would do harm is refused unless it accepts that harm by name (docs/adr/harms.md).

// HarmKind names a kind of harm that a call can accept.
type HarmKind string

// These are all kinds of harm.
const (
	CutsHost          HarmKind = "cuts-host"          // a host would lose a volume that it uses
	WidensAccess      HarmKind = "widens-access"      // any machine could get in, or a restriction is dropped
	ReducesProtection HarmKind = "reduces-protection" // there would be fewer copies, backups, locks or notifications
	UnsafePlace       HarmKind = "unsafe-place"       // data would be kept where it is at risk
	EmptyVolume       HarmKind = "empty-volume"       // a site's file would create an empty volume in the place of data
)

// HarmKinds returns the kinds of harm that a general consent accepts, such as --yes. EmptyVolume is not among them.
func HarmKinds() []HarmKind {
	return []HarmKind{CutsHost, WidensAccess, ReducesProtection, UnsafePlace}
}

func allHarmKinds() []HarmKind { return append(HarmKinds(), EmptyVolume) }

// AcceptHeader is the header in which a call names the kinds of harm that it accepts, with commas between them.
const AcceptHeader = "Pmsapp-Accept"

// Harm is one harmful effect of a call.
type Harm struct {
	Kind    HarmKind `json:"kind"`
	Text    string   `json:"text"` // for people
	Hosts   []string `json:"hosts,omitempty"`
	Volumes []string `json:"volumes,omitempty"`
	// Initiators has the names that would be admitted without an address or CHAP. Addresses says from where logins
	// under these names have recently come.
	Initiators []string `json:"initiators,omitempty"`
	Addresses  []string `json:"addresses,omitempty"`
}

// KindsOf returns the kinds of some harms, each once.
func KindsOf(harms []Harm) []HarmKind {
	return slices.DeleteFunc(allHarmKinds(), func(kind HarmKind) bool {
		return !slices.ContainsFunc(harms, func(h Harm) bool { return h.Kind == kind })
	})
}

// HarmsIn returns the harms for which a call was refused, if err is such a refusal.
func HarmsIn(err error) []Harm {
	refusal, isRefusal := errors.AsType[*Error](err)
	if !isRefusal {
		return nil
	}

	return refusal.Harms
}

func joinKinds(kinds []HarmKind) string {
	var names []string
	for _, kind := range kinds {
		names = append(names, string(kind))
	}

	return strings.Join(names, ",")
}

type unacceptedKey struct{}

// WithAcceptance notes in the context of a call which kinds of harm it has not accepted. Plugins and standby sites
// accept all by their roles, which confine them to what is their own, and they have nobody to ask. It is internal to
// the daemon.
func WithAcceptance(ctx context.Context, header string) (context.Context, error) {
	unaccepted := allHarmKinds()

	for name := range strings.FieldsSeq(strings.ReplaceAll(header, ",", " ")) {
		if !slices.Contains(allHarmKinds(), HarmKind(name)) {
			return ctx, Errorf(ErrInvalid, "the kinds are "+joinKinds(allHarmKinds()),
				"%s: %.40q is no kind of harm", AcceptHeader, name)
		}

		unaccepted = slices.DeleteFunc(unaccepted, func(kind HarmKind) bool { return kind == HarmKind(name) })
	}

	if who := CallerOf(ctx); who.IsPlugin() || who.Role == standbyRole {
		unaccepted = slices.DeleteFunc(unaccepted, func(kind HarmKind) bool { return kind != EmptyVolume })
	}

	return context.WithValue(ctx, unacceptedKey{}, unaccepted), nil
}

// AcceptingHarms returns a context in which no harm is refused. It is internal to the daemon.
func AcceptingHarms(ctx context.Context) context.Context {
	return context.WithValue(ctx, unacceptedKey{}, nil)
}

// Accepts tells whether the call of ctx accepts a kind of harm. What the cluster does by itself accepts all.
func Accepts(ctx context.Context, kind HarmKind) bool {
	unaccepted, _ := ctx.Value(unacceptedKey{}).([]HarmKind)

	return !slices.Contains(unaccepted, kind)
}

// acceptedKinds returns the kinds of harm that the call of ctx accepts.
func acceptedKinds(ctx context.Context) []HarmKind {
	return slices.DeleteFunc(allHarmKinds(), func(kind HarmKind) bool { return !Accepts(ctx, kind) })
}

// RefuseHarms returns the refusal of those harms that the call of ctx has not accepted, or nil if there are none. It is
// internal to the daemon, and must be called before anything is changed.
func RefuseHarms(ctx context.Context, harms ...Harm) error {
	harms = slices.DeleteFunc(slices.Clone(harms), func(h Harm) bool { return Accepts(ctx, h.Kind) })
	if len(harms) == 0 || collectHarms(ctx, harms) {
		return nil
	}

	return RefusalOf(harms)
}

// RefusalOf returns the refusal of some harms.
func RefusalOf(harms []Harm) *Error {
	var texts []string
	for _, h := range harms {
		texts = append(texts, h.Text)
	}

	hint := "nothing was changed; to accept that, use --yes, or --accept " + joinKinds(KindsOf(harms)) +
		" (in REST, the header " + AcceptHeader + ")"
	if slices.Contains(KindsOf(harms), EmptyVolume) {
		hint = "nothing was changed; restore it first, or add --accept " + string(EmptyVolume) + ", which --yes does " +
			"not include"
	}

	refusal := Errorf(ErrConflict.For(ReasonHarm), hint, "%s", strings.Join(texts, "; "))
	refusal.Harms = harms

	return refusal
}

// acceptsAll tells whether the call of ctx accepts each harm that it can do.
func acceptsAll(ctx context.Context) bool {
	kinds := HarmKinds()
	if _, isStep := FileStepOf(ctx); isStep {
		kinds = allHarmKinds()
	}

	return !slices.ContainsFunc(kinds, func(kind HarmKind) bool { return !Accepts(ctx, kind) })
}

// Guard works out the harms of a call before its handler runs. It is internal to the daemon.
type Guard struct {
	binding  Binding
	isChoice bool // see NewChoiceGuard
}

// NewGuard returns the Guard of an endpoint. The function harms changes nothing. If the handler is going to refuse the
// call anyway, it returns no harm. NewGuard is internal to the daemon.
func NewGuard[H, Q, B, A any](e endpoint[H, Q, B, A], harms func(context.Context, Input[Q, B]) []Harm) Guard {
	check := func(ctx context.Context, in Input[Q, B]) error { return RefuseHarms(ctx, harms(ctx, in)...) }

	r := row(e)
	r.adapt = nil

	return Guard{binding: newBinding(r, check, (*Q)(nil), (*B)(nil), (*A)(nil))}
}

// guarded returns the handler of a call, behind its guards. They are skipped for a call that accepts everything, so
// nothing that they wait for can delay it.
func (s *Server) guarded(c call, guards []Guard) handler {
	var checks, choices []handler
	for _, g := range guards {
		switch {
		case g.binding.row.pattern != c.pattern:
		case g.isChoice:
			choices = append(choices, g.binding.call(s).do)
		default:
			checks = append(checks, g.binding.call(s).do)
		}
	}

	if len(choices) > 0 {
		return behindChoices(c.do, choices, checks)
	}

	if len(checks) == 0 {
		return c.do
	}

	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		if acceptsAll(ctx) {
			return c.do(ctx, r, request, body)
		}

		for _, check := range checks {
			if _, err := check(ctx, r, request, body); err != nil {
				return nil, err
			}
		}

		return c.do(ctx, r, request, body)
	}
}
