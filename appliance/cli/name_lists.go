package cli

import (
	"strings"
)

// describeUsers returns a clause such as "host1 and host2 use vm1 now". The parameter what names the thing in use.
func describeUsers(hosts []string, what string) string {
	if len(hosts) == 1 {
		return hosts[0] + " uses " + what + " now"
	}
	return and(hosts) + " use " + what + " now"
}

// and joins names as in a sentence: "a, b and c".
func and(names []string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
