package cli

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// showVolumeLoss prints what no replica can read in a volume and in its snapshots.
func showVolumeLoss(line func(k, format string, a ...any), v api.Volume) {
	if u := v.UnreadableData; u != nil && len(u.Ranges) == 0 {
		line("lost", "the last scrub found unreadable data; pmsapp volume scrub %s finds its ranges", v.Name)
	} else if u != nil {
		line("lost", "%s cannot be read from any node%s", humanize.ExactSize(u.Bytes), ifAccepted(u.Unaccepted))
		showLostPlaces(line, u)

		if u.Kept > 0 {
			line("kept", "%s of that, in a version that may be older; pmsapp volume take-kept-blocks %s takes it",
				humanize.ExactSize(u.Kept), v.Name)
		}
	}

	for _, x := range v.UnreadableSnapshots {
		line("lost", "%s of snapshot %s%s", humanize.ExactSize(x.Bytes), x.Name, ifAccepted(x.Unaccepted))
	}
}

func ifAccepted(unaccepted int64) string {
	if unaccepted > 0 {
		return ""
	}

	return " (accepted)"
}

// showLostPlaces prints a line for each unreadable range and file. u may be nil.
func showLostPlaces(line func(k, format string, a ...any), u *api.UnreadableData) {
	if u == nil {
		return
	}

	if u.Approximate {
		line("lost ranges", "are too many to list, so some of the following bytes are readable")
	}
	for _, r := range u.Ranges {
		line("lost range", "%s", describeRanges(r))
	}

	for _, file := range u.Files {
		line("lost in file", "%q: %s", file.Path, describeRanges(file.Ranges...))
	}
	if u.MoreFiles > 0 {
		line("lost in file", "%d more files", u.MoreFiles)
	}
}

func describeRanges(ranges ...api.Range) string {
	var all []string
	for _, r := range ranges {
		all = append(all, fmt.Sprintf("%d bytes at offset %d", r.Length, r.Offset))
	}

	return strings.Join(all, ", ")
}
