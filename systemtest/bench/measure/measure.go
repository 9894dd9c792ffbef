// Package measure has what the benchmarks share: what processes use, and how sides are compared.
package measure

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Proc is a process. The benchmarks print what it uses.
type Proc struct {
	Name string
	PID  int
	Go   bool // it is written in Go
}

// Client is the name under which Usage returns what this process itself has used.
const Client = "client"

// Used is what a process has used since it started.
type Used struct {
	CPU float64 // processor time in seconds
	// Sleeps is how often a thread of the process has gone to sleep by itself. Each time, the thread waited for a disk,
	// for the network, or for another thread. Unlike the throughput, this hardly depends on how busy the machine is.
	Sleeps int64
}

// Usage returns what this process and the given ones have used, by name.
func Usage(procs []Proc) map[string]Used {
	out := map[string]Used{Client: usedBy(Proc{PID: os.Getpid(), Go: true})}
	for _, p := range procs {
		out[p.Name] = usedBy(p)
	}
	return out
}

func usedBy(p Proc) Used { return Used{CPU: cpuOf(p.PID), Sleeps: sleepsOf(p)} }

func cpuOf(pid int) float64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	_, rest, ok := strings.Cut(string(b), ") ")
	f := strings.Fields(rest)
	if !ok || len(f) < 13 {
		return 0
	}
	user, err1 := strconv.ParseFloat(f[11], 64)
	system, err2 := strconv.ParseFloat(f[12], 64)
	if errors.Join(err1, err2) != nil {
		return 0
	}
	return (user + system) / 100 // the unit is USER_HZ, 1/100 s
}

// sleepsOf adds up the voluntary context switches of all threads that a process has now. In a Go program it leaves out
// the second thread, which only watches the others, and sleeps for moments of 20 µs while they work.
func sleepsOf(p Proc) (sum int64) {
	dir, err := os.Open(fmt.Sprintf("/proc/%d/task", p.PID))
	if err != nil {
		return 0
	}
	defer dir.Close()
	threads, err := dir.Readdirnames(-1) // the kernel lists the threads in the order in which they began
	if err != nil {
		return 0
	}
	for i, thread := range threads {
		b, err := os.ReadFile(filepath.Join(dir.Name(), thread, "status"))
		if p.Go && i == 1 || err != nil { // after an error, the thread has ended
			continue
		}
		_, rest, _ := strings.Cut(string(b), "\nvoluntary_ctxt_switches:")
		line, _, _ := strings.Cut(rest, "\n")
		if n, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64); err == nil {
			sum += n
		}
	}
	return sum
}

// Memory returns the resident memory of a process, in bytes.
func Memory(pid int) int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	var total, resident int64
	if _, err := fmt.Sscan(string(b), &total, &resident); err != nil {
		return 0
	}
	return resident * int64(os.Getpagesize())
}

// Runs collects the results of the runs of a case on one side.
type Runs struct {
	Rates, Fair []float64       // operations per second, and the share of the slowest session, of each run
	Times       []time.Duration // how long each operation of all runs took, if the benchmark has collected that
	done        int             // the number of operations of all runs
	used        map[string]Used // what all runs have used, by process name
}

// Add adds a run: its rate, the number of operations, and the result of Usage before and after it.
func (r *Runs) Add(rate float64, done int, before, after map[string]Used) {
	r.Rates = append(r.Rates, rate)
	r.done += done
	if r.used == nil {
		r.used = map[string]Used{}
	}
	for k, v := range after {
		sum := r.used[k]
		r.used[k] = Used{CPU: sum.CPU + v.CPU - before[k].CPU, Sleeps: sum.Sleeps + v.Sleeps - before[k].Sleeps}
	}
}

// PerOperation returns what the processes together have used for one operation: seconds of processor time, and sleeps.
func (r *Runs) PerOperation(procs []Proc) (cpu, sleeps float64) {
	done := float64(max(r.done, 1))
	for _, p := range procs {
		cpu += r.used[p.Name].CPU / done
		sleeps += float64(r.used[p.Name].Sleeps) / done
	}
	return cpu, sleeps
}

// P99 returns the 99th percentile of Times, which must not be empty.
func (r *Runs) P99() time.Duration {
	slices.Sort(r.Times)
	return r.Times[len(r.Times)*99/100]
}

// Line formats the result of a side. base is the side to compare with, which may be this one. want is the ratio to
// reach, 0 if there is none.
func (r *Runs) Line(name string, base *Runs, want float64, procs []Proc) string {
	var ratio, target string
	if base != r {
		ratio = Compare(r.Rates, base.Rates).String()
		if want > 0 {
			target = fmt.Sprintf("target %.2f", want)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "  %-20s %9.0f/s  %-21s  %-11s", name, Median(r.Rates), ratio, target)
	done := float64(max(r.done, 1))
	b.WriteString("   CPU seconds per 100,000:")
	for _, p := range append(slices.Clone(procs), Proc{Name: Client}) {
		fmt.Fprintf(&b, " %s %.1f", p.Name, r.used[p.Name].CPU*1e5/done)
	}
	b.WriteString("   sleeps of threads for each:")
	for _, p := range procs {
		fmt.Fprintf(&b, " %s %.1f", p.Name, float64(r.used[p.Name].Sleeps)/done)
	}
	return b.String()
}

// CompareVersion formats how many times as fast this side is as the same side with another version of the program.
func (r *Runs) CompareVersion(name string, other *Runs) string {
	return fmt.Sprintf("    %s relative to that: %v", name, Compare(r.Rates, other.Rates))
}

// PeakMemory returns the most resident memory that a process has had, in bytes. It is 0 if the process has ended.
func PeakMemory(pid int) int64 {
	var kib int64
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(b), "\nVmHWM:")
	fmt.Sscan(rest, &kib)
	return kib << 10
}
