// Package settings has the one table of what admins can set for volumes, for hosts and for the cluster. A row names a
// setting, reads it from the catalog, checks a new value and makes its command. It also says whether a clone and a
// restored site get the setting, and which command line sets it (docs/adr/settings.md).
//
// table.go says what a row is. volume.go, host.go and cluster.go have the rows. values.go converts between requests
// and values. calls.go carries out the calls of admins that change the settings of a volume or a host. file.go has
// what the file of a site needs. Package settingstest has the checks that tests share.
package settings

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Scope says to which kind of object a setting belongs.
type Scope int

// These are the scopes.
const (
	OfVolume Scope = iota + 1 // or of a share
	OfHost
	OfCluster // of the cluster itself, or of things of which it has a list, such as its users
)

// RestoreMode says how a restored site gets a setting.
type RestoreMode int

// These are the values of RestoreMode. A newly added setting uses ByCommand or LeftOut.
const (
	// ByCommand: the restore commits the row's command, unless the cluster has a value of its own.
	ByCommand RestoreMode = iota + 1
	// AtCreation: the volume or the host is created with the setting, which has a key of its own in site.json.
	AtCreation
	// LeftOut: the restore does not apply the setting, and only reports it.
	LeftOut
)

// Row is one setting. Its values are strings: the word that the CLI takes or, if there is none, the JSON that the REST
// API takes.
type Row struct {
	// Name is the key in requests and in site.json, so it never changes. No two rows have the same one.
	Name  string
	Title string // names the setting for people. For a thing with a name, that name follows: "the use of"
	Scope Scope
	// OnlyShares says that a setting of the scope OfVolume is not for LUNs.
	OnlyShares bool
	// Fields are the fields of the catalog that hold the setting, as in "Volume.Use", separated by blanks.
	Fields  string
	Default string // the value in a new volume, host or cluster
	Example string // a value other than the default that Command accepts; for tests

	// Names returns the names of the objects, such as hosts or pools, that can have the setting. It is nil for the
	// scope OfVolume, and for a setting of the cluster itself.
	Names func(*catalog.State) []string
	Read  func(Owner) string
	// Has tells whether the owner's setting equals value. If Has is nil, value is compared with the result of Read.
	Has func(o Owner, value string) bool
	// Show adds the setting to the description of a volume.
	Show func(Owner, *api.Volume)

	// Command checks a value, and returns the catalog command that sets it, or nil if nothing has to be committed. The
	// field itself is nil if the setting is not changed through this table.
	Command func(context.Context, Change) (catalog.Body, error)
	// Line returns the command line that sets a value, or "" if there is none. The value may come from a repository,
	// so all of it has to be quoted.
	Line func(o Owner, value string) string
	// Parse and Send serve the file of a site. If Parse is nil, the value is any text.
	Parse Parser
	Send  Sender
	// FileKey replaces a Name that the commands and the manual do not use.
	FileKey string

	Cloned bool // a clone gets the value of its source
	// Inherit copies the setting into the record of a new clone. It is only for settings that decide how a volume is
	// created. Such a setting is not set by Command in a new volume.
	Inherit func(clone *catalog.Volume, source catalog.Volume)

	Restore RestoreMode
	// Why explains why a restored site lacks the setting. With LeftOut the site always lacks it; with AtCreation, only
	// if the value does not fit that site.
	Why string
	// Caution says which protection is lost if the setting differs from its default. A restore that sets such a value
	// reports this text.
	Caution string
}

// Owner is the thing that has a setting, in a state of the catalog.
type Owner struct {
	State  *catalog.State
	Name   string         // empty for the cluster itself
	Volume catalog.Volume // for the scope OfVolume
}

// OwnerOf returns a volume as the owner of settings. If the volume is not in the catalog yet, Owner.State is a copy of
// the state that contains it.
func OwnerOf(st *catalog.State, v catalog.Volume) Owner {
	if _, exists := st.Volumes[v.ID]; !exists {
		st = stateWithVolume(st, v)
	}
	return Owner{State: st, Name: v.Name, Volume: v}
}

// Change is a requested new value of one setting of a volume, a host or the cluster.
type Change struct {
	Owner
	Value  string
	With   Values // all values that are set together with this one
	Checks Checks
}

// Checks has the validations that rows cannot make from the catalog alone. Other subjects implement them.
type Checks interface {
	// Named finds a node by its name or id.
	Named(node string) (catalog.Node, error)
	// MayServe refuses a node that could never serve a volume as its hosts use it.
	MayServe(st *catalog.State, v catalog.Volume, n catalog.Node) error
	// ClassFor resolves the name of a pool class. It returns an error unless a volume with the given number of replicas
	// can use that class.
	ClassFor(ctx context.Context, word string, replicas int) (string, error)
	// MayTune returns the error with which a change of timeouts would be refused.
	MayTune(ctx context.Context, s api.SetTunables) error
}

// Table returns all rows, in the order in which their commands are committed. The caller must not change them.
var Table = sync.OnceValue(func() []Row { return slices.Concat(volumeRows(), hostRows(), clusterRows()) })

// Rows returns the rows of a scope.
func Rows(s Scope) []Row {
	return slices.DeleteFunc(slices.Clone(Table()), func(r Row) bool { return r.Scope != s })
}

// Named returns the row with a name.
func Named(name string) (Row, bool) {
	i := slices.IndexFunc(Table(), func(r Row) bool { return r.Name == name })
	if i < 0 {
		return Row{}, false
	}
	return Table()[i], true
}

// AppliesTo tells whether a volume or a share can have the setting.
func (r Row) AppliesTo(v catalog.Volume) bool { return v.Share || !r.OnlyShares }

// IsSet tells whether the owner has another value than the default.
func (r Row) IsSet(o Owner) bool { return r.Read(o) != r.Default }

// HasValue tells whether the owner's setting equals value.
func (r Row) HasValue(o Owner, value string) bool {
	if r.Has != nil {
		return r.Has(o, value)
	}
	return r.Read(o) == value
}

// Owners returns all objects that can have the row's setting. The row's scope must not be OfVolume.
func (r Row) Owners(st *catalog.State) (all []Owner) {
	if r.Names == nil {
		return []Owner{{State: st}}
	}
	for _, name := range r.Names(st) {
		all = append(all, Owner{State: st, Name: name})
	}
	return all
}

// Commands returns the catalog commands that set the given values for a volume, a host or the cluster. It returns an
// error if a row's check, or a dry run against the catalog, refuses a value. It changes nothing.
func Commands(ctx context.Context, checks Checks, o Owner, values Values) ([]catalog.Body, error) {
	all, err := commandsOfRows(ctx, checks, o, values)
	if err != nil {
		return nil, err
	}

	return all, o.State.DryRun(time.Now(), all...)
}

// commandsOfRows is Commands without the dry run.
func commandsOfRows(ctx context.Context, checks Checks, o Owner, values Values) (all []catalog.Body, err error) {
	known := 0
	for _, r := range Table() {
		value, given := values[r.Name]
		if !given || r.Command == nil {
			continue
		}
		known++
		body, err := r.Command(ctx, Change{Owner: o, Value: value, With: values, Checks: checks})
		if err != nil {
			return nil, err
		}
		if body != nil {
			all = append(all, body)
		}
	}
	if known < len(values) {
		return nil, api.Errorf(api.ErrInvalid, "", "one of the settings %q cannot be changed", values.names())
	}
	return all, nil
}
