package settings

import (
	"encoding/json"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Values maps the names of settings (Row.Name) to their values.
type Values map[string]string

func (v Values) names() []string { return slices.Sorted(maps.Keys(v)) }

// FromRequest extracts the settings from an API request: each key that is present and names a row with a Command.
func FromRequest(request any) Values {
	values, v := Values{}, reflect.ValueOf(request)
	for _, f := range reflect.VisibleFields(v.Type()) {
		key, _, _ := strings.Cut(f.Tag.Get("json")+f.Tag.Get("query"), ",")
		field := v.FieldByIndex(f.Index)
		if r, known := Named(key); !known || r.Command == nil || field.IsZero() {
			continue
		}
		if field = reflect.Indirect(field); field.Kind() == reflect.String {
			values[key] = field.String()
		} else {
			values[key] = asJSON(field.Interface())
		}
	}
	return values
}

func asJSON(v any) string {
	b, _ := json.Marshal(v) // the types of requests can always be encoded
	return string(b)
}

// Of returns the values of a volume that differ from the defaults.
func Of(o Owner) Values {
	values := Values{}
	for _, r := range Table() {
		if r.Scope == OfVolume && r.AppliesTo(o.Volume) && r.IsSet(o) {
			values[r.Name] = r.Read(o)
		}
	}
	return values
}

// Show adds the settings of a volume to its description.
func Show(st *catalog.State, v catalog.Volume, out *api.Volume) {
	for _, r := range Table() {
		if r.Scope == OfVolume {
			r.Show(Owner{State: st, Name: v.Name, Volume: v}, out)
		}
	}
}

// ForNew returns the settings that have to be set by catalog commands when a volume is created. It takes them from the
// API request that creates the volume, and omits defaults and the settings that the creation itself applies.
func ForNew(request any) Values {
	values := FromRequest(request)
	maps.DeleteFunc(values, func(name, value string) bool {
		r, _ := Named(name)
		return r.Inherit != nil || value == r.Default
	})
	return values
}

// Inherited returns the record of a new clone, with those settings of its parent volume that decide how a volume is
// created, such as the class.
func Inherited(source catalog.Volume) (clone catalog.Volume) {
	for _, r := range Table() {
		if r.Cloned && r.Inherit != nil {
			r.Inherit(&clone, source)
		}
	}
	return clone
}

// ForClone returns the settings that have to be set by catalog commands when a clone is created. These are the
// settings in the request and, unless the request overrides them, those that the clone takes from its parent volume.
func ForClone(source Owner, request api.NewClone) Values {
	values, asked := ForNew(request), FromRequest(request)
	for name, value := range Of(source) {
		_, isAsked := asked[name]
		if r, _ := Named(name); r.Cloned && r.Inherit == nil && !isAsked {
			values[name] = value
		}
	}
	return values
}

// stateWithVolume returns a copy of a state whose only volume is v.
func stateWithVolume(st *catalog.State, v catalog.Volume) *catalog.State {
	then := *st
	then.Volumes = map[ids.Volume]catalog.Volume{v.ID: v}
	return &then
}

// boolValue returns its second argument if the first is true, and otherwise its third.
func boolValue(is bool, on, off string) string {
	if is {
		return on
	}
	return off
}

// isOn parses the value of a two-valued setting. The parameters on and off are the words for true and false, and any
// other value is an error.
func (c Change) isOn(name, on, off string) (bool, error) {
	if c.Value != on && c.Value != off {
		return false, api.Errorf(api.ErrInvalid.In(name), "", "%s: %.40q is neither %s nor %s", name, c.Value, on, off)
	}
	return c.Value == on, nil
}

// commandLine returns a command line. The arguments are quoted, and none of them can be taken for a flag.
func commandLine(command string, arguments ...string) string {
	for _, a := range arguments {
		if strings.HasPrefix(a, "-") {
			a = "NAME"
		}
		command += " " + humanize.Word(a)
	}
	return "pmsapp " + command
}

// quotedFlag returns a CLI flag with its quoted value, preceded by a space.
func quotedFlag(name, value string) string {
	if strings.HasPrefix(value, "-") {
		return " --" + name + "=" + humanize.Word(value)
	}
	return " --" + name + " " + humanize.Word(value)
}

// options is the value of a setting with several parts. Its keys are mostly the flags that set them.
type options url.Values

func optionsOf(value string) options {
	v, _ := url.ParseQuery(value) // what cannot be read is left out
	return options(v)
}

// add adds values, unless they are empty or 0.
func (o options) add(key string, values ...string) options {
	for _, v := range values {
		if v != "" && v != "0" {
			o[key] = append(o[key], v)
		}
	}
	return o
}

func (o options) get(key string) string { return url.Values(o).Get(key) }

func (o options) String() string { return url.Values(o).Encode() }

// flags formats the options with the given names as CLI flags, and ignores all other options.
func (o options) flags(names ...string) (text string) {
	for _, name := range names {
		for _, v := range o[name] {
			text += quotedFlag(name, v)
		}
	}
	return text
}

// boolFlag returns the CLI flag --name, without a value, if that option is set, and otherwise "".
func (o options) boolFlag(name string) string { return boolValue(o.get(name) != "", " --"+name, "") }
