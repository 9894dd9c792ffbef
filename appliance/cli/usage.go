package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// usageError is the error for an invalid command line, for instance with an unknown flag. No command was run.
type usageError struct {
	error
	at *kong.Context // what kong understood of the call; nil: nothing
}

func (u usageError) Unwrap() error { return u.error }

// show prints the usage of the invoked command. It prints only one line, because a page of help would scroll the error
// message out of sight. If the command line names no command, it prints the list of commands.
func (u usageError) show(w io.Writer) {
	if u.at == nil {
		return
	}
	if n := u.at.Selected(); n != nil && n.Leaf() {
		fmt.Fprintf(w, "Usage: %s %s\n", u.at.Model.Name, n.Summary())
		return
	}
	out := u.at.Stdout
	u.at.Stdout = w
	defer func() { u.at.Stdout = out }()
	if err := u.at.PrintUsage(false); err == nil {
		fmt.Fprintln(w)
	}
}

// advice says where the user finds more about the command that was called.
func (u usageError) advice() string {
	if u.at != nil {
		if n := u.at.Selected(); n != nil && n.Leaf() {
			return fmt.Sprintf("%s --help shows more", n.FullPath())
		}
	}
	return "pmsapp --help lists the commands"
}

// asFlag turns `pmsapp help volume create` into `pmsapp volume create --help`.
func asFlag(args []string) []string {
	if len(args) > 0 && args[0] == "help" {
		return append(slices.Clone(args[1:]), "--help")
	}
	return args
}

// checkEmpty refuses arguments and values of flags that are empty. They come from shell variables that are not set,
// and must not count as if they had been left out: `lun export V --initiator "$IQN"` would open the LUN to every
// host.
//
// k is kong's partial parse of the command line, and may be nil.
func checkEmpty(args []string, k *kong.Context) error {
	switches := switchesOf(k) // the word after a boolean flag is a positional argument, not the flag's value
	for i, a := range args {
		flag, value := "", a // the variable flag stays empty for a positional argument
		if name, rest, assigned := strings.Cut(a, "="); assigned && strings.HasPrefix(name, "-") {
			flag, value = name, rest
		} else if i > 0 && strings.HasPrefix(args[i-1], "-") && !strings.Contains(args[i-1], "=") &&
			!slices.Contains(switches, args[i-1]) {
			flag = args[i-1]
		}
		switch {
		case !textfile.IsBlank(value):
		case flag != "":
			return emptyError(flag)
		default:
			return fmt.Errorf("argument %d is empty: is a shell variable not set?", i+1)
		}
	}
	return nil
}

// switchesOf returns the boolean flags, which take no value, of the command that k has parsed so far.
func switchesOf(k *kong.Context) (all []string) {
	if k == nil {
		return nil
	}
	for _, f := range k.Flags() {
		if f.IsBool() {
			all = append(all, "--"+f.Name)
		}
	}
	return append(all, "-") // stands for standard input, and takes no value either
}

func emptyError(flag string) error {
	return fmt.Errorf("%s has an empty value: is a shell variable not set? Leave the flag out if you mean none", flag)
}

// checkTwice refuses a flag that takes one value, and was given two different ones: kong would silently ignore the
// first. For flags that every command has, such as --config, the last value counts, so that a wrapper script can set
// them.
func checkTwice(k *kong.Context, args []string) error {
	for _, p := range k.Path {
		f := p.Flag
		if f == nil || p.Resolved || f.IsBool() || f.IsCumulative() || slices.Contains(k.Model.Flags, f) {
			continue
		}
		if all := flagValues(args, "--"+f.Name); len(all) > 1 {
			return fmt.Errorf("--%s takes one value, and there are %s", f.Name, strings.Join(all, " and "))
		}
	}
	return nil
}

// flagValues returns the different values that args have for a flag, in their order.
func flagValues(args []string, flag string) (all []string) {
	for i, a := range args {
		value, found := strings.CutPrefix(a, flag+"=")
		if a == flag && i+1 < len(args) {
			value, found = args[i+1], true
		}
		if found && !slices.Contains(all, value) {
			all = append(all, value)
		}
	}
	return all
}

// parse reads the command line. Its errors are usageErrors.
func parse(p *kong.Kong, args []string) (*kong.Context, error) {
	args, group, unknown := resolveAliases(p.Model.Node, args)
	if meant := suggestion(group, unknown); meant != "" {
		return nil, usageError{error: fmt.Errorf("unexpected argument %s, did you mean %q?", unknown, meant)}
	}
	k, err := p.Parse(args)
	if wrong, ok := errors.AsType[*kong.ParseError](err); ok {
		k = wrong.Context
	}
	if empty := checkEmpty(args, k); empty != nil {
		err = empty
	}
	if err == nil {
		err = checkTwice(k, args)
	}
	if errors.Is(err, input.ErrSize) { // the message about a wrong size is enough, so print no usage
		return nil, usageError{error: err}
	}
	if err != nil {
		wrong := usageError{err, k}
		return nil, usageError{fmt.Errorf("%w (%s)", err, wrong.advice()), k}
	}
	return k, nil
}
