// Package smart knows what disks say of their own health. Asking them needs root, which the daemon does not have. So
// a service of its own runs smartctl now and then, and leaves its answers in files (examine.go). The daemon reads these
// files, and judges them (parse.go, and this file). docs/adr/disk-health.md says why.
package smart

import "fmt"

// Reading is what a disk has said of itself. A nil field is one that the disk does not tell.
type Reading struct {
	Model, Serial string
	Passed        *bool  // the disk's own verdict; a disk that is only too hot or past its rated wear has passed
	Wear          *int64 // how much of its rated life an SSD has used, in percent; it may be more than 100
	Celsius       *int64
	Hours         *int64 // how long it has been switched on
	Replaced      *int64 // how many bad sectors it has replaced by spare ones
	Pending       *int64 // how many sectors it cannot read at present
	Uncorrected   *int64 // how many reads and writes it could not correct in its whole life
}

// A disk counts as failing from these numbers on. The counters never go down, and many disks work for years with a few
// bad sectors, so a warning at the first one could never be ended.
const (
	manyReplaced    = 100
	manyUncorrected = 10
)

// Worn is the wear from which on a disk should be replaced, in percent.
const Worn = 90

// Faults returns the reasons why the disk counts as failing. There are none for a healthy disk.
func (r Reading) Faults() (all []string) {
	if r.Passed != nil && !*r.Passed {
		all = append(all, "its own test says that it fails")
	}
	for _, c := range []struct {
		count *int64
		from  int64
		text  string
	}{
		{r.Pending, 1, "it cannot read %d of its sectors"},
		{r.Replaced, manyReplaced, "it has replaced %d bad sectors"},
		{r.Uncorrected, manyUncorrected, "it could not correct %d errors"},
	} {
		if c.count != nil && *c.count >= c.from {
			all = append(all, fmt.Sprintf(c.text, *c.count))
		}
	}
	return all
}

// Errors returns how many bad sectors and uncorrected errors the disk has counted, or nil if it counts none of them.
func (r Reading) Errors() (sum *int64) {
	for _, n := range []*int64{r.Replaced, r.Pending, r.Uncorrected} {
		if n != nil {
			if sum == nil {
				sum = new(int64)
			}
			*sum += *n
		}
	}
	return sum
}
