package appliances

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// misconfigured is a machine whose settings or hardware do not let it become what it should be.
type misconfigured struct {
	hardware
	before func(m machine) // called before the machine boots, unless it is nil
	shows  []string        // what its console must say
	after  func(m machine) // called when the console has said it, unless it is nil
}

// mistakes returns the machines that can be wrong. Each console says what is wrong and opens the setup page, where it
// can be corrected, and nothing on the disks is lost.
func (s *site) mistakes(t *testing.T) []misconfigured {
	alone := func(name string) map[string]string {
		return map[string]string{"user-data": "#cloud-config\nhostname: " + name + "\nwrite_files:\n" +
			"- path: /etc/pmsapp/pmsapp.toml\n  content: |\n    pools = [\"/dev/sdb\"]\nruncmd:\n- appliance init\n"}
	}
	content := "" // the digest of the disk that is not empty
	const failed, page = "This machine could not become a node as it was configured: ", "Claim code: "
	return []misconfigured{
		{name: "late", address: network + "31", disk: true, seed: joining(t, "late", s.used),
			shows: []string{failed, "the token was used already, by a machine that calls itself",
				"https://" + network + "31:7443", page}},
		{name: "full", address: network + "32", disk: true, seed: alone("full"),
			before: func(m machine) {
				container.Run(t, "mkfs.ext4", "-q", m.disk.Path)
				content = digest(t, m.disk.Path)
			},
			shows: []string{failed, "/dev/sdb: it is neither a pool nor empty", "ext4", page},
			after: func(m machine) {
				if digest(m.T, m.disk.Path) != content {
					m.Error("a disk with data was written to")
				}
			}},
		{name: "diskless", address: network + "33", seed: alone("diskless"),
			shows: []string{failed, "/dev/sdb: there is no such directory or device", page}},
		// There is no DHCP server in this machine's network.
		{name: "lost", disk: true, seed: alone("lost"),
			shows: []string{"no DHCP server answers", `Type "address"`},
			after: func(m machine) {
				if output := m.types("address", network+"34/24", ""); strings.Contains(output, "Nothing was kept") {
					m.Error(output)
				}
				m.shows("https://"+network+"34:7443", page)
			}},
	}
}

// startMisconfigured starts the misconfigured machines in the site's network, two in each turn. It returns a
// function that waits until their consoles have said what is wrong.
func (s *site) startMisconfigured(t *testing.T) (reported func(t *testing.T)) {
	all, started := turn.Pick(t, s.mistakes(t), 2), map[int]machine{}
	for i := range all {
		m := newMachine(t, s.image, all[i].hardware)
		if all[i].before != nil {
			all[i].before(m)
		}
		m.Boot()
		started[i] = m
	}
	return func(t *testing.T) {
		for i, m := range started {
			m = m.in(t)
			m.WaitReady()
			m.shows(all[i].shows...)
			if all[i].after != nil {
				all[i].after(m)
			}
			m.CutPower()
		}
	}
}

// tokenExpires makes an admin token that is valid for some seconds. It must be accepted during that time and refused
// afterwards.
func (s *site) tokenExpires(t *testing.T) {
	client := func(token string) *api.Client {
		c, err := api.NewClient([]string{s.node1.address + ":7443"}, strings.TrimSpace(token))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	made, err := client(s.node1.in(t).Run("cat /var/lib/pmsapp/admin.token")).AddToken(t.Context(),
		api.NewAccess{Name: "brief", Role: "admin", Valid: 3})
	if err != nil {
		t.Fatal(err)
	}
	brief := client(made.Token)
	if err := local.Wait(t.Context(), "a token to end", time.Minute, func(ctx context.Context) (bool, error) {
		_, err := brief.Status(ctx, false)
		if errors.Is(err, api.ErrToken) && time.Now().Before(made.Expires) {
			t.Fatal("too early: ", err)
		}
		return errors.Is(err, api.ErrToken), err
	}); err != nil {
		t.Fatal(err)
	}
}

func digest(t *testing.T, device string) string {
	t.Helper()
	f, err := os.Open(device)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		t.Fatal(err)
	}
	return string(sum.Sum(nil))
}
