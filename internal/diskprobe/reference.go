package diskprobe

import (
	"path"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/unicode/norm"
)

// Reference is the path by which an image names another file. It may have been written on another machine.
type Reference struct {
	Written string // the bytes as the image has them; empty: there is no such file
	Decoded string // the same in UTF-8

	ignoresCase bool // The format is also used on Windows.
}

// newReference decodes a path. The encoding is the one that the image declares, or "".
func newReference(written, encoding string) Reference {
	// VMware adds the year of the code page to the names of some encodings.
	charset, err := htmlindex.Get(strings.TrimSuffix(encoding, "-2000"))
	if err != nil && utf8.ValidString(written) {
		return Reference{Written: written, Decoded: written}
	}
	if err != nil {
		charset = charmap.Windows1252
	}

	decoded, _ := charset.NewDecoder().String(written) // Decoders replace the bytes that they do not know.

	return Reference{Written: written, Decoded: decoded}
}

func (r Reference) ignoringCase() Reference {
	r.ignoresCase = true
	return r
}

var (
	// directoryPart matches what precedes the name in a path of Linux, of Windows, or of a datastore of ESXi.
	directoryPart = regexp.MustCompile(`(?s)^(.*[/\\]|\[[^\]]*\] )`)
	// protocol matches how QEMU names what is no file. The letter of a drive is too short for it.
	protocol = regexp.MustCompile(`^[^/\\:]{2,}:`)
)

// IsURL tells whether QEMU would take the reference for something else than the path of a file.
func (r Reference) IsURL() bool { return protocol.MatchString(r.Written) }

// Names finds the files of one folder by the references to them.
type Names struct {
	exact  map[string]string
	folded map[string][]string
}

// NewNames indexes the names of files. Only the last element of each is compared.
func NewNames(names []string) Names {
	n := Names{exact: map[string]string{}, folded: map[string][]string{}}
	for _, name := range names {
		base := path.Base(name)
		if n.exact[base] == "" {
			n.exact[base] = name
		}

		n.folded[fold(base)] = append(n.folded[fold(base)], name)
	}

	return n
}

// fold removes the differences that the file systems of Windows and macOS ignore.
func fold(name string) string { return strings.ToLower(norm.NFC.String(name)) }

// Find returns the file that has the name at the end of a reference, or "". A copy may have left the bytes of a name
// alone or converted them, so both spellings count.
func (n Names) Find(r Reference) string {
	written, decoded := directoryPart.ReplaceAllString(r.Written, ""), directoryPart.ReplaceAllString(r.Decoded, "")

	for _, name := range []string{r.Written, written, decoded, norm.NFC.String(decoded), norm.NFD.String(decoded)} {
		if n.exact[name] != "" {
			return n.exact[name]
		}
	}

	similar := n.folded[fold(decoded)]
	if len(similar) == 1 && (r.ignoresCase || strings.Contains(r.Decoded, `\`)) {
		return similar[0]
	}

	return ""
}
