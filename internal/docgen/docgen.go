// Package docgen is for the tests that generate reference pages of the manual from the code. The pages are committed,
// so that they can be read in the repository, and the tests fail when one is out of date.
package docgen

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

// columns is the longest line that the manual allows.
const columns = 120

// Page is a Markdown page that is being written. The zero value is an empty page.
type Page struct {
	text   strings.Builder
	inList bool
}

// Heading adds a heading. The title of the page has level 1.
func (p *Page) Heading(level int, title string) {
	p.addBlock(strings.Repeat("#", level) + " " + title)
}

// Paragraph adds a paragraph of Markdown.
func (p *Page) Paragraph(markdown string) {
	p.addBlock(wrap(markdown, ""))
}

// Code adds a code block.
func (p *Page) Code(lines ...string) {
	p.addBlock("    " + strings.Join(lines, "\n    "))
}

// Item adds a list item of Markdown.
func (p *Page) Item(markdown string) {
	if !p.inList {
		p.text.WriteByte('\n')
	}

	fmt.Fprintln(&p.text, wrap("- "+markdown, "  "))
	p.inList = true
}

func (p *Page) addBlock(lines string) {
	if p.text.Len() > 0 {
		p.text.WriteByte('\n')
	}

	fmt.Fprintln(&p.text, lines)
	p.inList = false
}

// Check fails the test if the file differs from the page. With UPDATE=1 in the environment it writes the file first.
func (p *Page) Check(t testing.TB, file string) {
	t.Helper()

	update := os.Getenv("UPDATE") != ""
	if update {
		if err := os.WriteFile(file, []byte(p.text.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	committed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	isCurrent := string(committed) == p.text.String()
	if !isCurrent {
		t.Errorf("%s should match the code, but differs; to write it, run %s with UPDATE=1", file, t.Name())
	}
}

// Escape turns plain text into Markdown that shows it unchanged.
func Escape(text string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`).Replace(text)
}

// unbreakable matches a word or a code span. It includes following words that would begin a list at the start of a
// line.
var unbreakable = regexp.MustCompile("(?:`[^`]*`|\\S)+(?: (?:[-+]|\\d+\\.)\\B[^ ]*)*")

// wrap breaks a text into lines, and indents all but the first.
func wrap(text, indent string) string {
	var lines []string

	for _, word := range unbreakable.FindAllString(text, -1) {
		last := len(lines) - 1

		switch {
		case last < 0:
			lines = append(lines, word)
		case utf8.RuneCountInString(lines[last]+" "+word) > columns:
			lines = append(lines, indent+word)
		default:
			lines[last] += " " + word
		}
	}

	return strings.Join(lines, "\n")
}
