package cli

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// ordinaryNames are the commands that messages and the manual call by their first name. Their alias is only a synonym.
var ordinaryNames = []string{"disk announce", "disk examine", "drill", "encryption sheet", "files list", "home-address",
	"node linger", "second-factor", "second-factor enrol", "snapshot restore", "support", "volume adopt",
	"volume force"}

// filesWithFormerNames has the files that must keep former names, and the reasons.
var filesWithFormerNames = map[string]string{
	"appliance/api/hints/hints.go":         "it recognises commands, also in the hints of older nodes",
	"internal/catalog/node_join_tokens.go": "all releases must store the same text; package event words what is shown",
}

// TestMessagesHaveEstablishedNames: no message, example or web page recommends a command or a flag by its former name.
func TestMessagesHaveEstablishedNames(t *testing.T) {
	t.Parallel()

	names := formerNames()
	for _, want := range []string{"cluster go-alone", "--anew", "token --end"} {
		if !slices.Contains(names, want) {
			t.Fatalf("the former names are %q, want %q among them", names, want)
		}
	}

	formerName := regexp.MustCompile(`(` + strings.Join(names, "|") + `)(?:[^\w-]|$)`)
	repository := os.DirFS("../..")
	check := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filesWithFormerNames[path] != "" {
			return err
		}

		messages, err := messagesIn(repository, path)
		for _, text := range messages {
			if found := formerName.FindStringSubmatch(text); found != nil {
				t.Errorf("%s has %q in %.200q, want its alias", path, found[1], text)
			}
		}

		return err
	}

	for _, dir := range []string{"appliance", "cluster", "internal", "nfs", "replication", "target"} {
		if err := fs.WalkDir(repository, dir, check); err != nil {
			t.Fatal(err)
		}
	}
}

// formerNames returns the first names of all commands and flags whose alias is the established term. A flag comes with
// the last word of its command if other commands have a flag of that name.
func formerNames() (names []string) {
	all := namesBelow(kong.Must(&grammar{}, kong.Name("pmsapp")).Model.Node, "pmsapp")
	for _, line := range all {
		name, alias, _ := strings.Cut(strings.TrimPrefix(line, "pmsapp "), " = ")
		command, flag, isFlag := strings.Cut(name, " --")
		isShared := func(other string) bool { return strings.HasSuffix(other, " --"+flag) && other != "pmsapp "+name }

		switch {
		case alias == "" || slices.Contains(ordinaryNames, name):
		case strings.HasPrefix(name, "--") || isFlag && !strings.HasPrefix(alias, "--"): // a letter or a variable
		case !isFlag:
			names = append(names, name)
		case slices.ContainsFunc(all, isShared):
			names = append(names, command[strings.LastIndex(command, " ")+1:]+" --"+flag)
		default:
			names = append(names, "--"+flag)
		}
	}

	return names
}

// messagesIn returns the parts of a source file that users may get to read.
func messagesIn(repository fs.FS, path string) ([]string, error) {
	isGo := filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go")
	if !isGo && !strings.Contains(path, "/page/") {
		return nil, nil
	}

	source, err := fs.ReadFile(repository, path)
	if isGo {
		return stringLiterals(source), err
	}

	return strings.Split(string(source), "\n"), err
}

// stringLiterals returns the string literals of a Go file. It joins those that have only a plus sign between them.
func stringLiterals(source []byte) (all []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)

	continues := false
	for {
		_, kind, text := s.Scan()
		switch {
		case kind == token.EOF:
			return all
		case kind == token.STRING && continues:
			all[len(all)-1] += text[1 : len(text)-1]
		case kind == token.STRING:
			all = append(all, text[1:len(text)-1])
		}

		continues = kind == token.STRING || continues && kind == token.ADD
	}
}
