package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestWaiter: pauses grow up to their limit. A report comes neither too early, nor too often, nor twice. The wait ends
// with the work, with an error, or with the context.
func TestWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		at := func() int { return int(time.Since(begun).Seconds()) }
		var looks []int
		var printed []string
		w := waiter{first: 4 * time.Second, pause: 10 * time.Second, quiet: 5 * time.Second, gap: 15 * time.Second,
			report: func(report string) { printed = append(printed, fmt.Sprint(at(), " ", report)) }}
		reports := []string{"early", "early", "a", "b", "b", "b", "b", "", "c"}
		err := w.until(t.Context(), func() (bool, string, error) {
			if looks = append(looks, at()); len(looks) > len(reports) {
				return true, "done", nil
			}
			return false, reports[len(looks)-1], nil
		})
		if err != nil || !slices.Equal(looks, []int{0, 4, 10, 19, 29, 39, 49, 59, 69, 79}) ||
			!slices.Equal(printed, []string{"10 a", "29 b", "69 c"}) {
			t.Errorf("%v, looks at %v, reports %q", err, looks, printed)
		}
		failed := w.until(t.Context(), func() (bool, string, error) { return false, "", io.EOF })
		if ifStopped(failed, nil) != io.EOF {
			t.Error(failed)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := w.until(ctx, func() (bool, string, error) { return false, "", nil }); !errors.Is(err, errStopped) ||
			at() != 80 {
			t.Errorf("%v after %d s", err, at())
		}
	})
}
