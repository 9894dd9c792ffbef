package ids

import "strings"

// StandbyPrefix begins the name of a standby volume. The id of the volume at the primary site follows it.
const StandbyPrefix = "standby-"

// IsStandbyName tells whether a name has the form of a standby volume's name.
func IsStandbyName(name string) bool {
	rest, hasPrefix := strings.CutPrefix(name, StandbyPrefix)
	_, err := Parse(rest)

	return hasPrefix && err == nil
}
