package sitefile

import (
	"maps"
	"slices"
)

// This file decides what becomes of the objects and the settings that the cluster has, and the file lacks.

// Extra is an object that only the cluster has, or a setting of it that the file does not name.
type Extra struct {
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	Key  string `json:"key,omitempty"`
	// IsSurplus says that the file excludes it, but cannot remove it. It counts as a difference.
	IsSurplus bool `json:"surplus,omitempty"`
}

// isSurplus tells whether the file lacks an object in a list that it has, or has the word none in its place.
func (p *planner) isSurplus(o object) bool {
	if _, isInFile := p.wanted[o.path.id()]; isInFile {
		return false
	}

	for i := range o.path {
		if p.file.complete[o.path[:i+1].id()] {
			return true
		}
	}

	return false
}

// isRemoved tells whether the plan removes an object of the cluster.
func (p *planner) isRemoved(o object) bool {
	_, isInFile := p.wanted[o.path.id()]
	if isInFile || o.remove.send == nil || o.belongsTo.System != "" || !p.file.hasFormat {
		return false
	}

	return p.isSurplus(o) || (p.file.isExact && p.file.sections[o.path[0]])
}

// planSurplus removes or lists an object of the cluster that the file lacks. Of any other, it lists the settings that
// stay although the file lacks or excludes them.
func (p *planner) planSurplus(o object) {
	inFile, isInFile := p.wanted[o.path.id()]

	// Without a format number, the file may be older than the sections for the infrastructure.
	isCompared := p.file.sections[o.path[0]] || (!p.file.hasFormat && !o.isInfrastructure)

	switch {
	case o.belongsTo.System != "" || !isCompared:
	case p.isRemoved(o):
		p.Steps = append(p.Steps, Step{Kind: o.name, Name: o.title(), Result: Removed, path: o.path, call: o.remove,
			values: o.values, present: o.values})
	case !isInFile && !o.isPermanent:
		p.Extras = append(p.Extras, Extra{Kind: o.name, Name: o.title(), IsSurplus: p.isSurplus(o)})
	default:
		p.listKeys(o, inFile)
	}
}

func (p *planner) listKeys(o, inFile object) {
	standards := p.standardsOf(inFile)

	for _, k := range o.keys {
		if !k.hasStandard() || o.hasValue(k, k.standardIn(standards)) {
			continue
		}

		isExcluded := k.isKept && inFile.names(k) && inFile.hasValue(k, k.standard)
		if isExcluded || !inFile.names(k) {
			p.Extras = append(p.Extras, Extra{Kind: o.name, Name: o.title(), Key: k.name(), IsSurplus: isExcluded})
		}
	}
}

// standardsOf returns the values that other keys of an object in the file imply, as a profile does for timeouts.
func (p *planner) standardsOf(o object) values {
	if o.kind == nil || o.implied == nil {
		return nil
	}

	return o.implied(o.values)
}

// completed returns an object of the file with the standard value for each setting that it lacks, and that a call can
// take back.
func (p *planner) completed(o object) object {
	present, exists := p.present[o.path.id()]
	if !exists {
		return o
	}

	standards := p.standardsOf(o)
	o.values, o.secrets = maps.Clone(o.values), maps.Clone(o.secrets)

	for _, k := range o.keys {
		standard := k.standardIn(standards)
		if o.names(k) || !k.hasStandard() || k.isKept || !o.mayChange(k) || present.hasValue(k, standard) {
			continue
		}

		if k.form == secret {
			o.secrets[k.field] = ""
		} else {
			o.values[k.field] = standard
		}
	}

	return o
}

// exactObjects returns the objects of the file as --exact understands them.
func (p *planner) exactObjects(present []object) (all []object) {
	isInFile := map[string]bool{}
	for _, o := range p.file.objects {
		isInFile[o.path.id()] = true
		all = append(all, p.completed(o))
	}

	for _, o := range present {
		if o.isPermanent && p.file.sections[o.path[0]] && !isInFile[o.path.id()] {
			all = append(all, p.completed(object{kind: o.kind, path: o.path, values: values{}, secrets: values{}}))
		}
	}

	return all
}

// rank returns the place of a step in the plan. Removals come last, so that what replaces an object is there first.
// Only those come earlier that are in the way of other steps.
func (p *planner) rank(s Step) int {
	place := func(name string) int {
		return 2 * slices.IndexFunc(kinds(), func(k *kind) bool { return k.name == name })
	}

	switch {
	case s.Result != Removed:
		return place(s.Kind)
	case s.Kind == "export" || s.Kind == "map":
		return place("export") - 1
	case s.Kind == "address-group" && p.file.complete[s.path[:2].id()]: // before the group gets further volumes
		return place(s.Kind) + 1
	}

	return 4*len(kinds()) - place(s.Kind)
}
