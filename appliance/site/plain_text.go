package site

import (
	"strings"
	"unicode"
)

// PlainText returns at most n bytes of a text that another site may have chosen, without control characters.
func PlainText(text string, n int) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text[:min(len(text), 4*n)])
	return strings.ToValidUTF8(text[:min(len(text), n)], "")
}
