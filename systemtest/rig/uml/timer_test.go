package uml

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/child"
)

// Like the kernel, the script catches the signal for some time before it can handle it.
const bootScript = `trap 'echo too early' ALRM
sleep 0.3
trap 'echo woken; exit' ALRM
exec 3>"$0"
while :; do sleep 0.05; done`

func TestTimerInterruptsBeginWhenTheRootDiskIsOpen(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, "sh", "-c", bootScript, filepath.Join(t.TempDir(), rootOverlay))
	kernel := child.Start(t, cmd)
	kernel.ExpectExit()

	KeepTimerRunning(cmd.Process, kernel.Done())

	if output := kernel.Output(); !strings.HasPrefix(output, "woken") {
		t.Errorf("expected the first signal after the disk was opened, got %q", output)
	}
}
