package config

import (
	"path/filepath"

	"github.com/pmsapp/pmsapp/internal/input"
)

// MinPoolSize catches a size whose unit was forgotten.
const MinPoolSize = 64 << 20

// PoolOnSystemDisk is where a machine without a free disk gets its pool.
const PoolOnSystemDisk = "/srv/pmsapp"

// MeansSystemDisk tells whether a new pool is on the system's disk on purpose, and not for lack of a mount.
func (c Config) MeansSystemDisk(path string) bool {
	return path == PoolOnSystemDisk || c.NewPoolSize(path) > 0
}

// NewPoolSize returns the size that the file gives to a new pool at a path, or 0.
func (c Config) NewPoolSize(path string) int64 {
	size, _ := input.Size(c.PoolSizes[path]) // Validate has checked each entry.

	return size
}

func (c Config) validateSizes() error {
	for path, text := range c.PoolSizes {
		if !filepath.IsAbs(path) || filepath.Clean(path) != path {
			return invalidKey("pool_sizes", "%q is not a clean absolute path, as in /srv/pool1", path)
		}

		if c.NewPoolSize(path) < MinPoolSize {
			return invalidKey("pool_sizes", "%q is not a size of at least 64M, as in 200G", text)
		}
	}

	return nil
}
