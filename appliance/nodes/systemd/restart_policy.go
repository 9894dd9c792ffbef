// Package systemd adapts a node to its service manager. The unit in packaging/systemd/pmsapp.service restarts a node
// only after a failure, and never gives up. Some installations have units with Restart=always, and with systemd's
// default limit of 5 starts in 10 s. A node has to work with these, too.
package systemd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
)

// minLifetime is how long a process lives at least under a service manager, even if its start fails at once. Together
// with the pause of one second between two starts, it keeps the node below 5 starts in 10 s, the rate at which systemd
// stops restarting it (systemd.unit(5), StartLimitIntervalSec).
const minLifetime = 2 * time.Second

// AwaitMinLifetime waits until minLifetime after began, unless ctx ends.
func AwaitMinLifetime(ctx context.Context, began time.Time) {
	await.Sleep(ctx, time.Until(began.Add(minLifetime)))
}

// IsManaged reports whether a service manager has started this process (systemd.exec(5), INVOCATION_ID).
func IsManaged() bool { return os.Getenv("INVOCATION_ID") != "" }

// systemctl runs one command of the service manager and returns what it printed.
type systemctl func(ctx context.Context, args ...string) (string, error)

func runSystemctl(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "systemctl", args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(failed.Stderr)))
	}
	return string(out), err
}

// PreventRestart makes sure that the service manager does not restart a node after pmsapp cluster shutdown. Often a
// UPS is about to cut the power then.
func PreventRestart(log *slog.Logger) {
	b, err := os.ReadFile("/proc/self/cgroup")
	if err != nil || !IsManaged() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	if err := stopOwnUnit(ctx, string(b), os.Getpid(), runSystemctl); err != nil {
		log.Warn("the service manager may restart this node although the cluster was shut down: give its unit "+
			"Restart=on-failure", "err", err)
	}
}

// stopOwnUnit stops the unit of this process if the service manager would restart it after a clean exit. It does
// nothing if the unit has another main process.
func stopOwnUnit(ctx context.Context, cgroup string, pid int, run systemctl) error {
	unit := unitOf(cgroup)
	if unit == "" {
		return nil
	}
	out, err := run(ctx, "show", "--property=MainPID,Restart", "--", unit)
	if err != nil {
		return fmt.Errorf("asking systemd for the unit %s: %w", unit, err)
	}
	has := map[string]bool{}
	for line := range strings.Lines(out) {
		has[strings.TrimSpace(line)] = true
	}
	if !has["MainPID="+strconv.Itoa(pid)] || !has["Restart=always"] && !has["Restart=on-success"] {
		return nil
	}
	if _, err := run(ctx, "stop", "--no-block", "--", unit); err != nil {
		return fmt.Errorf("stopping the unit %s: %w", unit, err)
	}
	return nil
}

// unitOf returns the name of the service that a process belongs to, from its control groups (cgroups(7):
// "ID:CONTROLLERS:PATH"). It returns "" if there is none.
func unitOf(cgroup string) string {
	for line := range strings.Lines(cgroup) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) == 3 && (parts[1] == "" || parts[1] == "name=systemd") {
			if unit := path.Base(parts[2]); strings.HasSuffix(unit, ".service") {
				return unit
			}
		}
	}
	return ""
}

// RestartsOnFailure reports whether a service manager has started this process, and will start it again after an error
// (systemd.exec(5)). Releases of systemd before 248 do not say which process they have started.
func RestartsOnFailure() bool {
	pid := os.Getenv("SYSTEMD_EXEC_PID")
	return IsManaged() && (pid == "" || pid == strconv.Itoa(os.Getpid()))
}

// StopLimit is how long a node may take to stop after it was asked to. It is less than the 30 s (TimeoutStopSec) after
// which the service manager kills the process: so the node can still log what it was waiting for. All acknowledged
// writes are safe at that time, as after a crash.
const StopLimit = 25 * time.Second
