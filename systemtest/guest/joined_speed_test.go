package guest

import (
	"flag"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

var joinedRounds = flag.Int("joined-rounds", 0, "how often TestJoinedPoolSpeed measures each load")

// TestJoinedPoolSpeed compares a host's writes to a pool of four joined disks with those to a pool on a single disk.
func TestJoinedPoolSpeed(t *testing.T) {
	if *joinedRounds == 0 {
		t.Skip("only measures, so it needs -joined-rounds")
	}

	s, isInside := newJoinedSite(t, 1, "1G")
	if !isInside {
		return
	}

	switchOn(s.a)
	s.a.configure(`"/dev/ubdb"`)
	s.a.do("pmsapp init" + startNode)
	s.connect(s.a)
	s.a.until("pmsapp volume create single --size 64M --replicas 1")
	s.a.do("pmsapp pool join guest1 ubdc ubdd ubde ubdf --class joined --yes")
	s.a.until("pmsapp volume create joined --size 64M --replicas 1 --class joined")
	s.a.do("for volume in single joined; do pmsapp lun export $volume --everybody --yes; done")

	urls := [2]string{s.lunURL("single"), s.lunURL("joined")}
	for _, url := range urls {
		timeWrites(t, url, "-s 1M -d 4 -c 64")
	}

	// The device mapper sends each flush to all members, and this kernel has one thread that flushes them in turn. A
	// disk without a volatile cache gets no flush. The data is on ubdb and ubdc, so the second case shows what the
	// flushes of idle members cost, and the third what else joining costs.
	for _, c := range []struct{ name, disks, cache string }{
		{"all disks have a cache", "ubd[b-f]", "write back"},
		{"only the disks with data have a cache", "ubd[d-f]", "write through"},
		{"no disk has a cache", "ubd[b-f]", "write through"},
	} {
		s.a.do("echo %s | tee /sys/block/%s/queue/write_cache", c.cache, c.disks)
		t.Log(c.name)
		compareWrites(t, s.a, urls)
	}
}

// printRequests prints the writes and flushes of each disk since /run/diskstats was saved. The kernel counts a request
// to flush as a write, too.
const printRequests = `awk '/ubd[b-f] / && NR == FNR { writes[$3] = $8; flushes[$3] = $19; next }
/ubd[b-f] / { printf "%s %d/%d ", $3, $8 - writes[$3], $19 - flushes[$3] }' /run/diskstats /proc/diskstats`

// compareWrites logs the speed of the second LUN relative to the first, and the requests to the disks, for each load.
func compareWrites(t *testing.T, node *nodeMachine, urls [2]string) {
	for _, load := range []string{"-s 4k -S 68k -d 1 -c 200", "-s 4k -S 68k -d 32 -c 900", "-s 256k -d 8 -c 128"} {
		node.do("cat /proc/diskstats >/run/diskstats")

		var ratios []float64
		for round := range *joinedRounds {
			var seconds [2]float64
			for _, i := range []int{round % 2, 1 - round%2} {
				seconds[i] = timeWrites(t, urls[i], load)
			}

			ratios = append(ratios, seconds[0]/seconds[1])
		}

		slices.Sort(ratios)
		n := len(ratios)
		t.Logf("%s: the joined pool has %.2f of the speed (quartiles %.2f and %.2f)", load, ratios[n/2], ratios[n/4],
			ratios[n*3/4])
		t.Log("writes/flushes:", node.do("%s", printRequests))
	}
}

// timeWrites returns the seconds that qemu-img bench takes for a load.
func timeWrites(t *testing.T, url, load string) float64 {
	out := sh(t, "qemu-img bench -f raw -w --pattern 7 %s %s", load, url)

	seconds, err := strconv.ParseFloat(regexp.MustCompile(`\d+\.\d+`).FindString(tail(out, 1)), 64)
	if err != nil {
		t.Fatal(err)
	}

	return seconds
}
