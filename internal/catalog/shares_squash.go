package catalog

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// SquashLabel is the label of a share that records an admin's confirmation of its rules that squash to root. As a
// label, it follows the rules into backups and to a standby site.
const SquashLabel = "squash-to-root"

// SquashesToRoot tells whether squashed users become the user or the group 0.
func (r ShareRule) SquashesToRoot() bool {
	return r.Squash != SquashNone && min(r.AnonUID, r.AnonGID) == 0
}

// UnconfirmedSquash returns the rules of a share that squash to root, and the value of SquashLabel that confirms
// exactly these. It returns nothing if the share has that value.
func (s *State) UnconfirmedSquash(v Volume) (rules []ShareRule, digest string) {
	var lines []string

	for _, r := range s.Shares[v.ID].Rules {
		if r.SquashesToRoot() {
			rules = append(rules, r)
			lines = append(lines, fmt.Sprintln(r.Clients, r.ReadOnly, r.Squash, r.AnonUID, r.AnonGID))
		}
	}

	if len(rules) == 0 {
		return nil, ""
	}

	slices.Sort(lines)

	digest = fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, ""))))
	if v.Labels[SquashLabel] == digest {
		return nil, ""
	}

	return rules, digest
}
