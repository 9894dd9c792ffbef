// Package classes decides which class a pool has, and whether a volume may name a class (docs/adr/classes.md).
//
// A node reports a class for each of its pools: the one in its configuration file, or else the kind of the disk. The
// leader records that in the catalog, unless an admin has named a class there. Package placement chooses pools by their
// classes, and package capacity counts their space.
package classes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Detect returns the class of the disks below a path of this machine, or "" if the kernel does not report it.
func Detect(path string) string {
	switch rotates, known := blockdev.Rotates("/", path); {
	case !known:
		return ""
	case rotates:
		return catalog.HDD
	}
	return catalog.SSD
}

// Parse returns the class that a request names. The parameter none is the keyword that means "no class", such as
// api.AnyClass; Parse returns "" for it.
func Parse(word, none string) (string, error) {
	if word == none {
		return "", nil
	}
	if !catalog.IsClass(word) {
		return "", api.Errorf(api.ErrInvalid.In("class"), fmt.Sprintf("name ssd, hdd, %s, or a word of at most %d "+
			"lower-case letters (a to z), digits, - and _", none, catalog.MaxClass),
			"class: %.40q cannot be the name of a class", word)
	}
	return word, nil
}

// Changes returns the catalog commands that record the pool classes which the nodes report, where the catalog is out of
// date.
func Changes(st *catalog.State, reported []capacity.Pool) (out []catalog.SetPoolClass) {
	for _, p := range reported {
		if have := st.Classes[p.ID]; catalog.IsClass(p.Class) && !have.Named && have.Class != p.Class {
			out = append(out, catalog.SetPoolClass{Pool: p.ID, Class: p.Class, Found: true})
		}
	}
	return out
}

// Nodes maps each class to the nodes that have a pool of that class.
type Nodes map[string][]ids.Node

// NodesOf returns for each class the nodes that have a pool of that class, whether the pool works at present or not. If
// the catalog has no class for a pool yet, the class that its node has reported (the parameter pools) is used.
func NodesOf(st *catalog.State, pools []capacity.Pool) Nodes {
	reported := map[ids.Pool]string{}
	for _, p := range pools {
		reported[p.ID] = p.Class
	}
	out := Nodes{}
	for _, n := range st.NodesByName() {
		for _, p := range n.Pools {
			if c := cmp.Or(st.ClassOf(p.ID), reported[p.ID]); c != "" && !slices.Contains(out[c], n.ID) {
				out[c] = append(out[c], n.ID)
			}
		}
	}
	return out
}

// Names returns the classes that pools have, sorted.
func (all Nodes) Names() []string { return slices.Sorted(maps.Keys(all)) }

// CheckEnough returns an error if too few nodes have a pool of the class for the given number of replicas, or if a node
// that the parameter on lists has no such pool.
func (all Nodes) CheckEnough(st *catalog.State, class string, replicas int, on []ids.Node) error {
	refusal, have := api.ErrConflict.For(api.ReasonNoPlace).In("class"), all[class]
	give := fmt.Sprintf("pmsapp pool add PATH --node NODE --class %[1]s adds a pool of that class, and "+
		"pmsapp pool set NODE PATH --class %[1]s gives it to a pool", class)
	if len(have) == 0 {
		return api.Errorf(refusal, give, "no pool has the class %s; the pools have: %s", class,
			cmp.Or(strings.Join(all.Names(), ", "), "none"))
	}
	for _, n := range on {
		if !slices.Contains(have, n) {
			return api.Errorf(refusal, give, "node %s has no pool of the class %s", st.Nodes[n].Name, class)
		}
	}
	if len(have) >= replicas {
		return nil
	}
	var names []string
	for _, n := range have {
		names = append(names, st.Nodes[n].Name)
	}
	return api.Errorf(refusal, give, "%d replicas need a node each, and the class %s is only on %s", replicas, class,
		strings.Join(names, " and "))
}
