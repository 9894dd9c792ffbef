package program

import "github.com/pmsapp/pmsapp/appliance/api"

// Alerts returns the texts of a status' warnings. It leaves out those about the location of the pools, because tests
// keep their files where temporary files are, on the system disk or in memory.
func Alerts(s api.Status) (texts []string) {
	for _, a := range s.Alerts {
		if a.Kind != "pool-place" && a.Kind != "only-in-memory" {
			texts = append(texts, a.Text)
		}
	}
	return texts
}
