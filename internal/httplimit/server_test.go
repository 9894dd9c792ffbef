package httplimit

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"
)

const (
	flooder byte = iota + 1
	secondFlooder
	admin
)

func TestFloodFromOneAddressLeavesPlacesForOthers(t *testing.T) {
	onSite(t, func(s *site) {
		s.start(flooder, 2*maxWaiting, "seconds=25")
		s.expectCalls(maxAnonymous / 2)

		s.server.admission.mu.Lock()
		waiting := s.server.admission.waiting.count
		s.server.admission.mu.Unlock()

		if waiting != maxWaiting {
			t.Errorf("expected %d waiting connections, got %d", maxWaiting, waiting)
		}

		s.expectAnswer(admin, "", 0)
		s.expectAnswer(admin, "seconds=8", 8*time.Second)
	})
}

func TestFloodFromManyAddressesOnlyDelaysOthers(t *testing.T) {
	onSite(t, func(s *site) {
		for source := range byte(8) {
			s.start(100+source, maxWaiting/4, "seconds=25")
		}

		s.expectCalls(maxAnonymous)
		s.expectAnswer(admin, "seconds=4", grace+recheckPause+4*time.Second)
	})
}

func TestFloodEndsNoAuthenticatedCallOfItsAddress(t *testing.T) {
	onSite(t, func(s *site) {
		succeeded := s.start(flooder, 10, "reserve&seconds=20")
		s.start(flooder, 4*maxAnonymous, "seconds=25")

		if got := succeeded(); got != 10 {
			t.Errorf("expected 10 calls to succeed, got %d", got)
		}
	})
}

func TestBurstFromOneAddressIsNeverRefused(t *testing.T) {
	for query, count := range map[string]int{"seconds=1": 300, "reserve&seconds=1": 700} {
		onSite(t, func(s *site) {
			if got := s.start(flooder, count, query)(); got != count {
				t.Errorf("expected %d calls with %q to succeed, got %d", count, query, got)
			}

			s.server.admission.mu.Lock()
			defer s.server.admission.mu.Unlock()

			if got := s.server.admission.authenticated.count; got > maxAuthenticated/2 {
				t.Errorf("expected at most %d authenticated connections, got %d", maxAuthenticated/2, got)
			}
		})
	}
}

func TestCallsBeyondTheBudgetWaitOnConnectionsOfTheirOwn(t *testing.T) {
	const parts, size = 24, 4 << 20

	onSite(t, func(s *site) {
		client := s.client(admin, true)
		if answer := post(client, "reserve"); answer.ProtoMajor != 1 {
			t.Errorf("expected HTTP/1.1 for a client that offers HTTP/2, got %s", answer.Proto)
		}

		answers := make(chan *http.Response, parts)
		for range parts {
			s.work.Go(func() { answers <- post(client, fmt.Sprintf("reserve=%d&seconds=1", size)) })
			time.Sleep(time.Millisecond)
		}

		for range parts {
			if answer := <-answers; answer.StatusCode != http.StatusOK {
				t.Errorf("expected each part to be accepted, got %s", answer.Status)
			}
		}
	})
}

func TestCallsWaitForTheBudgetOfTheirSource(t *testing.T) {
	onSite(t, func(s *site) {
		upload := fmt.Sprintf("reserve=%d&seconds=5", 4<<20)

		succeeded := s.start(flooder, 30, upload)
		s.expectCalls(11)

		s.expectAnswer(flooder, "reserve", 0)
		s.expectAnswer(admin, upload, 5*time.Second)

		if got := succeeded(); got != 30 {
			t.Errorf("expected 30 uploads to succeed, got %d", got)
		}
	})
}

func TestUsedUpBudgetRefusesCallsButLocksNobodyOut(t *testing.T) {
	onSite(t, func(s *site) {
		for _, source := range []byte{flooder, secondFlooder} {
			s.start(source, 1, fmt.Sprintf("reserve&answer=%d&seconds=25", maxReserved/2))
		}

		s.expectAnswer(admin, "reserve", 0)

		for source, query := range map[byte]string{flooder: "reserve", admin: "reserve=1000000"} {
			s.work.Go(func() {
				if answer := post(s.client(source, false), query); answer.StatusCode != http.StatusServiceUnavailable {
					t.Errorf("expected the status 503 for %q, got %q", query, answer.Status)
				}
			})
		}

		time.Sleep(time.Minute)

		s.server.budget.mu.Lock()
		defer s.server.budget.mu.Unlock()

		if b := &s.server.budget; b.total != 0 || len(b.bySource) != 0 || len(b.waiting) != 0 {
			t.Errorf("expected an empty budget, got %d bytes and %d waiting calls", b.total, len(b.waiting))
		}
	})
}

// A node closes the listener of a virtual address when it gives the address up.
func TestClosingOneListenerLeavesTheOthers(t *testing.T) {
	onSite(t, func(s *site) {
		l, err := s.network.Listen("127.0.0.2:7443")
		s.must(err)

		time.AfterFunc(time.Second, func() { l.Close() })

		if err := s.server.ServeTLS(l, "", ""); !errors.Is(err, net.ErrClosed) {
			t.Errorf("expected net.ErrClosed, got %v", err)
		}

		s.expectAnswer(admin, "", 0)
	})
}
