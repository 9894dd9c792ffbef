package pages

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/cli"
)

// command is a command, or a group of commands, as a shell sees it.
type command struct {
	path string // its words with a space before each, as in " volume create"; "" stands for the program itself
	help string
	// detail is the longer help, in paragraphs. One that begins with a tab has command lines.
	detail string
	usage  string // its words and its arguments
	args   []argument
	flags  []flag
	subs   []sub
}

type argument struct{ name, help string }

type sub struct{ name, help string }

// flag is an option of a command. takes says that it needs a value. values lists the possible values, if they are
// known. files says that the value is the name of a file.
type flag struct {
	name, help, value string
	takes, files      bool
	values            []string
}

// commands returns all commands of a tree, each one after its parent.
func commands(app *kong.Application) []command {
	return listCommands(app, func(n *kong.Node) []string { return []string{n.Name} })
}

// commandsAndAliases is like commands, but has each command once more under its alias.
func commandsAndAliases(app *kong.Application) []command {
	return listCommands(app, func(n *kong.Node) []string { return strings.Fields(n.Name + " " + cli.Alias(n.Tag)) })
}

func listCommands(app *kong.Application, namesOf func(*kong.Node) []string) []command {
	var all []command
	var walk func(n *kong.Node, path string)
	walk = func(n *kong.Node, path string) {
		c := command{path: path, help: n.Help, detail: n.Detail, usage: app.Name + path}
		for _, p := range n.Positional {
			c.args = append(c.args, argument{p.Name, p.Help})
			c.usage += " " + p.Summary()
		}
		for _, f := range n.Flags {
			if !f.Hidden {
				c.flags = append(c.flags, flagOf(f))
			}
		}
		subs := slices.DeleteFunc(slices.Clone(n.Children), func(s *kong.Node) bool { return s.Hidden })
		for _, s := range subs {
			for _, name := range namesOf(s) {
				c.subs = append(c.subs, sub{name, s.Help})
			}
		}
		all = append(all, c)
		for _, s := range subs {
			for _, name := range namesOf(s) {
				walk(s, path+" "+name)
			}
		}
	}
	walk(app.Node, "")
	return all
}

func flagOf(f *kong.Flag) flag {
	out := flag{name: "--" + f.Name, help: f.Help, takes: !f.IsBool()}
	if !out.takes {
		return out
	}
	out.value = f.FormatPlaceHolder()
	out.files = strings.HasSuffix(f.Tag.Type, "path") || strings.HasSuffix(f.Tag.Type, "file")
	if f.Enum != "" {
		out.values = strings.Split(f.Enum, ",")
	}
	return out
}

// names returns the names of a command's subcommands and flags.
func (c command) names() (all []string) {
	for _, s := range c.subs {
		all = append(all, s.name)
	}
	for _, f := range c.flags {
		all = append(all, f.name)
	}
	return all
}
