package standby

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// ellipsis ends a text whose last clauses were left out.
const ellipsis = " …"

// explain returns the text of an error with its hint, for the status.
func explain(err error) string {
	if _, hint := fault.Of(err); hint != "" {
		return boundAdvice(err.Error() + " (" + hint + ")")
	}

	return boundAdvice(err.Error())
}

// boundAdvice makes a text that may contain commands fit into the catalog, without control characters. It cuts between
// clauses, because a part of a command can be another valid command.
func boundAdvice(text string) string {
	if len(text) <= catalog.MaxText {
		return site.PlainText(text, catalog.MaxText)
	}

	text = site.PlainText(text, catalog.MaxText-len(ellipsis))
	end := max(strings.LastIndex(text, "; "), strings.LastIndex(text, ". "), strings.LastIndex(text, ": "))
	if end > 0 {
		text = text[:end]
	}

	return text + ellipsis
}
