package lastcopy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// NeedsConsent tells whether giving up the place would lose the copy. Otherwise the removal copies it first, or is
// refused whatever an admin says.
func (c Copy) NeedsConsent() bool {
	return c.Kind != Volume && (c.IsAway || c.IsRetired || c.Kind == Blocks)
}

// Record returns the request id under which the catalog remembers the consent to the loss of this copy. It contains a
// line feed, which the request id of an API call cannot.
func (c Copy) Record() string {
	return fmt.Sprintf("loss\n%s %s", c.Volume, c.ID[len(c.Name):])
}

// IsAccepted tells whether an admin consents to the loss of the copy: now, by one of the ids, or earlier in the removal
// that is under way.
func (c Copy) IsAccepted(st *catalog.State, accepted []string) bool {
	if slices.Contains(accepted, c.ID) {
		return true
	}

	n := st.Nodes[c.Place.Node]
	pool, _ := n.PoolWithID(c.Place.Pool)
	_, isReplaced := st.RemovalOf(n.ID, ids.Pool{})
	record := c.Record()

	return (n.Draining || pool.Draining || isReplaced) &&
		slices.ContainsFunc(st.Requests, func(r catalog.Request) bool { return r.ID == record })
}

// AtStake returns the copies that need consent.
func AtStake(all []Copy) []Copy {
	return slices.DeleteFunc(slices.Clone(all), func(c Copy) bool { return !c.NeedsConsent() })
}

// IDs returns the ids of some copies.
func IDs(all []Copy) (list []string) {
	for _, c := range all {
		list = append(list, c.ID)
	}

	return list
}

// CheckConsent returns nil if an admin consents to the loss of all copies that need it. Otherwise the error is a
// conflict with the reason fault.LastCopy. The parameter place is what the message calls the disk or the node.
func CheckConsent(st *catalog.State, place string, all []Copy, accepted []string) error {
	all = AtStake(all)
	if !slices.ContainsFunc(all, func(c Copy) bool { return !c.IsAccepted(st, accepted) }) {
		return nil
	}

	hint := fmt.Sprintf("%s; to give that data up, repeat the command with --accept-loss %s", HowToSave(all),
		strings.Join(IDs(all), ","))

	return fault.Named(fault.LastCopy, fault.Conflict, Describe(place, all), hint)
}
