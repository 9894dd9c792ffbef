package api

import (
	"context"
	"errors"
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

	return AmendCall(ctx, func(c *ServerCall) { c.unaccepted = unaccepted }), nil
}

// AcceptingHarms returns a context in which no harm is refused. It is internal to the daemon.
func AcceptingHarms(ctx context.Context) context.Context {
	return AmendCall(ctx, func(c *ServerCall) { c.unaccepted = nil })
}

// Accepts tells whether the call of ctx accepts a kind of harm. What the cluster does by itself accepts all.
func Accepts(ctx context.Context, kind HarmKind) bool {
	return !slices.Contains(ServerCallOf(ctx).unaccepted, kind)
}

// AcceptsAll tells whether the call of ctx accepts all of HarmKinds. It is internal to the daemon.
func AcceptsAll(ctx context.Context) bool {
	return !slices.ContainsFunc(HarmKinds(), func(kind HarmKind) bool { return !Accepts(ctx, kind) })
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

// JoinRefusals returns one refusal with the facts of the first, and the texts, hints and harms of both. Either may be
// nil. If one is no conflict, it is returned alone. JoinRefusals is internal to the daemon.
func JoinRefusals(first, second error) error {
	switch {
	case second == nil:
		return first
	case first == nil:
		return second
	}

	both, other := *asError(first), asError(second)

	switch {
	case !errors.Is(&both, ErrConflict):
		return first
	case !errors.Is(other, ErrConflict):
		return second
	}

	if both.revealed != "" {
		both.revealed += "; also, " + other.Message
	}

	if both.Hint != "" && other.Hint != "" {
		both.Hint += "; also, "
	}

	both.Message += "; also, " + other.Message
	both.Hint += other.Hint
	both.Harms = slices.Concat(both.Harms, other.Harms)

	return &both
}
