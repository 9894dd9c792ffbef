package sitefile

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
)

// path has the keys that lead to an object in the file.
type path []string

// id returns a key for maps. Names may have slashes and dots.
func (p path) id() string { return strings.Join(p, "\x00") }

func (p path) child(name string) path { return append(slices.Clip(p), name) }

// anyName stands for a name in the pattern of a kind.
const anyName = "*"

// values maps keys of requests to values, as api.SiteObject.Values does.
type values = settings.Values

// kind describes the objects at one place of the file.
type kind struct {
	name      string
	pattern   path
	parseName settings.Parser // for the last name of the path; nil: any name
	keys      []key
	create    call
	changes   []call // a key that none of them sets cannot be changed
	remove    call   // a file never removes the objects of a kind without one

	isPermanent      bool // the cluster has the object without a step, so only its keys can differ
	isMadeOfKeys     bool // the object exists only while one of its keys is set
	isInfrastructure bool

	// check returns an error for values that do not fit together. It may be nil.
	check func(file values, isNew bool) error
	// checkChange is like check, for the change of an existing object. It may be nil.
	checkChange func(file, present values) error
	// implied returns the values that some keys of the file give to others. It may be nil.
	implied func(file values) values
	// needs returns the objects that must exist first. It may be nil.
	needs func(o object) []path
	// stored returns the values that an existing object has when it agrees with the file. It may be nil.
	stored func(p *planner, o object) values
}

// form is the shape of a value in the file.
type form int

const (
	scalar form = iota
	list        // a JSON array among the values
	table       // a JSON object among the values
	secret      // the name of the file that has it
)

// key is one key of an object.
type key struct {
	field    string // its name in requests
	alias    string // its name in the file, if that differs
	form     form
	parse    settings.Parser     // for a scalar, or for each entry of a list; nil: any text
	show     func(string) string // returns the text for the file, if that is not the value itself
	standard string              // the value of a new object, and of a description that lacks the key

	none   string // the word for the standard value, if that is empty; otherwise such a value cannot be written
	scheme string // an export states none only if the object's address begins so

	isQuiet     bool // an export omits it with the standard value, because it never changes
	isKept      bool // no call takes it back to the standard value
	isDerived   bool // other keys decide it
	ignoresCase bool
	isRequired  bool // for a new object
	mayBeEmpty  bool // in a file without a format number
	onlyGrows   bool
	isInitial   bool // it only serves the creation, and is never compared

	sentWith []string // the fields that a change of this key sends, too, if the file has them
	keeps    string   // the list that a change of this key would empty, and so sends as it is if the file lacks it
}

// none is the word for a text, a list or an object that is not there.
const none = "none"

// hasStandard tells whether a key has a value by which it counts as not set.
func (k key) hasStandard() bool { return !k.isRequired && !k.isDerived && k.standard+k.none != "" }

// standardIn returns the standard value, unless other keys imply one.
func (k key) standardIn(implied values) string { return cmp.Or(implied[k.field], k.standard) }

func (k key) name() string { return cmp.Or(k.alias, k.field) }

// isSame tells whether two values mean the same. The order of a list does not count.
func (k key) isSame(a, b string) bool {
	if k.form != list {
		return a == b || (k.ignoresCase && strings.EqualFold(a, b))
	}

	return slices.Equal(slices.Sorted(slices.Values(entriesOf(a))), slices.Sorted(slices.Values(entriesOf(b))))
}

// canonical returns a value of the cluster in the form that the reader gives it, and sorts a list.
func (k key) canonical(value string) string {
	if k.form != list || k.parse == nil || value == "" {
		return value
	}

	entries := entriesOf(value)
	for i, entry := range entries {
		if parsed, err := k.parse(entry); err == nil {
			entries[i] = parsed
		}
	}

	slices.Sort(entries)

	return asJSON(entries)
}

func entriesOf(list string) (entries []string) {
	_ = json.Unmarshal([]byte(list), &entries) // An empty value has no entries.

	return entries
}

func asJSON(v any) string {
	encoded, _ := json.Marshal(v) // Strings, and lists and maps of them, can always be encoded.

	return string(encoded)
}

// call is a REST call that creates, changes or removes an object.
type call struct {
	fields []string // the keys that it sets
	send   func(ctx context.Context, c *api.Client, at path, v values) (advice []string, _ error)
	// adapt turns the word none, which is an empty value, into what the call takes for it. It may be nil.
	adapt func(v, present values)

	needsSecrets bool // it would drop a secret that it does not get
	replacesAll  bool // it needs the values that stay, too
	admitsHosts  bool // it decides which machines a host or an address group stands for
}

// post returns the call of a method that takes only a body. The values in `preset` apply unless the file has others.
func post[B, A any](method func(*api.Client, context.Context, B) (A, error), preset values) call {
	return postBy(func(ctx context.Context, c *api.Client, _ path, body B) (A, error) {
		return method(c, ctx, body)
	}, preset)
}

// postTo returns the call of a method that takes the name of a volume, a host or the like, and a body.
func postTo[B, A any](method func(*api.Client, context.Context, string, B) (A, error)) call {
	return postBy(func(ctx context.Context, c *api.Client, at path, body B) (A, error) {
		return method(c, ctx, at[1], body)
	}, nil)
}

// postBy returns a call whose body gets each value for which it has a field, and the names in the object's path.
func postBy[B, A any](send func(context.Context, *api.Client, path, B) (A, error), preset values) call {
	isText := map[string]bool{}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[B]()) {
		field, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		isText[field] = f.Type.Kind() == reflect.String || f.Type == reflect.TypeFor[*string]()
	}

	return call{
		fields: slices.Sorted(maps.Keys(isText)),
		send: func(ctx context.Context, c *api.Client, at path, v values) ([]string, error) {
			name := at[len(at)-1]
			all := values{"name": name, "host": name, "client": name, "volume": at[min(1, len(at)-1)]}
			maps.Copy(all, preset)
			maps.Copy(all, v)

			object := map[string]json.RawMessage{}
			for field, value := range all {
				if text, has := isText[field]; text {
					object[field] = json.RawMessage(asJSON(value))
				} else if has && value != "" {
					object[field] = json.RawMessage(value)
				}
			}

			var body B
			if err := json.Unmarshal([]byte(asJSON(object)), &body); err != nil {
				return nil, err
			}

			answer, err := send(ctx, c, at, body)
			return adviceIn(answer), err
		},
	}
}

// removal returns the call that removes an object.
func removal[A any](remove func(context.Context, *api.Client, path) (A, error)) call {
	return call{send: func(ctx context.Context, c *api.Client, at path, _ values) ([]string, error) {
		answer, err := remove(ctx, c, at)
		return adviceIn(answer), err
	}}
}

// replaceNone sets a field of a request if a key is to become none.
func replaceNone(v values, key, field, value string) {
	if wanted, isSent := v[key]; isSent && wanted == "" {
		v[field] = value
	}
}

func (c call) adapting(adapt func(v, present values)) call {
	c.adapt = adapt

	return c
}

func (c call) withAllSecrets() call {
	c.needsSecrets = true

	return c
}

// mayChange tells whether a call sets a key of an existing object.
func (k *kind) mayChange(of key) bool {
	return slices.ContainsFunc(k.changes, func(c call) bool { return slices.Contains(c.fields, of.field) })
}

func (c call) replacingAll() call {
	c.replacesAll = true

	return c
}

func (c call) admittingHosts() call {
	c.admitsHosts = true

	return c
}

// leadsTo tells whether a path is that of an object of the kind, or its beginning.
func (k *kind) leadsTo(at path) bool {
	return len(at) <= len(k.pattern) && slices.EqualFunc(k.pattern[:len(at)], at, func(want, name string) bool {
		return want == anyName || want == name
	})
}

// kindAt returns the kind of the object at a path, or nil if no object is there.
func kindAt(at path) *kind {
	for _, k := range kinds() {
		if len(k.pattern) == len(at) && k.leadsTo(at) {
			return k
		}
	}

	return nil
}

// object is a volume, a host or the like, in a file or in a cluster.
type object struct {
	*kind
	path   path
	values values
	// secrets has the names of their files, or "" for none, if the object is from a file. Otherwise it has digests.
	secrets   map[string]string
	line      int       // in a file
	belongsTo api.Owner // in a cluster
	remark    string    // in a cluster
}

// title returns the names in the object's path, as in "vm1: esx1".
func (o object) title() string {
	var names []string
	for i, name := range o.path {
		if o.pattern[i] == anyName {
			names = append(names, name)
		}
	}

	return strings.Join(names, ": ")
}

// value returns the value of a key that is no secret.
func (o object) value(k key) string {
	if value, has := o.values[k.field]; has {
		return value
	}

	return k.standard
}

// names tells whether an object of a file has a key.
func (o object) names(k key) bool {
	_, hasValue := o.values[k.field]
	_, hasFile := o.secrets[k.field]

	return hasValue || hasFile
}

// hasValue tells whether a key has a value. A secret can only be compared with none.
func (o object) hasValue(k key, value string) bool {
	if k.form != secret {
		return k.isSame(o.value(k), value)
	}

	text, has := o.secrets[k.field]

	return !has || (o.line > 0 && text == "")
}
