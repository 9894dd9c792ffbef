package cli

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestPromoteRepeatsTheCallWhileThePointIsChecked(t *testing.T) {
	var calls atomic.Int32
	flags, _ := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPost && calls.Add(1) < 3 {
			w.WriteHeader(http.StatusConflict)
			io.WriteString(w, `{"error":{"code":"conflict","message":"not yet","reason":"checking"}}`)
			return
		}

		io.WriteString(w, `{}`)
	}))

	var output strings.Builder
	command := strings.Fields("standby promote --force --point monday --drop-newer --yes --no-wait")
	status := Run(t.Context(), append(command, flags...), Streams{Out: &output, Err: &output})

	if status != done || calls.Load() != 3 || strings.Count(output.String(), "is being checked") != 1 {
		t.Errorf("got status %d after %d calls, want success after 3, and one note:\n%s", status, calls.Load(), &output)
	}
}
