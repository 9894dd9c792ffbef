// Package textfile reads what people give us in a file: configurations, secrets, tokens, certificates and keys. A text
// is UTF-8, or UTF-16 with a byte order mark, and its lines end with LF or CRLF. Each format has one reader, which is
// a call of a library. A file that it cannot read is refused with the formats that we take, and never guessed at.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Errors of this package.
var (
	// ErrEncoding is returned for a file that is no text in an encoding that we take.
	ErrEncoding = errors.New("not a text in UTF-8, or in UTF-16 with a byte order mark: save it again, as UTF-8")
	// ErrSurrounded is returned for a line that begins or ends with blanks or invisible characters.
	ErrSurrounded = errors.New("the text has something at an end that is not seen")
)

// ToUTF8 returns the text of a file without its byte order mark, and with lines that end with LF. A file without that
// mark keeps its other bytes, even if they are not valid UTF-8, because a secret may contain arbitrary bytes.
func ToUTF8(b []byte) string {
	// There is no error: invalid UTF-16 becomes U+FFFD.
	text, _, _ := transform.Bytes(xunicode.BOMOverride(transform.Nop), b)

	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

// Decode is like ToUTF8, but returns ErrEncoding if the text has a zero, as UTF-16 without a byte order mark does, or
// if the conversion has replaced a character.
func Decode(b []byte) (string, error) {
	text := ToUTF8(b)

	hasReplacement := strings.Contains(text, "\ufffd") && !bytes.Contains(b, []byte("\ufffd"))
	if hasReplacement || strings.Contains(text, "\x00") {
		return "", ErrEncoding
	}

	return text, nil
}

// Line returns the single line of a text that Decode has returned, for instance a secret or a token, without its line
// end. It trims blanks and invisible characters, such as a tab or a no-break space, from both ends. If there were any,
// it also returns an ErrSurrounded that names them. The caller decides, or asks, whether they belong to the value.
func Line(text string) (string, error) {
	line := strings.TrimRight(text, "\r\n")
	clean := strings.TrimFunc(line, isInvisible)
	if clean == line {
		return line, nil
	}
	var found []string
	if before := len(line) - len(strings.TrimLeftFunc(line, isInvisible)); before > 0 {
		found = append(found, describeRunes(line[:before])+" before it")
	}
	if after := len(strings.TrimRightFunc(line, isInvisible)); after > 0 && after < len(line) {
		found = append(found, describeRunes(line[after:])+" after it")
	}
	return clean, fmt.Errorf("%w: %s", ErrSurrounded, strings.Join(found, " and "))
}

// IsEncryptionHeader tells whether a line is the first one that Ansible's vault, age or GnuPG writes.
func IsEncryptionHeader(line string) bool {
	return strings.HasPrefix(line, "$ANSIBLE_VAULT;") || strings.HasPrefix(line, "-----BEGIN ") ||
		strings.HasPrefix(line, "age-encryption.org/")
}

// IsBlank tells whether a value, or a list of values that are separated by commas, has nothing that can be seen.
func IsBlank(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r != ',' && !isInvisible(r) })
}

// isInvisible tells whether a character is white space or not printable. Bytes that are not valid UTF-8 count as
// visible.
func isInvisible(r rune) bool {
	return r != utf8.RuneError && (unicode.IsSpace(r) || !unicode.IsPrint(r))
}

// describeRunes names the characters of s for an error message, such as "a tab, U+200B". A run of equal characters is
// named once.
func describeRunes(s string) string {
	var all []string
	for _, r := range s {
		name := fmt.Sprintf("U+%04X", r)
		switch r {
		case ' ':
			name = "a blank"
		case '\t':
			name = "a tab"
		case '\n', '\r':
			name = "the end of a line"
		case '\u00a0':
			name = "a no-break space"
		case '\ufeff':
			name = "a byte order mark"
		}
		if len(all) == 0 || all[len(all)-1] != name {
			all = append(all, name)
		}
	}
	return strings.Join(all, ", ")
}
