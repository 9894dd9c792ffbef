package fault

import "cmp"

// Programs never read the text of an error. They decide on its kind, and on two facts:
//
//   - The reason distinguishes an error from others of its kind. It is one of Reasons.
//   - The field is the JSON name of the field of a request that is wrong.
//
// Most errors have neither. Wrapping keeps both, and a fact of an outer error replaces that of an inner one.

// The reasons. Their values are a part of the REST interface, and never change.
const (
	Busy             = "busy"
	Checking         = "checking"
	ChecksumMismatch = "checksum-mismatch"
	CodeNeeded       = "code-needed"
	EnrolmentNeeded  = "enrolment-needed"
	Gone             = "gone"
	Harm             = "harm"
	InProgress       = "in-progress"
	LastCopy         = "last-copy"
	NameTaken        = "name-taken"
	NoPlace          = "no-place"
	NoSpace          = "no-space"
	NotServed        = "not-served"
	OverQuota        = "over-quota"
	OverSubscribed   = "over-subscribed"
	TooManyDeletions = "too-many-deletions"
	UnknownField     = "unknown-field"
	WrongClock       = "wrong-clock"
)

// Reason is a row of the table of reasons.
type Reason struct{ Name, Means string }

// Reasons returns all reasons. A test keeps the table in docs/REST.md equal to it.
func Reasons() []Reason {
	return []Reason{
		{Busy, "Other work ends in a moment. The status is 503, so repeat the call."},
		{Checking, "A long check has to end first, and nothing has changed. Repeat the call within a minute."},
		{ChecksumMismatch, "The volume of an import has other data than the checksum in the call says."},
		{CodeNeeded, "The password is right, and the user has a second factor: repeat the call with `code`."},
		{EnrolmentNeeded, "The cluster requires a second factor, and the user has to set one up first."},
		{Gone, "The call is a repetition, and what it has made was deleted since."},
		{Harm, "The call would do what `harms` lists: repeat it with their kinds in the header `Pmsapp-Accept`."},
		{InProgress, "Other work has to end first, which can take hours."},
		{LastCopy, "The call would give up a last copy: name that loss in `accept_loss`."},
		{NameTaken, "Something else has this name, or one that cannot be told from it."},
		{NoPlace, "Too few storage nodes have a pool that can take a new replica."},
		{NoSpace, "The data of an import or an upload would use the space that a pool reserves for hosts."},
		{NotServed, "No node serves the volume. After a failover that is over in a moment, so repeat the call."},
		{OverQuota, "The volumes of a plugin's token would exceed its quota."},
		{OverSubscribed, "The volumes in a pool would exceed the limit of over-subscription."},
		{TooManyDeletions, "The caller has reached the daily limit of calls that destroy data."},
		{UnknownField, "The body has a field that the call does not take, or not in the leader's release."},
		{WrongClock, "The code is right for another time: the clock of the app or of the cluster is wrong."},
	}
}

// Facts returns the reason and the field of err. It searches err and the errors that it wraps for a method Facts. For
// each of the two results, the outermost value that is not empty wins.
func Facts(err error) (reason, field string) {
	if e, ok := err.(interface{ Facts() (string, string) }); ok {
		reason, field = e.Facts()
	}
	var inner []error
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		inner = []error{e.Unwrap()}
	case interface{ Unwrap() []error }:
		inner = e.Unwrap()
	}
	for _, err := range inner {
		r, f := Facts(err)
		reason, field = cmp.Or(reason, r), cmp.Or(field, f)
	}
	return reason, field
}

// With returns an error that wraps err, has its text, and adds a reason and a field. Either may be empty. The result is
// nil if err is nil.
func With(reason, field string, err error) error {
	if err == nil {
		return nil
	}
	return &withFacts{err, reason, field}
}

// In wraps err, and attaches the JSON name of the request field that caused it. It returns nil if err is nil.
func In(field string, err error) error { return With("", field, err) }

type withFacts struct {
	error
	reason, field string
}

func (w *withFacts) Unwrap() error                 { return w.error }
func (w *withFacts) Facts() (reason, field string) { return w.reason, w.field }
