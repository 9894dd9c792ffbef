package cli

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// Model returns the tree of commands with their flags and help. Manual pages and the shells' completion are made from
// it.
func Model() (*kong.Application, error) {
	p, err := kong.New(&grammar{}, kong.Name("pmsapp"))
	if err != nil {
		return nil, fmt.Errorf("building the command line: %w", err)
	}
	addExamples(p.Model)
	return p.Model, nil
}

// onlyCommandOf returns the option with which kong builds only the command that args begin with, and its subcommands.
// Building all others would take much of the time of a call. If args begin with anything else, such as a flag, an alias
// or a typing error, kong builds the whole tree.
func onlyCommandOf(args []string) kong.Option {
	var others []string
	isKnown, wordStart := false, regexp.MustCompile(`([a-z])([A-Z])`)
	for f := range reflect.TypeFor[grammar]().Fields() {
		if _, isCommand := f.Tag.Lookup("cmd"); !isCommand {
			continue
		}
		if len(args) > 0 && args[0] == strings.ToLower(wordStart.ReplaceAllString(f.Name, "$1-$2")) {
			isKnown = true
		} else {
			others = append(others, f.Name)
		}
	}
	if !isKnown {
		return kong.IgnoreFields()
	}
	return kong.IgnoreFields(`^grammar\.(` + strings.Join(others, "|") + `)$`)
}
