package catalog

import (
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// The classes that a node detects.
const (
	SSD = "ssd"
	HDD = "hdd"
)

// These keywords reset an admin's choice of a class, so no class can have them as its name.
const (
	AnyClass  = "any"  // the volume may lie in pools of any class
	AutoClass = "auto" // the pool has the class that its node reports
)

// MaxClass is the length of the longest name of a class.
const MaxClass = 32

// PoolClass is the class of a pool. It is stored separately from the Pool record, because the pool's node overwrites
// that record, and older programs drop it while the disk of an empty pool is absent.
type PoolClass struct {
	Class string `json:"Class,omitempty"`
	Named bool   `json:"Named,omitempty"` // an admin has set it, which overrides what the node reports
}

type (
	// SetPoolClass records the class of a pool. If Found is set, the class was detected by the pool's node, and does
	// not override one that an admin has set. Otherwise the class comes from an admin, and an empty Class restores
	// automatic detection. The pool need not be in the catalog yet, because a new pool gets its class before it is
	// added.
	SetPoolClass struct {
		Pool  ids.Pool `json:"Pool"`
		Class string   `json:"Class,omitempty"`
		Found bool     `json:"Found,omitempty"`
	}
	// SetVolumeClass names the class of the pools in which a volume is to lie; empty: any class will do.
	SetVolumeClass struct {
		Volume ids.Volume `json:"Volume"`
		Class  string     `json:"Class,omitempty"`
	}
)

// classMinVersion returns ClassesSince if the command is a CreateVolume that names a class, and otherwise 0.
func classMinVersion(b Body) int {
	if c, ok := b.(CreateVolume); ok && c.Volume.Class != "" {
		return ClassesSince
	}
	return firstVersion
}

// IsClass tells whether a word can be the name of a class: it has lower-case letters, digits, '-' and '_', and begins
// with a letter or a digit.
func IsClass(word string) bool {
	const first = "abcdefghijklmnopqrstuvwxyz0123456789"
	return word != "" && len(word) <= MaxClass && word != AnyClass && word != AutoClass &&
		strings.Contains(first, word[:1]) && strings.Trim(word, first+"-_") == ""
}

// checkClass returns an error unless class is empty or the name of a class.
func checkClass(class string) error {
	if class != "" && !IsClass(class) {
		return invalid("a class cannot be named %.40q", class)
	}
	return nil
}

func (b SetPoolClass) apply(s *State, _ Command) (Result, error) {
	if err := checkClass(b.Class); err != nil {
		return Result{}, err
	}
	c := s.Classes[b.Pool]
	switch {
	case b.Found && (c.Named || b.Class == ""):
		return Result{}, nil
	case b.Class == "": // the class stays until the node's report is recorded, so nothing moves in between
		c.Named = false
	default:
		c = PoolClass{Class: b.Class, Named: !b.Found}
	}
	all := map[ids.Pool]PoolClass{}
	maps.Copy(all, s.Classes)
	if len(all) >= MaxNodes*MaxPools {
		maps.DeleteFunc(all, func(p ids.Pool, _ PoolClass) bool { return !s.HasPool(p) })
	}
	all[b.Pool] = c
	s.Classes = all
	return Result{}, nil
}

// HasPool tells whether the pool with this id belongs to any node.
func (s *State) HasPool(id ids.Pool) bool {
	for _, n := range s.Nodes {
		if slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.ID == id }) {
			return true
		}
	}
	return false
}

func (b SetVolumeClass) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return Result{}, ErrNoVolume
	}
	if err := checkClass(b.Class); err != nil {
		return Result{}, err
	}
	v.Class = b.Class
	s.setVolume(v)
	return Result{}, nil
}

// ClassOf returns the class of a pool, or "" if none is recorded.
func (s *State) ClassOf(p ids.Pool) string { return s.Classes[p].Class }

// ClassOf returns the class of a pool, or "" if none is recorded.
func (v *View) ClassOf(p ids.Pool) string { return v.Classes[p].Class }

// AllowsClass tells whether the volume may lie in a pool of this class.
func (v *Volume) AllowsClass(class string) bool { return v.Class == "" || v.Class == class }

// ReplicasOutsideClass returns the replicas of a volume whose pools have another class than the volume requires.
func (s *State) ReplicasOutsideClass(v Volume) []Place {
	return slices.DeleteFunc(slices.Clone(v.Replicas), func(p Place) bool { return v.AllowsClass(s.ClassOf(p.Pool)) })
}
