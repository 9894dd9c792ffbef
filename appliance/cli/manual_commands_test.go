package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/parser"
)

// manualCommand is a call of pmsapp in the manual.
type manualCommand struct {
	arguments string
	// inSentence is false in a code block. A sentence may name a command without its required arguments.
	inSentence bool
}

// invocation matches a call of pmsapp at the start of a line, or after a prompt, an operator of the shell or "or:".
var invocation = regexp.MustCompile(`(?m)(?:^|\w#|&&|[;|]|\$\(|# or:) *(?:sudo )?pmsapp ([^\n#&;|>)]+)`)

// commandsInPage returns the calls of pmsapp in the code blocks and code spans of a page.
func commandsInPage(source []byte) []manualCommand {
	var commands []manualCommand

	add := func(code string, inSentence bool) {
		for _, match := range invocation.FindAllStringSubmatch(code, -1) {
			commands = append(commands, manualCommand{match[1], inSentence})
		}
	}

	var visit func(ast.Node)
	visit = func(node ast.Node) {
		switch node := node.(type) {
		case *ast.CodeBlock:
			add(strings.ReplaceAll(string(node.Value.Bytes(source)), "\\\n", " "), false)
		case *ast.CodeSpan:
			add(node.Value.Value(source), true)
		}

		for child := node.FirstChild(); child != nil; child = child.NextSibling() {
			visit(child)
		}
	}
	visit(parser.New().Parse(source))

	return commands
}

// parse returns the error of the program's parser for the command.
func (c manualCommand) parse() error {
	placeholders := map[string]string{"COMMAND": "status", "KIND": "esxi", "DATE": "2027-01-31", "FILE": "cli.go",
		"SIZE": "1G"}

	var args []string

	for _, word := range shellWord.FindAllString(strings.ReplaceAll(c.arguments, " ...", ""), -1) {
		args = append(args, cmp.Or(placeholders[word], strings.Trim(word, `"'`)))
	}

	args = asFlag(args)
	parser := kong.Must(&grammar{}, kong.Name("pmsapp"), onlyCommandOf(args))

	if !c.inSentence {
		_, err := parse(parser, args)
		return err
	}

	args, command, _ := resolveAliases(parser.Model.Node, args)

	// A sentence may also end a command with a flag, and leave its value out.
	last := len(args) - 1

	endsWithFlag := slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return "--"+f.Name == args[last] })
	if endsWithFlag {
		args = args[:last]
	}

	traced, err := kong.Trace(parser, args)
	if err != nil {
		return err
	}

	return traced.Error
}

func TestParserAcceptsEachCommandOfTheManual(t *testing.T) {
	t.Parallel()

	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}

	count := 0

	for _, page := range append(pages, "../../README.md", "../../SECURITY.md") {
		if page == "../../docs/CLI.md" { // TestExamples parses the examples from which it is generated.
			continue
		}

		source, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}

		for _, command := range commandsInPage(source) {
			count++

			if err := command.parse(); err != nil {
				t.Errorf("%s: `pmsapp %s` should parse, but got: %v", page, command.arguments, err)
			}
		}
	}

	t.Logf("parsed %d commands", count)

	if count < 300 {
		t.Errorf("found %d commands in the manual, want at least 300", count)
	}
}

func TestWrongCommandInAPageIsFound(t *testing.T) {
	for _, page := range []string{
		"Type `pmsapp volume\nshrink`.",
		"Type `pmsapp volume resize --shrink`.",
		"    pmsapp volume resize vm1",
		"    node1# pmsapp volume create vm1 \\\n      --size large",
		"1. Step\n\n        true && sudo pmsapp cluster sleep",
		"```sh\necho \"$(pmsapp token add)\"\n```",
	} {
		isFound := slices.ContainsFunc(commandsInPage([]byte(page)), func(c manualCommand) bool {
			return c.parse() != nil
		})
		if !isFound {
			t.Errorf("%q should have a command that the parser refuses, but none was found", page)
		}
	}
}
