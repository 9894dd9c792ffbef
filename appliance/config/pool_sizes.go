package config

import (
	"path/filepath"

	"github.com/pmsapp/pmsapp/internal/input"
)

// MinPoolSize catches a size whose unit was forgotten.
const MinPoolSize = 64 << 20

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
