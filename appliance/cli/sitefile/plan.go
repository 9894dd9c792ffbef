package sitefile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Result says what a step has done, or would do.
type Result string

// The results of steps.
const (
	Created   Result = "created"
	Changed   Result = "changed"
	Unchanged Result = "unchanged"
	Refused   Result = "refused"
	Failed    Result = "failed" // the call had no clear answer, so it may have taken effect
)

// Step is one call for one object, or the finding that the object needs none.
type Step struct {
	Kind    string     `json:"kind"`
	Name    string     `json:"name,omitempty"`
	Result  Result     `json:"result"`
	Changes []Change   `json:"changes,omitempty"`
	Error   *api.Error `json:"error,omitempty"`

	path   path
	call   call
	values values // what the call sends, with the secrets
	needs  []path
}

// Change is the new value of a key. For a secret it has the name of the file, and no former value.
type Change struct {
	Key  string `json:"key"`
	From string `json:"from,omitempty"`
	To   string `json:"to"`
}

// Extra is an object that only the cluster has, or a setting of it that the file does not name.
type Extra struct {
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	Key  string `json:"key,omitempty"`
}

// Plan is the difference between a file and a cluster. After Apply it says what was done.
type Plan struct {
	Changed bool     `json:"changed"` // at least one step creates or changes something
	Steps   []Step   `json:"steps"`
	Extras  []Extra  `json:"not_in_file"`
	Notes   []string `json:"notes,omitempty"`
}

// ReadSecret returns the secret in a file. field is its key in requests.
type ReadSecret func(field, file string) (string, error)

type planner struct {
	Plan
	mistakes
	site       api.SiteDescription
	readSecret ReadSecret
	present    map[string]object // the cluster's objects, by the ids of their paths
	wanted     map[string]object // the file's objects, likewise
	known      map[string]bool   // the ids of all paths in the file or the cluster, and of their beginnings
}

// Compare plans the steps that give a site what the file has. It returns an error, and no steps, if the file refers to
// something that does not exist, or lacks what a new object needs.
func (f File) Compare(site api.SiteDescription, readSecret ReadSecret) (*Plan, error) {
	present, err := objectsOf(site)
	if err != nil {
		return nil, err
	}

	p := &planner{Steps: []Step{}, Extras: []Extra{}, site: site, readSecret: readSecret,
		present: map[string]object{}, known: map[string]bool{}}
	for _, o := range present {
		p.present[o.path.id()] = o
		for _, group := range groupsOf(o) { // It may have lost its last member.
			p.known[group.id()] = true
		}
	}
	for _, o := range slices.Concat(present, f.objects) {
		for i := range o.path {
			p.known[o.path[:i+1].id()] = true
		}
	}

	p.wanted = p.index(f.objects)
	for _, o := range slices.SortedStableFunc(slices.Values(f.objects), inOrderOfSteps) {
		p.plan(o, p.wanted[o.path[:min(2, len(o.path))].id()])
	}
	for _, o := range present {
		p.findExtras(o)
	}

	if err := errors.Join(p.mistakes...); err != nil {
		return nil, err
	}

	p.Changed = p.Count(Created, Changed) > 0

	return &p.Plan, nil
}

// inOrderOfSteps puts the mappings with a LUN number first, so that the cluster does not give that number to another.
func inOrderOfSteps(a, b object) int {
	return cmp.Or(byKind(a, b), min(len(b.values["lun"]), 1)-min(len(a.values["lun"]), 1))
}

// index returns the objects of a file by the ids of their paths, and reports those that exclude each other.
func (p *planner) index(objects []object) map[string]object {
	all, taken := map[string]object{}, map[string]int{}

	for _, o := range objects {
		all[o.path.id()] = o

		claims := []string{o.path.id()}
		switch o.name {
		case "volume", "share":
			claims = []string{"name " + strings.ToLower(o.path[1])}
		case "map":
			if lun, has := o.values["lun"]; has {
				claims = append(claims, "LUN "+lun+" "+o.path[3])
			}
		}

		for _, claim := range claims {
			if line, isTaken := taken[claim]; isTaken {
				p.add(o.line, "%s %s: line %d has the same name or LUN", o.name, o.title(), line)
			}
			taken[claim] = o.line
		}
	}

	for _, o := range objects {
		if o.name != "map" {
			continue
		}
		if export, has := all[o.path[:2].child("export").id()]; has {
			p.add(o.line, "volume %s has an export in line %d, so it cannot have maps", o.path[1], export.line)
		}
	}

	return all
}

// plan adds the steps for an object. top is the volume or share to which it belongs, or the object itself.
func (p *planner) plan(o, top object) {
	present, exists := p.present[o.path.id()]
	step := Step{Kind: o.name, Name: o.title(), Result: Unchanged, path: o.path}

	step.Error = p.refusalOf(o, top)
	if step.Error != nil {
		step.Result = Refused
		p.Steps = append(p.Steps, step)
		return
	}

	step.needs = p.findMistakes(o, !exists)
	secrets := p.readSecrets(o, present, exists)
	differing, uncompared := p.differences(o, secrets, present, exists)
	before := len(p.Steps)

	add := func(result Result, c call) {
		isSet := func(k key) bool { return slices.Contains(c.fields, k.field) }
		if result == Created || slices.ContainsFunc(differing, isSet) {
			s := step
			s.Result, s.call = result, c
			own := slices.DeleteFunc(slices.Clone(differing), func(k key) bool { return !isSet(k) })
			s.fill(o, secrets, present, own)
			p.Steps = append(p.Steps, s)
			differing = slices.DeleteFunc(differing, isSet)
		}
	}

	if !exists && o.name == "repository" && secrets["passphrase"] == "" {
		p.Notes = append(p.Notes, "Backups in a new repository can only be restored with its recovery sheet: "+
			"pmsapp repository show "+o.title()+" --sheet")
	}

	if !exists {
		add(Created, o.create)
		step.needs = append(slices.Clip(step.needs), o.path)
	}
	for _, c := range o.changes {
		add(Changed, c)
	}
	for _, k := range slices.Clone(differing) {
		add(Changed, call{fields: []string{k.field}})
	}

	if uncompared != "" {
		step.Result = Refused
		step.Error = api.Errorf(api.ErrRole, "ask an admin", "your role may not compare or set %s", uncompared)
	}
	if len(p.Steps) == before || step.Result == Refused {
		p.Steps = append(p.Steps, step)
	}
}

// refusalOf returns why no step may be planned for an object, or nil.
func (p *planner) refusalOf(o, top object) *api.Error {
	if slices.Contains(p.site.Withheld, o.path[0]) {
		return api.Errorf(api.ErrRole, "ask an admin", "your role may not read or change %s", o.path[0])
	}

	if o.path[0] != "volumes" && o.path[0] != "shares" {
		return nil
	}

	var labels map[string]string
	_ = json.Unmarshal([]byte(top.values["labels"]), &labels) // An empty value has no labels.

	if owner := cmp.Or(p.present[top.path.id()].belongsTo, api.OwnerOf(top.path[1], labels)); owner.System != "" {
		return api.Errorf(api.ErrConflict, "remove it from the file", "it belongs to the %s, whose plugin manages it",
			owner.Called())
	}

	return nil
}

// findMistakes reports the mistakes of an object that its single values do not show. It returns what the object needs.
func (p *planner) findMistakes(o object, isNew bool) (needs []path) {
	report := func(err error) { p.add(o.line, "%s %s: %w", o.name, o.title(), err) }

	given := maps.Clone(o.values)
	maps.Copy(given, o.secrets)

	for _, k := range o.keys {
		if isNew && k.isRequired && given[k.field] == "" {
			report(fmt.Errorf("it is new, and needs the key %s", k.name()))
		}
	}

	if o.check != nil {
		if err := o.check(given, isNew); err != nil {
			report(err)
		}
	}

	if o.needs != nil {
		needs = o.needs(o)
	}
	for _, needed := range needs {
		if !p.known[needed.id()] {
			report(fmt.Errorf("neither the file nor the cluster has %.80q among its %s", needed[1], needed[0]))
		}
	}

	return needs
}

// readSecrets returns the secrets that an object needs. A file may be missing if the cluster has the secret, because an
// export writes no such files.
func (p *planner) readSecrets(o, present object, exists bool) values {
	secrets := values{}

	for _, k := range o.keys {
		file, isNamed := o.secrets[k.field]
		if k.form != secret || !isNamed {
			continue
		}

		if k.isInitial && exists {
			p.Notes = append(p.Notes, fmt.Sprintf("The %s %s exists, so its %s is not compared with %s.", o.name,
				o.title(), k.field, file))
			continue
		}

		_, isStored := present.secrets[k.field]

		switch text, err := p.readSecret(k.field, file); {
		case isStored && errors.Is(err, fs.ErrNotExist):
			p.Notes = append(p.Notes, fmt.Sprintf("%s does not exist, so %s of the %s %s is not compared.", file,
				k.field, o.name, o.title()))
		case err != nil:
			p.add(o.line, "%s %s: %s: %w", o.name, o.title(), k.name(), err)
		default:
			secrets[k.field] = text
		}
	}

	return secrets
}

// differences returns the keys for which the file has other values than the cluster, or than a new object would. It
// also names a secret that the caller's role cannot compare, if there is one.
func (p *planner) differences(o object, secrets values, present object, exists bool) (all []key, uncompared string) {
	if exists && o.stored != nil {
		o.values = o.stored(p, o)
	}

	for _, k := range o.keys {
		if k.form != secret {
			value, isNamed := o.values[k.field]
			if isNamed && (!k.isSame(value, present.value(k)) || !exists && k.isRequired) {
				all = append(all, k)
			}
			continue
		}

		text, isRead := secrets[k.field]

		switch digest, isStored := present.secrets[k.field]; {
		case !isRead || text == present.values[k.field]: // A URL that is no secret is described in full.
		case isStored && digest == "":
			uncompared = k.name()
		case digest != p.site.Digest(text):
			all = append(all, k)
		}
	}

	return all, uncompared
}

// fill gives a step the changes of some keys and the values for its call, or refuses it.
func (s *Step) fill(o object, secrets values, present object, keys []key) {
	wanted := maps.Clone(o.values)
	maps.Copy(wanted, secrets)

	s.values = values{}
	if s.call.replacesAll {
		maps.Copy(s.values, present.values)
		maps.Copy(s.values, wanted)
	}

	for _, k := range keys {
		if kept := present.values[k.keeps]; len(entriesOf(kept)) > 0 {
			s.values[k.keeps] = cmp.Or(wanted[k.keeps], kept)
		}

		for _, field := range append([]string{k.field}, k.sentWith...) {
			if value, isNamed := wanted[field]; isNamed {
				s.values[field] = value
			}
		}

		change := Change{Key: k.name(), To: o.secrets[k.field]}
		if k.form != secret {
			change.To = k.text(wanted[k.field])
		}
		if k.form != secret && s.Result == Changed {
			change.From = k.text(present.value(k))
		}
		s.Changes = append(s.Changes, change)

		switch {
		case s.call.send == nil:
			s.Error = api.Errorf(api.ErrConflict.In(k.field), "correct the file, or use the single commands",
				"%s of an existing %s cannot be changed by a file", k.name(), o.name)
		case k.onlyGrows && numberIn(wanted[k.field]) < numberIn(present.value(k)):
			s.Error = api.Errorf(api.ErrConflict.In(k.field), "correct the file", "a file never reduces %s", k.name())
		}
	}

	if s.Error != nil {
		s.Result = Refused
	}
}

// findExtras lists an object of the cluster that the file lacks, or else its settings that the file does not name and
// that somebody has chosen.
func (p *planner) findExtras(o object) {
	inFile, isInFile := p.wanted[o.path.id()]

	switch {
	case o.belongsTo.System != "":
		return
	case !isInFile && len(o.path) > 1:
		p.Extras = append(p.Extras, Extra{Kind: o.name, Name: o.title()})
		return
	}

	for _, k := range o.keys {
		_, isNamed := inFile.values[k.field]
		_, hasFile := inFile.secrets[k.field]
		hasStandard := !k.isRequired && (k.standard != "" || !k.isStated)

		if !isNamed && !hasFile && k.form != secret && hasStandard && o.value(k) != k.standard {
			p.Extras = append(p.Extras, Extra{Kind: o.name, Name: o.title(), Key: k.name()})
		}
	}
}

// Count returns how many steps have one of the results.
func (p *Plan) Count(results ...Result) (n int) {
	for _, s := range p.Steps {
		if slices.Contains(results, s.Result) {
			n++
		}
	}

	return n
}
