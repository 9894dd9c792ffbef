package compose

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/logs"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// imagesVariable names the directory with the images, for the process that has no network to build them. Set it
// yourself to test images that are built already.
const imagesVariable = "PMSAPP_TEST_IMAGES"

// asDocker lets Podman carry out the manual's commands. Debian 12's podman-compose fails with the host's network.
const asDocker = `docker() { if [ "$1" = compose ]; then shift; docker-compose "$@"; else podman "$@"; fi; }` + "\n"

// podmanSettings keep Podman within the test's directories. It needs no cgroups, systemd or CAP_SYS_RESOURCE then.
const podmanSettings = `[containers]
cgroups = "disabled"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
runtime = "crun"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
[network]
network_config_dir = "/run/podman-networks"
`

// buildImages builds the releases "old" and "new" of the image, which differ in their dates.
func buildImages(t *testing.T) {
	if os.Getenv(imagesVariable) != "" {
		return
	}

	dir := t.TempDir()
	t.Setenv(imagesVariable, dir)

	for i, release := range []string{"old", "new"} {
		lan.Sh(t, "OUT=%s/%s SOURCE_DATE_EPOCH=%d ../../packaging/container/make node %s", dir, release, i+1,
			runtime.GOARCH)
	}
}

// nas is the third machine of a site. It runs containers.
type nas struct {
	t   *testing.T
	dir string
}

func newNAS(t *testing.T) nas {
	// As in rig/container, the test's namespace gets only cgroups of version 2, because crun supports no mixture. They
	// are the machine's, so they are read-only.
	lan.Sh(t, `mount --bind "$(findmnt -fno TARGET -t cgroup2)" /sys/fs/cgroup
mount -o remount,bind,ro /sys/fs/cgroup`)

	n := nas{t, t.TempDir()}
	n.write("containers.conf", podmanSettings)
	n.write("storage.conf", fmt.Sprintf("[storage]\ndriver = \"vfs\"\nrunroot = \"/run/containers\"\ngraphroot = %q\n",
		filepath.Join(n.dir, "storage")))

	child.Start(t, n.command("exec podman system service --time 0 $DOCKER_HOST"))
	n.await("curl -s --unix-socket ${DOCKER_HOST#unix://} http://localhost/_ping", "OK")

	t.Cleanup(func() { n.run("docker rm --all --force --time 0") })
	logs.Keep(t, "container", n.command("docker logs pmsapp").CombinedOutput)

	return n
}

func (n nas) write(name, text string) {
	testsite.Must(n.t, os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o644))
}

func (n nas) command(script string) *exec.Cmd {
	cmd := exec.Command("nsenter", "--net=/run/netns/node3", "sh", "-ec", asDocker+script)
	cmd.Dir = n.dir
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin", "HOME=" + n.dir, "CONTAINERS_CONF=" + n.dir + "/containers.conf",
		"CONTAINERS_STORAGE_CONF=" + n.dir + "/storage.conf", "DOCKER_HOST=unix:///run/test-podman.sock"}

	return cmd
}

func (n nas) run(script string) string {
	n.t.Helper()
	out, err := n.command(script).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s should succeed, but has ended with %v: %s", script, err, out)
	}

	return strings.TrimSpace(string(out))
}

// await repeats a script until its output matches, and returns the submatches.
func (n nas) await(script, pattern string) (found []string) {
	n.t.Helper()
	testsite.Must(n.t,
		local.Wait(n.t.Context(), script+" to print "+pattern, timeout, func(context.Context) (bool, error) {
			out, _ := n.command(script).CombinedOutput()
			found = regexp.MustCompile(pattern).FindStringSubmatch(string(out))
			if found == nil {
				return false, fmt.Errorf("it prints %s", out)
			}

			return true, nil
		}))

	return found
}

func (n nas) awaitHealthy() {
	n.t.Helper()
	n.await("docker exec pmsapp pmsapp cluster wait && echo healthy", `(?m)^healthy$`)
}

// install downloads a release and starts it as the manual says. It returns the id of the image that runs.
func (n nas) install(release string) string {
	n.t.Helper()
	n.run("cp " + filepath.Join(os.Getenv(imagesVariable), release) + "/* .")
	out := n.run(strings.ReplaceAll(recipe(n.t, "container-start"), "amd64", runtime.GOARCH))

	state, _ := n.command("docker container inspect --format '{{.State.Status}} {{.Image}}' pmsapp").CombinedOutput()
	image, isRunning := strings.CutPrefix(string(state), "running ")
	if !isRunning {
		n.t.Fatalf("the container should run, but is %s after: %s", state, out)
	}

	return image
}

// callSetup calls the set-up at the URL and with the code that the container's log shows.
func (n nas) callSetup(curlOptions string) string {
	n.t.Helper()
	shown := n.await("docker logs pmsapp", `(?s)(https://\S+).*Claim code: (\S+)`)

	return n.run(fmt.Sprintf("curl -ksS --fail-with-body -H 'Authorization: Bearer %s' %s/v1/setup %s", shown[2],
		shown[1], curlOptions))
}

func (n nas) join(plan setup.Plan) {
	n.t.Helper()
	plan.Name, plan.Cluster, plan.Portal = "nas", lan.Address(2), lan.Address(2)
	body, err := json.Marshal(plan)
	testsite.Must(n.t, err)

	n.write("plan.json", string(body))
	n.callSetup("-d @plan.json")
}

// processStatus returns a field of /proc/PID/status for the node, which is the container's first process.
func (n nas) processStatus(field string) string {
	n.t.Helper()

	return n.run(`node=$(docker container inspect --format '{{.State.Pid}}' pmsapp)
awk '$1 == "` + field + `:" { print $2 }' /proc/$node/status`)
}
