package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestCommandNames compares all commands, aliases, flags and environment variables with testdata/names.txt. kong
// derives them from the names of Go fields, so a rename could otherwise break scripts unnoticed. UPDATE=1 writes the
// file; a line may go only with an upgrade step in the changelog.
func TestCommandNames(t *testing.T) {
	const file = "testdata/names.txt"
	names := namesBelow(kong.Must(&grammar{}, kong.Name("pmsapp")).Model.Node, "pmsapp")
	slices.Sort(names)
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(strings.Join(names, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pinned := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, name := range pinned {
		if !slices.Contains(names, name) {
			t.Errorf("%q is gone, but scripts may use it: keep it with a tag `name`, or list it in the changelog", name)
		}
	}
	for _, name := range names {
		if !slices.Contains(pinned, name) {
			t.Errorf("%s lacks %q (UPDATE=1 writes it)", file, name)
		}
	}
}

// namesBelow returns one line for each name by which a script can reach a command, its flags or its subcommands.
func namesBelow(command *kong.Node, path string) []string {
	names := []string{path}
	for _, alias := range slices.Concat(command.Aliases, command.Tag.GetAll(aliasTag)) {
		names = append(names, path+" = "+alias)
	}
	for _, f := range command.Flags {
		flag := path + " --" + f.Name
		names = append(names, flag)
		for _, alias := range f.Aliases {
			names = append(names, flag+" = --"+alias)
		}
		if f.Short != 0 {
			names = append(names, flag+" = -"+string(f.Short))
		}
		if f.Tag.Negatable != "" {
			names = append(names, flag+" negatable")
		}
		for _, variable := range f.Envs {
			names = append(names, flag+" = $"+variable)
		}
	}
	for _, child := range command.Children {
		names = append(names, namesBelow(child, path+" "+child.Name)...)
	}
	return names
}

func TestEveryReleasedNameReachesItsCommandOrFlag(t *testing.T) {
	root := kong.Must(&grammar{}).Model.Node

	for _, line := range namesBelow(root, "") {
		typed, _, _ := strings.Cut(strings.TrimSuffix(line, " negatable"), " = ")
		args, command, unknown := resolveAliases(root, strings.Fields(typed))
		if unknown != "" {
			t.Errorf("%s: want a command, got the unknown word %q", typed, unknown)
		}

		isTypedFlag := func(f *kong.Flag) bool { return slices.Contains(args, "--"+f.Name) }
		if strings.Contains(typed, " --") && !slices.ContainsFunc(command.Flags, isTypedFlag) {
			t.Errorf("%s: want a flag of that command, got %q", typed, args)
		}
	}
}
