package config

import (
	"maps"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// ClassOf returns the class that the file gives to the pool at a path, or "".
func (c Config) ClassOf(path string) string {
	for _, p := range slices.Sorted(maps.Keys(c.PoolClasses)) {
		if filepath.Clean(p) == filepath.Clean(path) {
			return c.PoolClasses[p]
		}
	}
	return ""
}

func (c Config) validateClasses() error {
	for _, p := range slices.Sorted(maps.Keys(c.PoolClasses)) {
		if !slices.ContainsFunc(c.Pools, func(q string) bool { return filepath.Clean(p) == filepath.Clean(q) }) {
			return bad("pool_classes", "%q is not in pools; pmsapp pool set gives a class to a pool that a command has "+
				"added", p)
		}
		if class := c.PoolClasses[p]; !catalog.IsClass(class) {
			return bad("pool_classes", "%q cannot be the name of a class: name ssd, hdd, or a word of at most %d "+
				"lower-case letters, digits, - and _", class, catalog.MaxClass)
		}
	}
	return nil
}
