package cli

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/internal/docgen"
)

// TestReferencePageIsCurrent generates docs/CLI.md from the help of all commands.
func TestReferencePageIsCurrent(t *testing.T) {
	app, err := Model()
	if err != nil {
		t.Fatal(err)
	}

	var page docgen.Page
	page.Heading(1, "All commands")
	page.Paragraph("This page is generated from the help of the commands. They all follow " +
		"[the same rules](COMMANDS.md), and take these flags:")
	documentFlags(&page, app.Flags)

	slices.SortFunc(app.Children, func(a, b *kong.Node) int { return cmp.Compare(a.Name, b.Name) })
	for _, command := range app.Children {
		documentCommand(&page, command, 2)
	}

	page.Check(t, "../../docs/CLI.md")
}

// documentCommand adds the help of a command and of its subcommands.
func documentCommand(page *docgen.Page, command *kong.Node, level int) {
	if command.Hidden {
		return
	}

	page.Heading(level, command.FullPath())
	page.Paragraph(docgen.Escape(command.Help))

	for _, argument := range command.Positional {
		page.Item("`" + argument.Summary() + "`: " + describeValue(argument))
	}

	documentFlags(page, command.Flags)

	for paragraph := range strings.SplitSeq(command.Detail, "\n\n") {
		example, isExample := strings.CutPrefix(paragraph, "\t")
		if isExample {
			page.Code(strings.Split(example, "\n\t")...)
		} else if paragraph != "" {
			page.Paragraph(docgen.Escape(paragraph))
		}
	}

	for _, subcommand := range command.Children {
		documentCommand(page, subcommand, 3)
	}
}

func documentFlags(page *docgen.Page, flags []*kong.Flag) {
	for _, flag := range flags {
		if flag.Hidden {
			continue
		}

		description := describeValue(flag.Value)
		if flag.Required && len(flag.Xor) > 0 {
			description += " Either this flag or its alternative is required."
		} else if flag.Required {
			description += " It is required."
		}

		if flag.Tag.Negatable != "" {
			description += " `--no-" + flag.Name + "` switches it off."
		}

		page.Item("`" + flag.String() + "`: " + description)
	}
}

// describeValue returns the help of a flag or an argument, with its default.
func describeValue(value *kong.Value) string {
	description := docgen.Escape(value.Help)
	if value.Default != "" {
		description += " The default is `" + value.Default + "`."
	}

	return description
}
