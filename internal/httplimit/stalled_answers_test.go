package httplimit

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"
)

// answerSize is more than the buffers of a connection hold.
const answerSize = 8 << 20

// beginLargeAnswer makes a call that takes the whole budget of its source, and reads nothing of the answer.
func (s *site) beginLargeAnswer(source byte) *http.Response {
	query := fmt.Sprintf("/?reserve=%d&send=%d", maxReserved/2, answerSize)

	answer, err := s.client(source, false).Post("https://"+address+query, "", nil)
	s.must(err)

	return answer
}

func TestStalledAnswerYieldsItsMemory(t *testing.T) {
	onSite(t, func(s *site) {
		stalled := s.beginLargeAnswer(flooder)
		defer stalled.Body.Close()

		s.expectAnswer(flooder, "reserve", stallGrace+stallCheckPause)

		if n, err := io.Copy(io.Discard, stalled.Body); err == nil {
			t.Errorf("expected the answer to be cut off, got all %d bytes", n)
		}
	})
}

func TestPausedAnswerGoesOnIfNobodyNeedsItsMemory(t *testing.T) {
	onSite(t, func(s *site) {
		paused := s.beginLargeAnswer(admin)
		defer paused.Body.Close()

		// This call waits for the budget of its own source, to which the paused answer makes no difference.
		s.start(flooder, 1, fmt.Sprintf("reserve=%d&seconds=15", maxReserved/2))
		s.expectAnswer(flooder, "reserve", maxReserveWait)
		time.Sleep(time.Hour)

		if n, err := io.Copy(io.Discard, paused.Body); n != answerSize {
			t.Errorf("expected %d bytes, got %d and %v", answerSize, n, err)
		}
	})
}

func TestPausedDownloadGoesOnIfItsMemoryWouldNotHelp(t *testing.T) {
	for _, rival := range []string{"seconds=15", fmt.Sprint("send=", answerSize)} {
		onSite(t, func(s *site) {
			call := func(query string) *http.Response {
				answer, err := s.client(admin, false).Post("https://"+address+"/?"+query, "", nil)
				s.must(err)

				return answer
			}

			paused := call(fmt.Sprintf("reserve=%d&send=%d", 1<<20, answerSize))
			defer paused.Body.Close()

			// One source gets only one of these at a time. The first is slow to be built, or is stalled itself.
			large := fmt.Sprint("reserve=", 30<<20)
			first := make(chan *http.Response, 1)
			s.work.Go(func() { first <- call(large + "&" + rival) })
			time.Sleep(time.Second)
			call(large).Body.Close()
			(<-first).Body.Close()

			if n, err := io.Copy(io.Discard, paused.Body); n != answerSize {
				t.Errorf("beside %s: expected %d bytes, got %d and %v", rival, answerSize, n, err)
			}
		})
	}
}

func TestSlowAnswerIsNotStalled(t *testing.T) {
	onSite(t, func(s *site) {
		slow := s.beginLargeAnswer(admin)
		defer slow.Body.Close()

		s.start(admin, 1, "reserve")

		for read := 0; read < answerSize; read += 4 * answerPiece {
			if _, err := io.CopyN(io.Discard, slow.Body, 4*answerPiece); err != nil {
				t.Fatalf("expected %d bytes, got %d and %v", answerSize, read, err)
			}
			time.Sleep(stallGrace / 2)
		}
	})
}
