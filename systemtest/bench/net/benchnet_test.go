package main

import (
	"bytes"
	"errors"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/optin"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestMain lets the processes that the benchmark starts run the benchmark, and not the tests.
func TestMain(m *testing.M) {
	if os.Getenv(roleVar) != "" {
		main()
		return
	}

	optin.Package()
	os.Exit(m.Run())
}

// runBenchmark returns what the benchmark prints.
func runBenchmark(t *testing.T, args ...string) *bytes.Buffer {
	if os.Getuid() != 0 {
		t.Skip("needs root, to make network namespaces")
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skip("this machine makes no network cards: ", err)
	}
	var out bytes.Buffer
	err := runIsolated(t.Context(), &out, &out, append(args, "-binary="+program.Build(t), "-size=1048576")...)
	if errors.Is(err, syscall.EPERM) {
		t.Skip("this machine does not allow namespaces: ", err)
	}
	if err != nil {
		t.Fatalf("%v: %s", err, out.String())
	}
	t.Log(out.String())
	return &out
}

// TestDaemonsCompressAFullLink counts the bytes of files that cross an encrypted link.
func TestDaemonsCompressAFullLink(t *testing.T) {
	out := runBenchmark(t, "-rounds=0", "-neighbour=0", "-rates=0.4", "-trips=1ms", "-transfers=1",
		"-transfer-size=67108864").String()

	for _, row := range transfers(nil) {
		cell := regexp.MustCompile(`(?m)^` + row.name + ` +\d+; [\d.]+; [\d.]+; ([\d.]+)`).FindStringSubmatch(out)
		if cell == nil {
			t.Fatalf("expected the row %q", row.name)
		}

		crossed, _ := strconv.ParseFloat(cell[1], 64) // the expression has checked it
		isCompressed, want := crossed < 0.9, row.name != "writes" && row.name != "bare TCP"
		if isCompressed != want {
			t.Errorf("%s: %.2f of the bytes crossed the link, expected compression: %v", row.name, crossed, want)
		}
	}
}

// TestBenchnet: the benchmark prints a result for each case at each place, and the network is as slow as it should be.
// How fast the cluster is does not matter here.
func TestBenchnet(t *testing.T) {
	out := runBenchmark(t, "-rounds=1", "-time=1ms", "-trips=3ms,10ms", "-rates=10", "-transfers=0", "-neighbour=2ms",
		"-neighbours=volume$|(session|relay|connection): reads$")
	measured := regexp.MustCompile(`Round trips of (\S+) \(measured: (\S+)\)`).FindAllStringSubmatch(out.String(), -1)
	if len(measured) != 2 {
		t.Error("networks:", measured)
	}
	for _, m := range measured { // on a busy machine a round trip takes longer, and the next may be adjusted for that
		want, err1 := time.ParseDuration(m[1])
		got, err2 := time.ParseDuration(m[2])
		if err1 != nil || err2 != nil || got < want/2 {
			t.Error("a round trip is too short:", m[0])
		}
	}
	if n := len(regexp.MustCompile(`(?m)^\w.*(volume|reads) +[\d.]+; \d`).FindAllString(out.String(), -1)); n != 4 {
		t.Errorf("expected 4 rows for small requests beside a neighbour, and found %d", n)
	}
	cell := `\s+\d+ \S+`
	for _, j := range jobs() {
		row := regexp.MustCompile(`(?m)^` + j.name + cell + strings.Repeat(cell+`\s+\d+\.\d+ x`, len(places)-1) + `$`)
		if n := len(row.FindAllString(out.String(), -1)); n != 2 {
			t.Errorf("%s has %d rows with results", j.name, n)
		}
	}
}

// TestLink: packets take the time of their bits, and wait for earlier ones at both ends.
func TestLink(t *testing.T) {
	l := link{Rate: 8e9, Delay: 100 * time.Microsecond} // a byte takes a nanosecond
	var a, b, c cableState
	for i, x := range []struct {
		from, to *cableState
		now      time.Duration
		bytes    int
		want     time.Duration
	}{
		{&a, &b, 0, 1000, 101 * time.Microsecond},
		{&a, &b, 0, 1000, 102 * time.Microsecond},                         // it waits until a has sent the first
		{&c, &b, 0, 1000, 103 * time.Microsecond},                         // b still receives both
		{&b, &a, 0, 1000, 101 * time.Microsecond},                         // the other direction is free
		{&a, &b, time.Second, 1000, time.Second + 101*time.Microsecond},   // nothing is on its way any more
		{&a, &c, time.Second, 50_000, time.Second + 151*time.Microsecond}, // behind the one before
	} {
		if got := l.pass(x.from, x.to, x.now, x.bytes); got != x.want {
			t.Errorf("packet %d arrives at %v instead of %v", i, got, x.want)
		}
	}
}

// TestOnWire: a long packet takes as many bytes as the segments into which a network card divides it.
func TestOnWire(t *testing.T) {
	small := make([]byte, offload+1500)
	if n := onWire(small); n != 1538 {
		t.Error("a packet that is sent as it is:", n)
	}
	const data, segment, headers = 64_000, 1448, 20 + 32
	long := make([]byte, offload+headers+data)
	copy(long[4:], []byte{segment & 0xff, segment >> 8, 20, 0}) // gso_size and csum_start
	long[offload+20+12] = 8 << 4                                // the TCP header has 8 words
	if n := onWire(long); n != data+45*(headers+38) {
		t.Error("a long packet:", n)
	}
}
