// Package savedtest writes a text in the forms in which people save it or paste it, for tests of its readers.
package savedtest

import (
	"strings"
	"unicode/utf16"
)

// Files returns a text in each encoding and line-end style in which editors and shells save it. The map's keys name the
// variants.
func Files(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	var little, big []byte
	for _, u := range utf16.Encode([]rune("\ufeff" + crlf)) {
		little, big = append(little, byte(u), byte(u>>8)), append(big, byte(u>>8), byte(u))
	}
	return map[string]string{
		"plain":              text,
		"no end of the line": strings.TrimSuffix(text, "\n"),
		"CRLF":               crlf,
		"a byte order mark":  "\ufeff" + crlf,
		"UTF-16":             string(little),
		"UTF-16, big-endian": string(big),
	}
}

// Mangled returns a token or PEM as a mail or a chat may leave it, and in an encoding that we do not take. A reader
// must refuse these forms, or read them as it reads the clean text.
func Mangled(text string) map[string]string {
	var broken []string
	for line := range strings.Lines(text) {
		for line = strings.TrimSuffix(line, "\n"); len(line) > 70; line = line[70:] {
			broken = append(broken, line[:70])
		}
		broken = append(broken, line)
	}

	return map[string]string{
		"broken into lines":     strings.Join(broken, "\r\n") + "\r\n",
		"one line":              strings.Join(broken, " "),
		"quoted in a mail":      "> " + strings.Join(broken, "\n> ") + "\n",
		"indented":              "    " + strings.Join(broken, "\n\u00a0   ") + "\n",
		"in quotes":             "“" + strings.Join(broken, "\n") + "”\n",
		"in a letter":           "Hello Anna,\nhere it is:\n\n" + strings.Join(broken, "\n") + "\n\nRegards\nBen\n",
		"UTF-16 without a mark": Files(text)["UTF-16"][2:],
	}
}
