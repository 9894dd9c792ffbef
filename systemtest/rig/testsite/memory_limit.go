package testsite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// limitMemory returns a program that runs each of the first nodes in a control group with its memory limit, if this
// machine allows that.
func (s *Site) limitMemory(binary string, nodes int, limit func(node int) int64) string {
	script := `case "$*" in`
	for node := range nodes {
		script += fmt.Sprintf("\n*/node%d/*) %s %s \"$@\";;", node+1, s.enterGroup(node, limit(node)), binary)
	}

	return program.Script(s.T, fmt.Sprintf("%s\nesac\nexec %s \"$@\"", script, binary))
}

// enterGroup returns the beginning of a shell command that replaces the shell with a program in the node's group.
func (s *Site) enterGroup(node int, bytes int64) string {
	limit := fmt.Sprint(bytes)

	// With cgroup v1 the group is made below that of this process, so all limits of this process still apply.
	groups, _ := os.ReadFile("/proc/self/cgroup")
	if _, rest, ok := strings.Cut(string(groups), ":memory:"); ok {
		own, _, _ := strings.Cut(rest, "\n")

		dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup/memory", own), "pmsapp-site-")
		if err == nil {
			s.T.Cleanup(func() { os.Remove(dir) })
			s.Must(os.WriteFile(filepath.Join(dir, "memory.limit_in_bytes"), []byte(limit), 0))

			return fmt.Sprintf("echo $$ >'%s/cgroup.procs' && exec", dir)
		}
	}

	// With cgroup v2 the groups belong to systemd.
	scope := "systemd-run --scope --quiet -p MemorySwapMax=0 -p MemoryMax=" + limit

	err := exec.Command("sh", "-c", scope+" true").Run()
	if err == nil {
		return "exec " + scope
	}

	s.T.Logf("This machine cannot enforce the memory limit of node%d.", node+1)

	return "exec"
}
