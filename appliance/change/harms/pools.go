package harms

import "github.com/pmsapp/pmsapp/appliance/api"

// OfNewPool returns the harm of making a path a pool.
func OfNewPool(path string, isInMemory bool) []api.Harm {
	if !isInMemory {
		return nil
	}

	return []api.Harm{{Kind: api.UnsafePlace,
		Text: path + " is in memory, so the replicas in it would be gone when the machine restarts"}}
}
