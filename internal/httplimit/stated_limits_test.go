package httplimit

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestLongestIdleOfMostConnectionsIsClosed(t *testing.T) {
	onSite(t, func(s *site) {
		connections := func() (count int, oldest uint64) {
			s.server.admission.mu.Lock()
			defer s.server.admission.mu.Unlock()

			all := &s.server.admission.authenticated

			return all.count, longestIdle(all.all()).arrival
		}

		for _, source := range []byte{flooder, secondFlooder} {
			for range maxAuthenticated / 2 {
				s.expectAnswer(source, "reserve", 0)
				time.Sleep(time.Microsecond)
			}
		}

		if count, oldest := connections(); count != maxAuthenticated || oldest != 1 {
			t.Errorf("expected %d connections from the first on, got %d from %d on", maxAuthenticated, count, oldest)
		}

		s.expectAnswer(admin, "reserve", 0)

		if count, oldest := connections(); count != maxAuthenticated || oldest != 2 {
			t.Errorf("expected %d connections from the second on, got %d from %d on", maxAuthenticated, count, oldest)
		}
	})
}

func TestCallBeyondMostWaitsAndIsRefused(t *testing.T) {
	for bytes, most := range map[int]int{0: 384, 4 << 20: 22} {
		onSite(t, func(s *site) {
			query := fmt.Sprintf("reserve=%d&seconds=25", bytes)
			first, second := s.start(flooder, most/2, query), s.start(secondFlooder, most/2, query)
			s.expectCalls(int64(most))

			began := time.Now()
			answer := post(s.client(flooder, false), query)

			if answer.StatusCode != http.StatusServiceUnavailable || time.Since(began) != maxReserveWait {
				t.Errorf("expected 503 after %v, got %q after %v", maxReserveWait, answer.Status, time.Since(began))
			}

			if got := first() + second(); got != most {
				t.Errorf("expected %d calls of %d bytes to succeed, got %d", most, bytes, got)
			}
		})
	}
}
