package sitefile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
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
	Removed   Result = "removed"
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
	// Harms and NotJudged are set by Rehearse. NotJudged says why the leader may yet answer otherwise.
	Harms     []api.Harm `json:"harms,omitempty"`
	NotJudged string     `json:"not_judged,omitempty"`
	Advice    []string   `json:"advice,omitempty"` // what the single command would have said; set by Apply

	path    path
	call    call
	values  values // what the call sends, with the secrets
	present values // what the cluster has
	needs   []path
	// mayHaveData has the repositories that the plan adds before it creates a volume.
	mayHaveData     []path
	isNewRepository bool   // it creates a repository, and does not add an existing one
	awaitsInitiator bool   // see planner.awaitsInitiator
	lunHolder       string // see planner.lunHolder
}

// id is the same for the steps of two plans that make the same call for one object.
func (s *Step) id() string { return s.path.id() + "\n" + strings.Join(s.call.fields, " ") }

func (s *Step) isPending() bool {
	return s.Result == Created || s.Result == Changed || s.Result == Removed
}

// Change is the new value of a key. For a secret it has the name of the file, and no former value.
type Change struct {
	Key  string `json:"key"`
	From string `json:"from,omitempty"`
	To   string `json:"to"`
}

// Plan is the difference between a file and a cluster. After Apply it says what was done.
type Plan struct {
	Changed bool     `json:"changed"` // at least one step creates, changes or removes something
	Steps   []Step   `json:"steps"`
	Extras  []Extra  `json:"not_in_file"`
	Notes   []string `json:"notes,omitempty"`

	cluster string // the id that the file names
}

// ReadSecret returns the secret in a file. field is its key in requests.
type ReadSecret func(field, file string) (string, error)

type planner struct {
	Plan
	mistakes
	file       File
	added      []path               // the repositories that steps add
	initiators map[string]object    // the cluster's hosts, by the names of their initiators
	luns       map[[2]string]object // the cluster's mappings, by their hosts and LUN numbers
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

	p := &planner{Steps: []Step{}, Extras: []Extra{}, cluster: f.cluster, file: f,
		site: site, readSecret: readSecret}
	p.learn(present)

	objects := f.objects
	if f.isExact {
		objects = p.exactObjects(present)
	}

	p.wanted = p.index(objects)
	p.findKnown(present)

	for _, o := range slices.SortedStableFunc(slices.Values(objects), inOrderOfSteps) {
		p.plan(o, p.wanted[o.path[:min(2, len(o.path))].id()])
	}
	for _, o := range present {
		p.planSurplus(o)
	}

	if err := errors.Join(p.mistakes...); err != nil {
		return nil, err
	}

	slices.SortStableFunc(p.Steps, func(a, b Step) int { return p.rank(a) - p.rank(b) })
	p.Changed = p.Count(Created, Changed, Removed) > 0

	return &p.Plan, nil
}

// learn indexes the objects of the cluster.
func (p *planner) learn(present []object) {
	p.present, p.initiators = map[string]object{}, map[string]object{}
	p.luns = map[[2]string]object{}

	for _, o := range present {
		p.present[o.path.id()] = o
		if o.name == "map" {
			p.luns[[2]string{o.path[3], o.values["lun"]}] = o
		}
		for _, iqn := range entriesOf(o.values["iqns"]) {
			p.initiators[iqn] = o
		}
	}
}

// findKnown collects what steps may refer to. A host that the plan removes is not among that.
func (p *planner) findKnown(present []object) {
	p.known = map[string]bool{}

	for _, o := range present {
		for _, group := range groupsOf(o) { // It may have lost its last member.
			p.known[group.id()] = true
		}
	}

	for _, o := range slices.Concat(slices.DeleteFunc(slices.Clone(present), p.isRemoved), p.file.objects) {
		for i := range o.path {
			p.known[o.path[:i+1].id()] = true
		}
	}
}

// inOrderOfSteps puts the mappings with a LUN number first, so that the cluster does not give that number to another.
// It does the same with admins, so that the cluster has one at all times.
func inOrderOfSteps(a, b object) int {
	place := func(o object) int {
		if o.values["lun"] != "" || o.values["role"] == "admin" {
			return 0
		}
		return 1
	}

	return cmp.Or(byKind(a, b), place(a)-place(b))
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
		case "host":
			for _, iqn := range entriesOf(o.values["iqns"]) {
				claims = append(claims, "initiator "+iqn)
			}
		case "map":
			if lun, has := o.values["lun"]; has {
				claims = append(claims, "LUN "+lun+" "+o.path[3])
			}
		}

		for _, claim := range claims {
			if line, isTaken := taken[claim]; isTaken {
				p.add(o.line, "%s %s: line %d has the same name, initiator or LUN", o.name, o.title(), line)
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
	step := Step{Kind: o.name, Name: o.title(), Result: Unchanged, path: o.path, present: present.values,
		awaitsInitiator: p.awaitsInitiator(o), lunHolder: p.lunHolder(o)}

	step.Error = p.refusalOf(o, top)
	if step.Error != nil {
		step.Result = Refused
		p.Steps = append(p.Steps, step)
		return
	}

	if p.keepsOwnAddress(o) {
		p.Notes = append(p.Notes, "The file names another cluster, so this one keeps its own virtual address.")
		p.Steps = append(p.Steps, step)
		return
	}

	step.needs = p.findMistakes(o, !exists)

	if slices.ContainsFunc(p.site.Unknown, func(u api.SiteObject) bool { return slices.Equal(u.Path, o.path) }) {
		p.Notes = append(p.Notes, fmt.Sprintf("The %s %s is offline, so it is not compared.", o.name, o.title()))
		p.Steps = append(p.Steps, step)
		return
	}

	secrets := p.readSecrets(o, present, exists)
	differing, uncompared := p.differences(o, secrets, present, exists)
	before := len(p.Steps)

	if len(differing) > 0 && p.isOfUnknownNode(o) {
		step.Result = Refused
		step.Error = api.Errorf(api.ErrNotFound, "remove it from the file, or let it join first",
			"the cluster has no node %s", o.path[1])
		p.Steps = append(p.Steps, step)

		return
	}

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
		step.isNewRepository = true
	}

	if !exists && !o.isPermanent && (!o.isMadeOfKeys || len(differing) > 0) {
		if o.name == "repository" {
			p.added = append(p.added, o.path)
		} else if step.isStorage() {
			step.mayHaveData = p.added
		}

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

func (p *planner) isOfUnknownNode(o object) bool {
	if o.path[0] != "nodes" {
		return false
	}

	_, isKnown := p.present[o.path[:2].id()]

	return !isKnown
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

	if o.checkChange != nil && !isNew {
		if err := o.checkChange(given, p.present[o.path.id()].values); err != nil {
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

// Count returns how many steps have one of the results.
func (p *Plan) Count(results ...Result) (n int) {
	for _, s := range p.Steps {
		if slices.Contains(results, s.Result) {
			n++
		}
	}

	return n
}
