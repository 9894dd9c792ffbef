package sitefile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

var (
	// version12 matches the directive of YAML 1.2, after the comments that may precede it.
	version12 = regexp.MustCompile(`\A((?:[ \t]*(?:#.*)?\n)*%YAML[ \t]+)1\.2\b`)
	// jsonEscape matches the escapes of JSON that the library lacks, and an escaped backslash, which begins none.
	jsonEscape = regexp.MustCompile(`\\[\\/]|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)
)

// decodeText returns the text of a file in the form that the library reads. Each line keeps its number.
func decodeText(b []byte) (string, error) {
	text, err := textfile.Decode(b)
	if err != nil {
		return "", err
	}

	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) {
			return "", fmt.Errorf("line %d: it is not UTF-8: save the file in that encoding", i+1)
		}
	}

	if json.Valid([]byte(text)) {
		return jsonEscape.ReplaceAllStringFunc(text, asYAMLEscape), nil
	}

	// The library knows only 1.1. The versions differ in the types of scalars, which the reader ignores.
	return version12.ReplaceAllString(text, "${1}1.1"), nil
}

// asYAMLEscape turns an escaped slash or a surrogate pair into the escape that YAML has for the character.
func asYAMLEscape(escape string) string {
	var character string
	if escape == `\\` || json.Unmarshal([]byte(`"`+escape+`"`), &character) != nil {
		return escape
	}

	return fmt.Sprintf(`\U%08X`, []rune(character)[0])
}

func syntaxError(err error) error {
	return fmt.Errorf("%w (this is not valid YAML: look for tabs, non-breaking spaces and missing quotes)", err)
}
