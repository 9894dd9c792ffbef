package cli

import (
	"context"
	"strings"
	"testing"
)

// TestInterruptedWait: whoever ends the command early is not told that its time was over.
func TestInterruptedWait(t *testing.T) {
	flags, _ := serveAPI(t, &office{})
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var out strings.Builder
	status := Run(ctx, append([]string{"cluster", "wait"}, flags...), Streams{In: strings.NewReader(""), Out: &out,
		Err: &out})
	if status != failed || !strings.HasPrefix(out.String(), "pmsapp: interrupted: ") {
		t.Errorf("status %d: %s", status, &out)
	}
}
