package diskprobe

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// ovfDigits is the length of the number of a chunk in an OVF package.
const ovfDigits = 9

// pieceName matches the names that OVF, split(1) and 7-Zip give to the pieces of a file. Its groups are the name of the
// whole file, the separator, and a counter of digits or of letters.
var pieceName = regexp.MustCompile(`^(.+?)(\.|[._-]part[._-]?)(\d{2,9}|[a-z]{2,3})$`)

// objectToPiece returns an objection if the source is one of the pieces into which a file was cut.
func (f *folder) objectToPiece() (o Objection, isPiece bool) {
	match := pieceName.FindStringSubmatch(f.source.Name)
	if match == nil {
		return o, false
	}

	whole, stem, counter := match[1], match[1]+match[2], match[3]
	if len(counter) != ovfDigits && !f.hasFirstPieces(stem, counter) {
		return o, false
	}

	class := "[0-9]"
	if counter[0] > '9' {
		class = "[a-z]"
	}

	pattern := humanize.Word(path.Join(f.dir, stem)) + strings.Repeat(class, len(counter))

	return Objection{Kind: PartOfDisk, Fact: fmt.Sprintf("%q is only one piece of a file", f.source.Name),
		Advice:    "join all pieces first: cat " + pattern + " > " + humanize.Word("joined-"+path.Base(whole)),
		onlyAsRaw: true}, true
}

// hasFirstPieces tells whether the folder has the first two pieces of the series to which the source belongs. Disks
// that merely have numbers differ from pieces in that the second one has a beginning of its own.
func (f *folder) hasFirstPieces(stem, counter string) bool {
	starts := []string{"001", "012"} // the padding, and the last characters of the first two counters
	if counter[0] > '9' {
		starts = []string{"aab"}
	}

	for _, start := range starts {
		padded := stem + strings.Repeat(start[:1], len(counter)-1)
		first, second := f.byName[padded+start[1:2]], f.byName[padded+start[2:]]

		// The last test tells the counter "aac" from an extension such as "raw".
		if first != nil && second != nil && second.format == Raw && !ReadLayout(second.File, 0).IsRecognized() &&
			first.File.Size >= max(second.File.Size, f.source.File.Size) && (len(counter) != 3 || counter[0] <= 'a') {
			return true
		}
	}

	return false
}
