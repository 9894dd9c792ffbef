package clustersetup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/internal/input"
)

// byToken is the value of Options.Witness for a witness that ssh does not reach.
const byToken = "-"

// Options describe the cluster. They are the flags of the command.
type Options struct {
	Nodes      []string // each is HOST or USER@HOST
	Witness    string   // the same, or "-", or empty
	Virtual    string
	Pool       []string // each is PATH or HOST=PATH
	Home       []string // an address for each of Nodes, or none
	Package    []string // files on this machine
	Storage    string   // empty: "pms"
	NoFirewall bool
}

// Admin is the person or the script that runs the command.
type Admin struct {
	Print func(lines ...string)
	// Confirm returns an error unless the admin agrees to an effect, which is the beginning of a sentence.
	Confirm func(effect string) error
	// Choose is nil if the command may not ask. ssh then accepts no unknown host key, either.
	Choose setup.Chooser
	// AskSecret is nil without a terminal.
	AskSecret func(prompt string) (string, error)
	// AcceptsUnsafe allows pools whose data a restart would lose.
	AcceptsUnsafe bool
	// Zone is the time zone of the schedule of snapshots that a new cluster gets.
	Zone string
}

// sshName matches the names of machines. ssh cannot take one of them for an option.
var sshName = regexp.MustCompile(`^\w[\w.:@%-]*$`)

// Validate returns an error if the options are incomplete, or do not fit together.
func (o Options) Validate() error {
	switch {
	case o.Nodes == nil || o.Virtual == "":
		return errors.New("to set up a cluster, give both --nodes and --virtual")
	case o.Home != nil && len(o.Home) != len(o.Nodes):
		return errors.New("--home needs one address for each of --nodes")
	}

	names := o.machines()
	for i, name := range names {
		if !sshName.MatchString(name) {
			return fmt.Errorf("%q is no name of a machine: write HOST or USER@HOST, without spaces or quotes", name)
		}
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("%s is named twice", name)
		}
	}

	for i, home := range o.Home {
		if _, err := input.ParseIPv4(home); err != nil {
			return fmt.Errorf("--home: %w", err)
		}
		if home == o.Virtual || slices.Contains(o.Home[:i], home) {
			return fmt.Errorf("%s is given twice: --virtual and each of --home need an address of their own", home)
		}
	}

	for _, pool := range o.Pool {
		if !slices.ContainsFunc(o.Nodes, func(name string) bool { return poolOn(name, pool) != "" }) {
			return fmt.Errorf("--pool %q is neither a whole path nor HOST=PATH for one of --nodes", pool)
		}
	}

	return nil
}

// machines returns the names of all machines that the command reaches, the storage nodes first.
func (o Options) machines() []string {
	if o.Witness == "" || o.Witness == byToken {
		return o.Nodes
	}

	return append(slices.Clip(o.Nodes), o.Witness)
}

// poolOn returns the path that a value of --pool names on a machine, or "".
func poolOn(name, pool string) string {
	if strings.HasPrefix(pool, "/") {
		return pool
	}

	host, path, _ := strings.Cut(pool, "=")
	if name == host || strings.HasSuffix(name, "@"+host) {
		return path
	}

	return ""
}
