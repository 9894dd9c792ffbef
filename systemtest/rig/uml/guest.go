package uml

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// rootOverlay is the file that takes a guest's writes to its root disk.
const rootOverlay = "root.cow"

// Guest describes a machine. Its first process is the file init in the shared directory.
type Guest struct {
	Image
	Name, Address string   // init finds them in the kernel's command line, as guest.name and guest.addr
	Number        int      // the last byte of its MAC address
	Memory        string   // such as 768M
	Dir           string   // keeps what the guest writes to its root file system
	Shared        string   // the directory that the guest sees as /host
	Tap           string   // the tap device, made with vnet_hdr, that the guest sees as vec0
	Disks         []string // files that become /dev/ubdb, /dev/ubdc and so on
	Processor     string   // the one to which the guest is bound; empty: none
}

// Command returns the command that runs the guest. Its output is the guest's console.
func (g Guest) Command() *exec.Cmd {
	args := []string{g.Kernel, "mem=" + g.Memory, "umid=" + g.Name, "uml_dir=" + filepath.Join(g.Dir, "uml"),
		"hostfs=" + g.Shared, "ubd0=" + filepath.Join(g.Dir, rootOverlay) + "," + g.Root, "root=/dev/ubda", "rw",
		"init=/sbin/guest-boot", "con=null", "con0=null,fd:1", "quiet", "mitigations=off",
		fmt.Sprintf("vec0:transport=tap,ifname=%s,depth=128,gro=1,mac=52:54:00:77:00:%02x", g.Tap, g.Number),
		"guest.name=" + g.Name, "guest.addr=" + g.Address}
	for i, file := range g.Disks {
		args = append(args, fmt.Sprintf("ubd%d=%s", i+1, file))
	}
	if g.Processor != "" {
		args = append([]string{"taskset", "--cpu-list", g.Processor}, args...)
	}

	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "TMPDIR=/dev/shm") // the guest's memory is a file there
	cmd.Env = append(cmd.Env, "LD_PRELOAD="+filepath.Join(filepath.Dir(g.Kernel), xstateLibrary))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	return cmd
}

// Processor returns the nth of the processors that the test may use, and begins again after the last. A guest's kernel
// and its programs are processes that take turns, at each system call and page fault. If each has to wake the other on
// another processor, the guest is three to five times slower.
func Processor(t *testing.T, n int) string {
	t.Helper()
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		t.Fatal(err)
	}

	var allowed []string
	for i := 0; len(allowed) < set.Count(); i++ {
		if set.IsSet(i) {
			allowed = append(allowed, strconv.Itoa(i))
		}
	}

	return allowed[n%len(allowed)]
}
