// Package humanize puts lists and sizes into words, so that all texts for people have them in the same form.
package humanize

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// MostNamed is the maximum number of names that the function Names spells out.
const MostNamed = 3

// Names lists the first MostNamed names, and counts the rest: "a, b, c and 2 more". The slice must not be empty.
func Names(all []string) string {
	return Abridged(all[:min(len(all), MostNamed)], len(all))
}

// Abridged lists the first names out of a total number, and counts the rest. The slice must not be empty.
func Abridged(first []string, total int) string {
	if more := total - len(first); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(first, ", "), more)
	}
	return Listed(first, "and")
}

// Listed joins all names into a list. The parameter last is the conjunction before the final name, such as "and". The
// slice must not be empty.
func Listed(all []string, last string) string {
	if n := len(all) - 1; n > 0 {
		return strings.Join(all[:n], ", ") + " " + last + " " + all[n]
	}
	return all[0]
}

// Plural returns the singular (the parameter one) if the slice has exactly one name, and otherwise the plural (the
// parameter many).
func Plural(all []string, one, many string) string {
	if len(all) == 1 {
		return one
	}
	return many
}

// Capital makes the first letter of a text a capital one. The text has to begin with an ASCII character.
func Capital(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// Word quotes a text as one shell word, for a command that people paste. It adds quotes only if they are needed.
func Word(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:@%+=,", r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Option returns an option of a command with its value, which may begin with a dash.
func Option(name, value string) string {
	if strings.HasPrefix(value, "-") {
		return name + "=" + value
	}

	return name + " " + value
}

// Arguments returns the operands of a command, followed by its options, which may be empty. If an operand would be
// taken for an option, as the name of a snapshot or a schedule may, the options come first and end with "--".
func Arguments(options string, operands ...string) string {
	words := strings.Join(operands, " ")
	if slices.ContainsFunc(operands, func(operand string) bool { return strings.HasPrefix(operand, "-") }) {
		return strings.TrimSpace(options + " -- " + words)
	}

	return strings.TrimSpace(words + " " + strings.TrimSpace(options))
}
