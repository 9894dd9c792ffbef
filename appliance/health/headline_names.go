package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file names things in the admin's terms, such as guests for volumes and disks for pools, and keeps headlines
// short. headline_disk_names.go finds the names of disks.

// These lengths are in characters.
const (
	MaxHeadline = 140
	maxName     = 40
	maxList     = 60
)

// truncateMiddle shortens a text by replacing its middle with an ellipsis. The parameter most is the maximum length in
// characters. The end is kept, because the names of disks and volumes often differ only there.
func truncateMiddle(text string, most int) string {
	r := []rune(text)
	if len(r) <= most {
		return text
	}
	return string(r[:most/2-1]) + "…" + string(r[len(r)-most/2:])
}

// fitSentences returns the first sentence, followed by as many of the others as fit into a headline.
func fitSentences(first string, others ...string) string {
	text := truncateMiddle(first, MaxHeadline)
	for _, s := range others {
		text = firstFitting(strings.TrimSpace(text+" "+s), text)
	}
	return text
}

// firstFitting returns the first text that is short enough for a headline, or else the last one.
func firstFitting(texts ...string) (text string) {
	for _, text = range texts {
		if len([]rune(text)) <= MaxHeadline {
			break
		}
	}
	return text
}

// listSome formats a list for a headline: the first few names, followed by the number of the others. The list must not
// be empty.
func listSome(names []string) string {
	if text := humanize.Names(names); len(names) == 1 || len(text) <= maxList {
		return truncateMiddle(text, maxList)
	}
	return fmt.Sprintf("%s and %d more", truncateMiddle(names[0], maxName), len(names)-1)
}

// volumeNamed returns the volume with the given name, or the zero Volume if there is none.
func (f Facts) volumeNamed(name string) Volume {
	for i := range f.Volumes {
		if f.Volumes[i].Name == name {
			return f.Volumes[i]
		}
	}
	return Volume{}
}

// poolAt returns the pool that a warning is about, or the zero Pool.
func (f Facts) poolAt(s warning.Subject) Pool {
	for _, p := range f.Pools() {
		if f.subjectOf(p) == s {
			return p
		}
	}
	return Pool{}
}

// guestNames names the guests of some volumes, each once. A volume without guests is listed by its own name.
func (f Facts) guestNames(volumes []string) (all []string) {
	users, isListed := map[string][]string{}, map[string]bool{}
	for i := range f.Volumes {
		users[f.Volumes[i].Name] = f.Volumes[i].users()
	}
	for _, name := range volumes {
		if len(users[name]) == 0 {
			users[name] = []string{name}
		}
		for _, who := range users[name] {
			if !isListed[who] {
				all, isListed[who] = append(all, who), true
			}
		}
	}
	return all
}

// users names the owner of a volume, or else the guests that have files on it.
func (v Volume) users() (all []string) {
	if v.Owner != "" {
		return []string{v.Owner}
	}
	for _, guest := range v.Guests {
		all = append(all, "guest "+guest)
	}
	return all
}

// subjectName names the subject of a warning in a sentence.
func (f Facts) subjectName(s warning.Subject) string {
	switch s.Type {
	case warning.OfCluster:
		return "the cluster"
	case warning.OfLink:
		return "the link between " + s.Node + " and " + s.Name
	case warning.OfPool:
		return truncateMiddle(f.DiskTitle(s.Node, s.Name), maxName) + " of " + s.Node
	case warning.OfVolume:
		v := f.volumeNamed(s.Name)
		if g := f.State.Volumes[v.ID].Standby; g != nil {
			s.Name = g.Name
		}
		return truncateMiddle(cmp.Or(v.Owner, s.String()), maxName)
	}
	return truncateMiddle(s.String(), maxName)
}

// GuestOf names a volume by who uses it, as in "guest 104 (erp)". It returns "" if that is not known.
func (f Facts) GuestOf(id ids.Volume) string {
	for i := range f.Volumes {
		if v := &f.Volumes[i]; v.ID == id && v.Owner == "" && len(v.Guests) > 0 {
			return "the datastore of " + listSome(v.users())
		} else if v.ID == id {
			return v.Owner
		}
	}
	return ""
}

// nodeNamed returns the node with the given name, or the zero Node if there is none.
func (f Facts) nodeNamed(name string) (n Node, ok bool) {
	if i := slices.IndexFunc(f.Nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		return f.Nodes[i], true
	}
	return n, false
}
