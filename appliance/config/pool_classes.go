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
		if !filepath.IsAbs(p) { // it need not be in pools: the node has to start after a pool was deleted from there
			return invalidKey("pool_classes", "%q is not an absolute path, as in /srv/pool1", p)
		}
		if filepath.Dir(filepath.Clean(p)) == "/dev" { // two disks that swap their names would swap their classes
			return invalidKey("pool_classes",
				"%s may be another disk after a restart: name it as in /dev/disk/by-id here "+
					"and in pools, or use pmsapp pool set", p)
		}
		if class := c.PoolClasses[p]; !catalog.IsClass(class) {
			return invalidKey("pool_classes",
				"%q cannot be the name of a class: name ssd, hdd, or a word of at most %d "+
					"lower-case letters (a to z), digits, - and _", class, catalog.MaxClass)
		}
	}
	return nil
}
