package manual

import (
	"iter"
	"slices"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
)

// section is a part of a page that the search can find: the text below a heading, or an entry of EVENTS.md. The search
// runs in the browser (manual_search.js), so a node does no work for it.
type section struct{ link, page, title, text string }

// splitSections splits a page into its sections. The nodes of its syntax tree must already have their anchors.
func splitSections(p page, root ast.Node, source []byte) []section {
	var all, entries []section
	begin := func(n ast.Node, title, text string) section {
		anchor, _ := n.Attribute("id")
		return section{link: p.File + "#" + anchor.Value(source), page: p.ShortTitle(), title: title, text: text}
	}
	for block := range root.Children() {
		parts := []ast.Node{block}
		if block.Kind() == ast.KindList {
			parts = slices.Collect(block.Children())
		}
		for _, n := range parts {
			_, hasAnchor := n.Attribute("id")
			switch words := plainText(n, source); {
			case n.Kind() == ast.KindHeading:
				all = append(all, begin(n, words, ""))
			case hasAnchor:
				entries = append(entries, begin(n, entryKind(n, source), words))
			case all != nil:
				last := &all[len(all)-1]
				last.text = strings.TrimSpace(last.text + " " + words)
			}
		}
	}
	return append(all, entries...)
}

// descendants yields a node and all nodes below it, in the order of the text.
func descendants(root ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		_ = ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) { // Our callback never fails.
			if entering && !yield(n) {
				return ast.WalkStop, nil
			}
			return ast.WalkContinue, nil
		})
	}
}
