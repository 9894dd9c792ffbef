package input

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// maxInitiator is the maximum length of an iSCSI name, in bytes (RFC 7143, 4.2.7.1).
const maxInitiator = 223

// ErrInitiator is returned for a text that cannot be the iSCSI name of an initiator.
var ErrInitiator = errors.New("not an iSCSI name")

var (
	initiatorType = regexp.MustCompile(`^(iqn|eui|naa)\.`)
	foreignSign   = regexp.MustCompile(`[^a-z0-9.:-]`)

	// nameLine matches a line in lower case, and captures the name in it. The name of an initiator port, as
	// reservations have it, ends with the id of its session.
	nameLine = regexp.MustCompile(`^(?:initiatorname\s*=\s*)?"?(.*?)(?:,i,0x[0-9a-f]{12})?"?$`)
	// otherLine matches the comments and the other keys of /etc/iscsi/initiatorname.iscsi.
	otherLine = regexp.MustCompile(`^(#|(initiatoralias|generatename)\s*=|$)`)
)

// Initiators reads iSCSI names (RFC 7143, 4.2.7), one on each line. The text may be the whole file
// /etc/iscsi/initiatorname.iscsi. The names are returned in lower case, the form in which they are compared.
//
// There is at least one name unless there is an error, because an export without names is open to every host.
func Initiators(text string) ([]string, error) {
	var names []string

	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line = strings.ToLower(strings.TrimSpace(line))
		if otherLine.MatchString(line) {
			continue
		}

		name := nameLine.ReplaceAllString(line, "$1")
		if err := checkInitiator(name); err != nil {
			return nil, err
		}

		names = append(names, name)
	}

	if len(names) == 0 {
		return nil, fmt.Errorf("%w: the text has no line InitiatorName=iqn..., which a host gets when its service "+
			"iscsid first starts", ErrInitiator)
	}

	return names, nil
}

// Initiator is like Initiators, for a text with exactly one name.
func Initiator(text string) (string, error) {
	names, err := Initiators(text)
	if err != nil {
		return "", err
	}

	if len(names) > 1 {
		return "", fmt.Errorf("%w: the text has %d names, so give each by itself", ErrInitiator, len(names))
	}

	return names[0], nil
}

func checkInitiator(name string) error {
	switch {
	case !initiatorType.MatchString(name):
		return fmt.Errorf("%.230q: %w, as in iqn.1998-01.com.example:host1", name, ErrInitiator)
	case foreignSign.MatchString(name):
		return fmt.Errorf("%.230q: %w: it has %q, but only letters (A to Z), digits and - . : are allowed", name,
			ErrInitiator, foreignSign.FindString(name))
	case len(name) > maxInitiator:
		return fmt.Errorf("%.230q: %w: it has more than %d characters", name, ErrInitiator, maxInitiator)
	}

	return nil
}
