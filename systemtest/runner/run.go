package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// errFailed is returned when the report has failures.
var errFailed = errors.New("the run has failed")

// A run carries out one plan.
type run struct {
	top       string // the top of the module; empty: the current directory
	dir       string // for the results
	goTool    string
	strict    bool   // a test that is left out has failed
	only      string // the directory of the only package to test; empty: all
	packages  []pkg
	selection *selection // nil: all tests of the stages
	began     time.Time

	checkpointFile string // empty: the run cannot resume
	settings       string // see checkpoint.Settings
	isResumed      bool
	hasEnded       bool

	mu           sync.Mutex // guards the following fields, which two stages use at the same time
	out          io.Writer
	record       record
	openFailures []result // see checkpoint.Failures
}

// carryOut runs all stages of a plan, whatever becomes of them, and reports.
func (r *run) carryOut(name string, p plan) error {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	r.began = time.Now()
	each := func(names []string, idle bool) {
		for _, name := range names {
			s, _ := stageOf(name)
			r.stage(s, idle)
		}
	}
	var beside sync.WaitGroup
	beside.Go(func() { each(p.beside, true) })
	each(p.stages, false)
	beside.Wait()
	each(p.last, false)
	r.record.Wall += time.Since(r.began)
	r.record.Results = append(r.record.Results, r.record.forgotten(name, r.packages, r.dueTests(p))...)
	if len(r.record.Results) == 0 {
		return fmt.Errorf("%s has no test in %s", name, r.only)
	}
	r.hasEnded = true
	r.writeCheckpoint()

	list, err := r.record.save(r.dir, name)
	if !r.record.report(r.out, list) {
		return errors.Join(err, errFailed)
	}
	return err
}

// dueTests returns a function that tells whether the run fails if a test, named as in record.Done, does not take place.
func (r *run) dueTests(p plan) func(name string) bool {
	selected := map[string]bool{}
	if r.selection != nil {
		for j := range r.selection.chosen {
			s, _ := stageOf(j.stage)
			if !s.sample {
				selected[j.dir+" "+j.test] = true
			}
		}
	}

	return func(name string) bool {
		return r.only == "" && manual[name] == "" && (p.whole || selected[name])
	}
}

// stage runs a stage and records its results. If idle is set, it gets a processor only while nothing else wants it.
func (r *run) stage(s stage, idle bool) {
	commands := r.commands(s)
	if len(commands) == 0 {
		return
	}

	r.printLines("=== " + s.name)
	began := time.Now()
	took := stageTime{Stage: s.name, Beside: idle}

	for i, args := range commands {
		if _, err := exec.LookPath("chrt"); err == nil && idle {
			args = append([]string{"chrt", "--idle", "0"}, args...)
		}

		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = r.top
		cmd.Env = append(cmd.Environ(), s.env...)

		events := newReader(r, s)
		events.end(r.follow(cmd, events, i > 0 || r.isResumed))
		if state := cmd.ProcessState; state != nil {
			took.Processor += state.UserTime() + state.SystemTime()
		}
	}

	took.Wall = time.Since(began)
	r.printLines(fmt.Sprintf("=== %s took %s, and %s of processor time", s.name, clock(took.Wall),
		clock(took.Processor)))

	r.mu.Lock()
	defer r.mu.Unlock()

	r.record.Times = append(r.record.Times, took)
	r.writeCheckpoint()
}

// commands returns the commands that a stage still has to run.
func (r *run) commands(s stage) (commands [][]string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if s.target != "" && r.only == "" && !r.record.jobs()[job{stage: s.name}] {
		return [][]string{{"make", "-sk", s.target}}
	}

	for _, b := range r.choose(s) {
		commands = append(commands, r.testCommand(s, b))
	}

	return commands
}

func (r *run) testCommand(s stage, b batch) []string {
	// The stage vet has the checks of `go test`. The compiler and the linker are faster if they may use more memory.
	args := []string{r.goTool, "test", "-json", "-vet=off", "-toolexec=env GOGC=400", "-run=" + b.pattern(s),
		"-skip=" + s.skip}
	if s.short {
		args = append(args, "-short")
	}
	// `go test` does not know that a system test depends on the whole program, so no result may come from the cache.
	if slices.ContainsFunc(s.packages, startsProgram) {
		args = append(args, "-count=1")
	}
	return slices.Concat(args, b.dirs, strings.Fields(s.flags))
}

// startsProgram tells whether the tests in a directory may build and start the program.
func startsProgram(dir string) bool {
	return within(dir, "systemtest/...") && !within(dir, "systemtest/sim/...") && dir != "systemtest/runner"
}

// follow runs a command, and passes its output to events and to the stage's log.
func (r *run) follow(cmd *exec.Cmd, events *reader, continuesLog bool) error {
	mode := os.O_TRUNC
	if continuesLog {
		mode = os.O_APPEND
	}

	log, err := os.OpenFile(filepath.Join(r.dir, events.stage.name+".log"), os.O_WRONLY|os.O_CREATE|mode, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	return errors.Join(events.read(out, log), cmd.Wait())
}

func (r *run) printLines(lines string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(r.out, lines)
}
