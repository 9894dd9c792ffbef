package cluster

import (
	"testing"
	"time"
)

func TestUnreachableNodeIsDistinguishedFromOneThatIsOff(t *testing.T) {
	t.Parallel()

	ways := map[string]func(*testing.T, *site) []*machine{
		"a witness joins": waysToAVote["a witness joins"],
		"a voter restarts": func(t *testing.T, s *site) []*machine {
			all := s.form(t, 3)
			all[2].stop()

			return all
		},
	}

	for name, prepare := range ways {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				wall := newFirewall(s)
				all := prepare(t, s)
				last := all[2]

				expect := func(when string, want bool) {
					t.Helper()
					<-time.After(2 * registrationValidity)

					got := leads(t, all).c.IsUnreachable(last.identity().Node)
					if got != want {
						t.Fatalf("%s: expected unreachable to be %v, got %v", when, want, got)
					}
				}

				wall.block(last)
				expect("while it is off", false)

				last.start()
				expect("behind the firewall", true)

				last.stop()
				expect("after it has stopped", false)

				last.start()
				expect("behind the firewall again", true)

				wall.open(last)
				expect("after the firewall was opened", false)
			})
		})
	}
}
