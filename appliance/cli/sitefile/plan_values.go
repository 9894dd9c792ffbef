package sitefile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// readSecrets returns the secrets that an object needs. A file may be missing if the cluster has the secret, because an
// export writes no such files.
func (p *planner) readSecrets(o, present object, exists bool) values {
	secrets := values{}

	for _, k := range o.keys {
		file, isNamed := o.secrets[k.field]
		if k.form != secret || !isNamed {
			continue
		}

		if file == "" { // none
			secrets[k.field] = ""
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
		if k.isKept && o.hasValue(k, k.standard) { // planSurplus lists it if it differs.
			continue
		}

		if k.form != secret {
			value, isNamed := o.values[k.field]
			if isNamed && !k.isInitial && (!k.isSame(value, present.value(k)) || (!exists && k.isRequired)) {
				all = append(all, k)
			}
			continue
		}

		text, isRead := secrets[k.field]

		switch digest, isStored := present.secrets[k.field]; {
		case isRead && text == "":
			if isStored {
				all = append(all, k)
			}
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
			s.values[k.keeps] = kept
		}

		for _, field := range append([]string{k.field, k.keeps}, k.sentWith...) {
			if value, isNamed := wanted[field]; isNamed {
				s.values[field] = value
			}
		}

		change := Change{Key: k.name(), To: cmp.Or(o.secrets[k.field], none)}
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

	for _, field := range slices.Sorted(maps.Keys(present.secrets)) {
		if _, isRead := secrets[field]; s.call.needsSecrets && !isRead {
			s.Error = api.Errorf(api.ErrConflict.In(field), "give it "+field+"_file, and write that file",
				"a change of the %s needs its secret again", o.name)
		}
	}

	if s.call.adapt != nil {
		s.call.adapt(s.values, present.values)
	}

	if s.Error != nil {
		s.Result = Refused
	}
}
