package overrides

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
)

const (
	nutPrograms = "/lib/nut"
	nutFiles    = "/run/nut-test"
	upsName     = "ups@" + hostAddress
)

// startNUT starts NUT's server on the host, with its driver for a simulated UPS.
func (s site) startNUT() {
	s.Must(os.Mkdir(nutFiles, 0o700))

	for name, text := range map[string]string{
		"ups.conf":   "[ups]\ndriver = dummy-ups\nport = ups.seq\n",
		"ups.seq":    "ups.status: OL\nTIMER 1\n",
		"upsd.conf":  "LISTEN " + hostAddress + "\n",
		"upsd.users": "[pmsapp]\npassword = \"correct horse \\#1\"\nupsmon slave\n",
		"right":      "correct horse #1\n",
		"wrong":      "wrong horse\n",
	} {
		s.Must(os.WriteFile(filepath.Join(nutFiles, name), []byte(text), 0o600))
	}

	start := func(program string, args ...string) {
		cmd := exec.Command(filepath.Join(nutPrograms, program), append(args, "-F", "-u", "root")...)
		cmd.Env = []string{"NUT_CONFPATH=" + nutFiles, "NUT_STATEPATH=" + nutFiles, "NUT_ALTPIDPATH=" + nutFiles}
		child.Start(s.T, cmd)
	}

	start("dummy-ups", "-a", "ups")
	s.AwaitTrue("the driver's socket", func() bool {
		_, err := os.Stat(nutFiles + "/dummy-ups-ups")

		return err == nil
	})

	start("upsd")
	s.awaitUPS("OL")
}

func upsc(args ...string) string {
	out, _ := exec.Command("upsc", args...).Output()

	return string(out)
}

func (s site) awaitUPS(status string) {
	s.AwaitTrue("the UPS to be "+status, func() bool {
		return strings.TrimSpace(upsc(upsName, "ups.status")) == status
	})
}

func (s site) awaitLogins(count int) {
	s.T.Helper()
	s.AwaitTrue("the nodes' logins", func() bool { return strings.Count(upsc("-c", upsName), "\n") == count })
}

func TestUPSThatAnAdminSetsShutsItsNodeDown(t *testing.T) {
	if _, err := os.Stat(nutPrograms + "/upsd"); err != nil {
		t.Skip(err)
	}

	const inFile = "other@" + hostAddress
	const login = " --user pmsapp --wait 0s --password-file " + nutFiles

	withSite(t, func(c *config.Config) { c.UPS.Name = inFile }, func(s site) {
		s.Refuses("connection refused", "ups set "+upsName)
		s.startNUT()
		s.Refuses("cannot use "+inFile, "ups set "+inFile)
		s.Refuses("refuses the login", "ups set "+upsName+login+"/wrong")
		s.Refuses("0 to 1800", "ups set "+upsName+" --wait 1h")

		s.Run("ups set " + upsName + login + "/right --feeds node")
		s.awaitLogins(3)
		s.Refuses("logs in as pmsapp", "ups set "+upsName+" --wait 3m")

		shown := s.Run("ups list --json") + s.Run("audit list")
		if strings.Contains(shown, "horse") || !strings.Contains(shown, "set the UPS of all nodes to "+upsName) {
			t.Errorf("got %s, want the change without its password", shown)
		}

		s.Run("ups set " + upsName + login + "/right --node node2") // it still feeds only the node
		s.Refuses("node1 would not shut down", "ups remove --node node1 --accept cuts-host")
		s.Run("ups remove --node node1")
		s.awaitOutput("ups reset --node node3", inFile)
		s.awaitLogins(1)

		s.Must(s.Kill(1))
		s.awaitLogins(0)
		s.Must(s.Start(1))
		s.awaitLogins(1)

		s.Must(os.WriteFile(nutFiles+"/ups.seq", []byte("ups.status: OB LB\nTIMER 1\n"), 0o600))
		s.awaitUPS("OB LB")
		s.Refuses("no mains power", "ups set "+upsName+" --node node1")

		s.AwaitTrue("node2 to shut down", func() bool { return !s.Nodes[1].Running() })
		s.Must(s.Nodes[1].Err())
		s.awaitOutput("ups list", "the node does not answer")
	})
}
