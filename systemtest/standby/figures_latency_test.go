package standby

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// guestLatencies computes what a guest sees with a snapshot each hour, and with a run each 15 minutes, from the
// measured latencies of first overwrites and of further ones. The guest makes ten writes a second to 20 GiB.
func guestLatencies(first, again []time.Duration) []string {
	const pieces, writesPerHour = 20 * gib / piece, 36000
	lines := []string{"first overwrites: " + describeLatencies(first), "further ones: " + describeLatencies(again)}
	random := rand.New(rand.NewPCG(1, 1))
	for _, guest := range []struct {
		name string
		next func() uint64
	}{
		{"Zipf 1.2", rand.NewZipf(random, 1.2, 1, pieces-1).Uint64},
		{"uniform in 64 MiB", func() uint64 { return random.Uint64N(64 * mib / piece) }},
		{"uniform in 20 GiB", func() uint64 { return random.Uint64N(pieces) }},
	} {
		for _, perHour := range []int{1, 4} {
			var seen []time.Duration
			firsts, isSaved := 0, map[uint64]bool{}
			for i := range 8 * writesPerHour {
				if i%(writesPerHour/perHour) == 0 {
					clear(isSaved)
				}
				samples := again
				if at := guest.next(); !isSaved[at] {
					samples, isSaved[at], firsts = first, true, firsts+1
				}
				seen = append(seen, samples[random.IntN(len(samples))])
			}
			lines = append(lines, fmt.Sprintf("%s, a snapshot each %d minutes: %d %% first overwrites; %s", guest.name,
				60/perHour, firsts*100/len(seen), describeLatencies(seen)))
		}
	}
	return lines
}

func describeLatencies(all []time.Duration) string {
	all = slices.Sorted(slices.Values(all))
	var sum time.Duration
	for _, d := range all {
		sum += d
	}
	return fmt.Sprintf("median %d µs, mean %d µs, p99 %d µs", all[len(all)/2].Microseconds(),
		sum.Microseconds()/int64(len(all)), all[len(all)*99/100].Microseconds())
}
