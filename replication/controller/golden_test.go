package controller

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

var update = flag.Bool("update", false, "rewrite the golden scripts")

// TestGolden runs the scripts in testdata. Each line that begins in the first column is a command, and the indented
// lines after it are the effects that it had. `go test -run Golden -update` writes the effects again; check the
// difference.
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f), ".txt"), func(t *testing.T) {
			in, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			got := runScript(t, string(in))
			if *update {
				if err := os.WriteFile(f, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if d := cmp.Diff(strings.Split(string(in), "\n"), strings.Split(got, "\n")); d != "" {
				t.Error(d)
			}
		})
	}
}

// script drives a single Core by the commands of a golden file.
type script struct {
	t                                *testing.T
	w                                *world
	c                                *Core
	now                              time.Duration
	out                              strings.Builder
	props, opens, polls, cmds, votes []Effect            // not answered
	live                             map[ids.Node]uint64 // open sessions
	req                              uint64
	cuts                             map[ids.Volume]StepSnapshotPoint // the newest step that each mirror was asked for
	// held: how many bytes replicas keep for each snapshot point.
	held int64
	// last is the id of the newest last state that a replica keeps.
	last ids.ID
	kept replicaCuts // what the command work has made the replicas keep
	// copies says that a proposal of BeginCopy is printed, and committed only when the script says so.
	copies bool
	// points says that commands about snapshot points wait for the script. Otherwise the replicas answer them at once.
	points bool
}

func runScript(t *testing.T, in string) string {
	s := &script{t: t, w: newWorld(), live: make(map[ids.Node]uint64), cuts: make(map[ids.Volume]StepSnapshotPoint)}
	for line := range strings.Lines(in) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, " ") {
			continue
		}
		s.out.WriteString(line + "\n")
		if f := strings.Fields(line); len(f) > 0 && !strings.HasPrefix(line, "#") {
			s.do(f[0], f[1:])
		}
	}
	return s.out.String()
}

func (s *script) step(ev Event) { s.take(s.c.Step(s.now, ev)) }

func (s *script) take(es []Effect) {
	for _, e := range es {
		if p, ok := e.(Propose); ok && !s.copies {
			if b, ok := p.P.(catalog.BeginCopy); ok { // committed at once, and not shown
				out, err := s.w.apply(b)
				defer s.step(Decided{ID: p.ID, Outcome: out, Err: err, View: s.w.view})
				continue
			}
		}
		if cmd, ok := e.(Command); ok && !s.points && isAboutPoints(cmd.C.Kind) {
			defer s.answerAtOnce(cmd)
			continue
		}
		s.out.WriteString("    " + show(e) + "\n")
		switch e := e.(type) {
		case Propose:
			switch e.P.(type) {
			case catalog.CreateVolume, catalog.DeleteVolume: // decided beside the others, by "voted"
				s.votes = append(s.votes, e)
			default:
				s.props = append(s.props, e)
			}
		case OpenSession:
			s.opens = append(s.opens, e)
		case CloseSession:
			delete(s.live, e.Node)
			s.opens = slices.DeleteFunc(s.opens, func(o Effect) bool { return o.(OpenSession).Attempt == e.Attempt })
		case Poll:
			s.polls = append(s.polls, e)
		case StepSnapshotPoint:
			s.cuts[e.Volume] = e
		case TransferSnapshot:
			s.kept.brings = append(s.kept.brings, e)
		case Command:
			s.cmds = append(s.cmds, e)
		}
	}
}

// next returns the oldest effect that is still waiting, and removes it from the queue.
func next(s *script, q *[]Effect) Effect {
	if len(*q) == 0 {
		s.t.Fatalf("nothing waits; so far:\n%s", s.out.String())
	}
	e := (*q)[0]
	*q = (*q)[1:]
	return e
}

func (s *script) opening(n string) OpenSession {
	for i, e := range s.opens {
		if o := e.(OpenSession); o.Node == nodeID(n) {
			s.opens = slices.Delete(s.opens, i, i+1)
			return o
		}
	}
	s.t.Fatalf("no session to %s is being opened; so far:\n%s", n, s.out.String())
	return OpenSession{}
}

func (s *script) space() (out []Space) {
	written := placing.Promises{} // The volumes count as full, so that the free space decides.
	for i := range s.w.view.Volumes {
		written.Add(&s.w.view.Volumes[i])
	}
	for i, n := range s.w.order {
		for k, p := range s.w.nodes[n].pools {
			out = append(out, Space{Node: n, Pool: p.id, Free: int64(100 - 10*k - i), Written: written[p.id]})
		}
	}
	return out
}

func (s *script) open(n string) {
	o := s.opening(n)
	f, err := s.w.nodes[o.Node].fence(o.Epoch)
	if err != nil {
		s.step(SessionFailed{Attempt: o.Attempt, Err: err})
		return
	}
	s.live[o.Node] = o.Attempt
	s.step(SessionOpened{Attempt: o.Attempt, Fenced: f})
}

// wait lets time pass, with a Tick whenever Core asks for one.
func (s *script) wait(d time.Duration) {
	end := s.now + d
	for range 1000 {
		at, ok := s.c.Next()
		if !ok || at > end {
			break
		}
		if at > s.now {
			s.now = at
		}
		es := s.c.Step(s.now, Tick{})
		if len(es) > 0 {
			fmt.Fprintf(&s.out, "  at %v\n", s.now)
		}
		s.take(es)
		if nx, ok := s.c.Next(); ok && nx <= s.now {
			s.t.Fatalf("Core wants a Tick at %v, and it is %v; so far:\n%s", nx, s.now, s.out.String())
		}
	}
	s.now = end
}

func (s *script) vote() {
	e := next(s, &s.votes).(Propose)
	out, err := s.w.apply(e.P)
	s.step(Decided{ID: e.ID, Outcome: out, Err: err, View: s.w.view})
}

func (s *script) status() {
	st := s.c.Status()
	fmt.Fprintf(&s.out, "    leading %v epoch %d\n", st.Leading, st.Epoch)
	for _, v := range st.Volumes {
		fmt.Fprintf(&s.out, "    %s %s [%s] %s", name(v.Volume), v.State, placeNames(v.InSync), v.Reason)
		if v.Flatten != nil || v.FlattenErr != "" {
			fmt.Fprintf(&s.out, " (flatten %v %s)", v.Flatten != nil, v.FlattenErr)
		}
		for _, r := range v.Resyncs {
			fmt.Fprintf(&s.out, " (resync %s %s %s)", name(r.Node), r.State, r.Err)
		}
		s.out.WriteString("\n")
		for _, x := range v.SyncProblems {
			fmt.Fprintf(&s.out, "        trouble on %s: %s\n", name(x.Node), x.Cause)
		}
	}
	for _, n := range st.Nodes {
		fmt.Fprintf(&s.out, "    node %s up=%v fenced %s busy %s absent %s\n", name(n.Node), n.Reachable,
			poolNames(n.Fenced), poolNames(n.Busy), poolNames(n.Absent))
	}
	for _, l := range st.Leftovers {
		fmt.Fprintf(&s.out, "    leftover %s in %s\n", name(l.Volume), name(l.Pool))
	}
}
