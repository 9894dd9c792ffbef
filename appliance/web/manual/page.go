package manual

import (
	"fmt"
	"html/template"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	tables "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// page is a rendered page of the manual.
type page struct {
	File     string // such as RECOVERY.html
	Title    string
	Chapters []chapter
	Body     template.HTML
	sections []section
}

// chapter is a heading of the second level.
type chapter struct{ Anchor, Title string }

// ShortTitle returns the title without the explanation that may follow a colon.
func (p page) ShortTitle() string {
	short, _, _ := strings.Cut(p.Title, ":")
	return short
}

// renderPage renders the Markdown page with a name such as RECOVERY.md. Raw HTML and links that run scripts are left
// out, which is goldmark's default.
func renderPage(name string, source []byte) (page, error) {
	root := parser.New(parser.WithExtensions(extension.NewTableParser())).Parse(source)
	p := page{File: htmlName(name)}
	used := anchors{}
	for n := range descendants(root) {
		switch n := n.(type) {
		case *ast.Heading:
			title := plainText(n, source)
			anchor := used.give(n, anchorOf(title))
			if n.Level == 1 {
				p.Title = title
			} else if n.Level == 2 {
				p.Chapters = append(p.Chapters, chapter{anchor, title})
			}
		case *ast.ListItem:
			if kind := entryKind(n, source); kind != "" && name == "EVENTS.md" && p.Chapters != nil {
				used.give(n, entryPrefix(p.Chapters[len(p.Chapters)-1])+kind)
			}
		case *ast.Link:
			n.Destination = text.NewSingleLineValue(htmlName(n.Destination.Value(source)), text.IdentityDecoder)
		case *tables.Table:
			labelCells(n, source)
		}
	}
	p.sections = splitSections(p, root, source)

	// Align table cells with the attribute align. By default goldmark uses a style attribute, which the
	// Content-Security-Policy forbids.
	aligned := extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))

	var body strings.Builder
	err := html.New(html.WithExtensions(aligned)).Render(&body, source, root)
	p.Body = template.HTML(body.String())
	return p, err
}

// htmlName turns a link to a Markdown page of the manual into one to its HTML. Other links stay as they are.
func htmlName(link string) string {
	if strings.Contains(link, ":") {
		return link
	}
	return strings.Replace(link, ".md", ".html", 1)
}

// anchors counts how many times a page has used each anchor.
type anchors map[string]int

// give assigns an anchor to a node of the Markdown syntax tree, and returns the anchor. A duplicate anchor gets a
// numeric suffix, as on GitHub.
func (a anchors) give(n ast.Node, anchor string) string {
	if a[anchor]++; a[anchor] > 1 {
		anchor = fmt.Sprintf("%s-%d", anchor, a[anchor]-1)
	}
	n.SetAttribute("id", text.NewMultiLineValue(anchor, text.IdentityDecoder))
	return anchor
}

// anchorOf returns the anchor that GitHub gives a heading, because the links in docs are written for that.
func anchorOf(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}

// entryKind returns the kind of event or warning with which a list item begins, or "" if it begins otherwise.
func entryKind(item ast.Node, source []byte) string {
	if block := item.FirstChild(); block != nil {
		if code, ok := block.FirstChild().(*ast.CodeSpan); ok {
			return anchorOf(plainText(code, source))
		}
	}
	return ""
}

// entryPrefix returns the prefix for the anchors of the entries in a chapter of EVENTS.md. The prefix keeps anchors
// unique, because an event and a warning can have the same kind.
func entryPrefix(c chapter) string {
	if strings.HasPrefix(c.Anchor, "warnings") {
		return "warning-"
	}
	return "event-"
}

// labelCells labels each table cell with the heading of its column. On a phone each row is shown as a card, with these
// labels beside the cells.
func labelCells(table *tables.Table, source []byte) {
	header := table.FirstChild()
	for row := header.NextSibling(); row != nil; row = row.NextSibling() {
		head, cell := header.FirstChild(), row.FirstChild()
		for ; head != nil && cell != nil; head, cell = head.NextSibling(), cell.NextSibling() {
			cell.SetAttribute("data-head", text.NewMultiLineValue(plainText(head, source), text.IdentityDecoder))
		}
	}
}

// plainText returns the text of a syntax tree node without markup, in one line.
func plainText(root ast.Node, source []byte) string {
	var b strings.Builder
	for n := range descendants(root) {
		if _, isBlock := n.(ast.BlockNode); isBlock {
			b.WriteByte(' ')
		}
		switch n := n.(type) {
		case *ast.Text:
			b.WriteString(n.Value.Value(source))
			if n.SoftLineBreak() || n.HardLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString(n.Value.Value(source))
		case *ast.CodeBlock:
			b.Write(n.Value.Bytes(source))
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}
