package mirror

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestFrequentConfirmationsEndTheEligibility(t *testing.T) {
	pauses := map[bool]string{true: "tick 10ms\n", false: "tick 200ms\n"}
	for isFrequent, pause := range pauses {
		s := newScript(t)
		s.run("open self=A members=A eligible=B\nok c1\n" +
			strings.Repeat(pause+"read p\ndecided ok\n", maxIdleConfirmations+1))

		out := s.out.String()
		if strings.Contains(out, "propose: end the eligibility") != isFrequent {
			t.Errorf("expected the end of the eligibility: %v; got:\n%s", isFrequent, out)
		}
	}
}

func TestLostMemberOfAnIdleVolumeStaysEligible(t *testing.T) {
	s := newScript(t)
	s.run("open self=A members=A,B\nok c1 c2\n")
	s.run("lost B\nunreachable B\n")

	out := s.out.String()
	if !strings.Contains(out, "eligible from seq") {
		t.Errorf("expected B to stay eligible, got:\n%s", out)
	}
}

// roundTripsUntil answers all commands and proposals of a script at once, again and again, and returns how many such
// rounds it takes until the script's output has a text. The session with B is lost.
func roundTripsUntil(s *script, text string) (rounds int) {
	commands := regexp.MustCompile(`(?m)^(c\d+): ([AB]) `)

	for ; !strings.Contains(s.out.String(), text); rounds++ {
		waiting := s.out.String()
		s.out.Reset()

		var answers []string
		for _, command := range commands.FindAllStringSubmatch(waiting, -1) {
			if command[2] == "A" {
				answers = append(answers, "ok "+command[1])
			} else {
				answers = append(answers, "err "+command[1]+" lost")
			}
		}
		for range strings.Count(waiting, "propose: ") {
			answers = append(answers, "decided ok version=2 set=A")
		}

		if len(answers) == 0 {
			s.t.Fatalf("expected %q, but nothing is under way after:\n%s", text, waiting)
		}

		s.run(strings.Join(answers, "\n"))
	}

	return rounds
}

func TestEligibilityAddsNoRoundTripToAFailover(t *testing.T) {
	const (
		alone = "open self=A members=A%s\nok c1"
		pair  = "open self=A members=A,B%s\nok c1 c2"
		loss  = "\nlost B\nunreachable B"
	)

	for name, c := range map[string]struct{ before, eligibility, after string }{
		"after a take-over":           {alone, " eligible=B", ""},
		"during the loss of a member": {pair, "", loss},
		"after the loss of a member":  {pair + loss + "\ndecided ok version=2 set=A", "", ""},
	} {
		for _, request := range []string{"read r 0 4k", "write r 0 4k"} {
			count := func(options string) int {
				s := newScript(t)
				s.run(fmt.Sprintf(c.before, options))
				s.out.Reset()
				s.run(request + c.after)

				return roundTripsUntil(s, "r is done: <nil>")
			}

			without, with := count(""), count(c.eligibility)
			if with > without {
				t.Errorf("%s %s: expected at most %d round trips, got %d", request, name, without, with)
			}
		}
	}
}
