package pages

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Bash returns the completion for bash(1). It first finds out which command the words on the line name: the longest
// path in the tree, ignoring options between its words.
func Bash(app *kong.Application) string {
	var b strings.Builder
	b.WriteString("# Completion of pmsapp for bash; made from the program's own tree of commands.\n")
	b.WriteString("_pmsapp() {\n\tlocal cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} at= i\n" +
		"\tCOMPREPLY=()\n")
	writeCommandFinder(&b, "for ((i = 1; i < COMP_CWORD; i++))", "${COMP_WORDS[i]}", app)
	b.WriteString("\tcase \"$at $prev\" in\n")
	all := commandsAndAliases(app)
	for _, c := range all {
		for _, f := range c.flags {
			if pattern := quote(c.path + " " + f.name); len(f.values) > 0 {
				fmt.Fprintf(&b, "\t%s) COMPREPLY=($(compgen -W %s -- \"$cur\")); return ;;\n", pattern,
					quote(strings.Join(f.values, " ")))
			}
		}
	}
	files, others := flagsWithValues(all)
	fmt.Fprintf(&b, "\tesac\n\tcase $prev in\n\t%s) COMPREPLY=($(compgen -f -- \"$cur\")); return ;;\n",
		strings.Join(files, "|"))
	fmt.Fprintf(&b, "\t%s) return ;;\n\tesac\n\tcase $at in\n", strings.Join(others, "|"))
	global := flagNames(all[0])
	for _, c := range all {
		names := c.names()
		if c.path != "" {
			names = append(names, global...)
		}
		fmt.Fprintf(&b, "\t%s) COMPREPLY=($(compgen -W %s -- \"$cur\")) ;;\n", quote(c.path),
			quote(strings.Join(names, " ")))
	}
	b.WriteString("\tesac\n}\ncomplete -o filenames -o bashdefault -F _pmsapp pmsapp\n")
	return b.String()
}

// writeCommandFinder writes the loop that sets the shell variable at to the path of the command.
func writeCommandFinder(b *strings.Builder, loop, word string, app *kong.Application) {
	fmt.Fprintf(b, "\t%s; do\n\t\tcase \"$at %s\" in\n\t\t", loop, word)
	for i, c := range commandsAndAliases(app)[1:] {
		if i > 0 {
			b.WriteString("|")
		}
		b.WriteString(quote(c.path))
	}
	fmt.Fprintf(b, ") at=\"$at %s\" ;;\n\t\tesac\n\tdone\n", word)
}

// Zsh returns the completion for zsh(1), with the help text of each word.
func Zsh(app *kong.Application) string {
	var b strings.Builder
	b.WriteString("#compdef pmsapp\n# Made from the program's own tree of commands.\n")
	b.WriteString("_pmsapp() {\n\tlocal at= i prev=${words[CURRENT-1]}\n\tlocal -a all\n")
	writeCommandFinder(&b, "for ((i = 2; i < CURRENT; i++))", "${words[i]}", app)
	all := commandsAndAliases(app)
	b.WriteString("\tcase \"$at $prev\" in\n")
	for _, c := range all {
		for _, f := range c.flags {
			if len(f.values) > 0 {
				fmt.Fprintf(&b, "\t%s) compadd -- %s; return ;;\n", quote(c.path+" "+f.name),
					strings.Join(f.values, " "))
			}
		}
	}
	files, others := flagsWithValues(all)
	fmt.Fprintf(&b, "\tesac\n\tcase $prev in\n\t%s) _files; return ;;\n\t%s) return ;;\n\tesac\n\tcase $at in\n",
		strings.Join(files, "|"), strings.Join(others, "|"))
	for _, c := range all {
		fmt.Fprintf(&b, "\t%s) all=(", quote(c.path))
		for _, s := range c.subs {
			b.WriteString(" " + quote(s.name+":"+s.help))
		}
		flags := c.flags
		if c.path != "" {
			flags = append(slices.Clone(flags), all[0].flags...)
		}
		for _, f := range flags {
			b.WriteString(" " + quote(f.name+":"+f.help))
		}
		b.WriteString(" ) ;;\n")
	}
	b.WriteString("\tesac\n\t_describe pmsapp all\n}\n_pmsapp \"$@\"\n")
	return b.String()
}

// Fish returns the completion for fish(1), with the help text of each word.
func Fish(app *kong.Application) string {
	var b strings.Builder
	all := commandsAndAliases(app)
	b.WriteString("# Completion of pmsapp for fish; made from the program's own tree of commands.\n")
	b.WriteString("function __fish_pmsapp_at\n\tset -l at ''\n\tfor w in (commandline -opc)[2..]\n" +
		"\t\tswitch \"$at $w\"\n\t\t\tcase")
	for _, c := range all[1:] {
		b.WriteString(" " + quote(c.path))
	}
	b.WriteString("\n\t\t\t\tset at \"$at $w\"\n\t\tend\n\tend\n\ttest \"$at\" = \"$argv[1]\"\nend\n")
	b.WriteString("complete -c pmsapp -f\n")
	for _, c := range all {
		when := " -n " + quote(`__fish_pmsapp_at "`+c.path+`"`)
		for _, s := range c.subs {
			fmt.Fprintf(&b, "complete -c pmsapp%s -a %s -d %s\n", when, s.name, quote(s.help))
		}
		if c.path == "" {
			when = "" // the program's own flags apply to every command
		}
		for _, f := range c.flags {
			fmt.Fprintf(&b, "complete -c pmsapp%s -l %s -d %s", when, strings.TrimPrefix(f.name, "--"), quote(f.help))
			switch {
			case len(f.values) > 0:
				fmt.Fprintf(&b, " -x -a %s", quote(strings.Join(f.values, " ")))
			case f.files:
				b.WriteString(" -r -F")
			case f.takes:
				b.WriteString(" -x")
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

// flagsWithValues returns the flags of all commands that take a file, and those that take another value that cannot be
// completed. Both lists are sorted.
func flagsWithValues(all []command) (files, others []string) {
	for _, c := range all {
		for _, f := range c.flags {
			switch {
			case f.files:
				files = append(files, f.name)
			case f.takes && len(f.values) == 0:
				others = append(others, f.name)
			}
		}
	}
	slices.Sort(files)
	slices.Sort(others)
	files = slices.Compact(files)
	return files, slices.DeleteFunc(slices.Compact(others), func(s string) bool { return slices.Contains(files, s) })
}

func flagNames(c command) (all []string) {
	for _, f := range c.flags {
		all = append(all, f.name)
	}
	return all
}

// quote quotes a text so that all three shells read it as one word, unchanged.
func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
