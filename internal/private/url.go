package private

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// URL is an address of which only the scheme and the host may be shown. With many services, whoever knows the user,
// the path or the query may post or read there. A conversion to string gives the whole address.
type URL string

// minPart is the length in bytes from which a single segment of a path, or a value of a query, counts as a secret. A
// shorter one is usually an ordinary word.
const minPart = 6

// Server returns the scheme and the host, or "" if u is no URL.
func (u URL) Server() string {
	parsed, err := url.Parse(string(u))
	if err != nil || parsed.Host == "" {
		return ""
	}

	return parsed.Scheme + "://" + parsed.Host
}

// String returns the server, and "/..." in place of a path or a query.
func (u URL) String() string {
	parsed, err := url.Parse(string(u))
	switch {
	case err != nil || parsed.Host == "":
		return ""
	case len(parsed.Path) > 1 || parsed.RawQuery != "":
		return u.Server() + "/..."
	}

	return u.Server() + parsed.Path
}

// GoString implements fmt.GoStringer.
func (u URL) GoString() string { return u.String() }

// MarshalText implements encoding.TextMarshaler, which JSON and the log use.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// Secrets returns the parts of u that may act as credentials, in the forms in which a server may repeat them. The
// longest come first.
func (u URL) Secrets() []string {
	parsed, err := url.Parse(string(u))
	if err != nil {
		return nil
	}

	password, _ := parsed.User.Password()
	parts := strings.FieldsFunc(parsed.Path+"/"+parsed.EscapedPath()+"&"+parsed.RawQuery,
		func(c rune) bool { return strings.ContainsRune("/&=", c) })
	parts = append(parts, parsed.User.Username(), password, parsed.User.String())
	for _, values := range parsed.Query() {
		parts = append(parts, values...)
	}
	for _, part := range parts { // A server may escape the other characters in ways that nobody can list.
		parts = append(parts, strings.FieldsFunc(part, needsEscaping)...)
	}
	parts = slices.DeleteFunc(parts, func(part string) bool { return len(part) < minPart })

	parts = append(parts, strings.TrimSuffix(parsed.EscapedPath(), "/"), strings.TrimSuffix(parsed.Path, "/"),
		parsed.RawQuery)
	slices.SortFunc(parts, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })

	return slices.DeleteFunc(slices.Compact(parts), func(part string) bool { return part == "" })
}

func needsEscaping(c rune) bool { return c > unicode.MaxASCII || strings.ContainsRune(` "'<>&\+`, c) }

// Hide replaces secrets by dots in what a server has answered, whether they are in upper or lower case. Many servers
// repeat an unknown path in their error.
func Hide(text string, secrets ...string) string {
	for _, secret := range secrets {
		if secret == "" {
			continue
		}

		if folded, err := regexp.Compile("(?i)" + regexp.QuoteMeta(secret)); err == nil {
			text = folded.ReplaceAllLiteralString(text, "...")
		} else { // The secret is not valid UTF-8.
			text = strings.ReplaceAll(text, secret, "...")
		}
	}

	return text
}
