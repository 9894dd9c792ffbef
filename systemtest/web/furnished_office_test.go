package web

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const officePassword = "correct horse battery"

// newFurnishedOffice has 40 volumes, one of each other subject, and the user "the-ROLE" for each role.
func newFurnishedOffice(t *testing.T) office {
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	o := office{browser: openCalm(t), Site: testsite.New(t, testsite.Options{Binary: program.Build(t), Nodes: 3,
		Witness: true, NFS: true, Change: func(_ int, c *config.Config) { steady(c) }})}
	o.logIn(o.Cluster, 0)
	o.addVolumes()

	for _, role := range []string{"read-only", "operator", "admin"} {
		o.call("POST", "/v1/users", fmt.Sprintf(`{name: "the-%s", role: %[1]q, password: %q}`, role, officePassword))
	}

	o.call("POST", "/v1/access", `{name: "pms", role: "plugin", prefix: "pms-"}`)
	o.call("POST", "/v1/hosts", `{name: "esx1", iqns: ["iqn.2026-11.test:host"]}`)
	o.call("POST", "/v1/shares", `{name: "documents", size: 64 << 20, replicas: 2}`)
	o.call("POST", "/v1/shares/documents/rules", `{clients: ["127.0.0.0/8"], squash: "none","secure":false}`)
	o.call("POST", "/v1/schedules", `{name: "daily", volumes: ["*"], every_seconds: 86400, keep_daily: 7}`)

	const some = `["data-1", "documents", "pms-vm-100-disk-0", "pms-vm-100-disk-1"]`
	for _, name := range []string{"before-update-1", "before-update-2"} {
		o.call("POST", "/v1/snapshots",
			fmt.Sprintf(`{volumes: %s, name: %q, note: %q, labels: {"made-by": "page"}}`, some, name, markup))
	}

	added, err := o.Client().AddRepository(t.Context(),
		api.NewRepository{Name: "usb", Address: t.TempDir(), Node: "node1"})
	o.Must(err)
	_, err = o.Client().ConfirmSheet(t.Context(), "usb", added.Sheet.Passphrase)
	o.Must(err)

	o.call("POST", "/v1/backups", `{volumes: `+some+`, name: "night"}`)
	o.do("leaving the page", chromedp.Navigate("about:blank"))
	_, err = o.WaitStatus(t.Context(), "the backup", jobTimeout, func(s api.Status) bool {
		return s.Backups != nil && len(s.Backups.Jobs) == 0 &&
			slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return len(v.Backups) > 0 })
	})
	o.Must(err)

	return o
}

// addVolumes makes 12 guests with two disks each, 16 other volumes, and one in the trash.
func (o office) addVolumes() {
	o.filled("data-1", 2)
	o.call("POST", "/v1/volumes/data-1/labels", fmt.Sprintf(`{note: %q, labels: {owner: %[1]q}}`, markup))

	for i := 2; i <= 17; i++ {
		o.call("POST", "/v1/volumes", fmt.Sprintf(`{name: "data-%d", size: 16 << 20, replicas: 2}`, i))
	}
	o.call("DELETE", "/v1/volumes/data-17", `undefined`)

	for i, name := range []string{"accounting", "build", "chat", "crm", "dc1", "erp", "gitlab", "mail", "monitoring",
		"phones", "shop", "a-terminal-server-with-a-long-name.hamburg.example.com"} {
		for disk := range 2 {
			o.call("POST", "/v1/volumes", fmt.Sprintf(`{name: "pms-vm-%d-disk-%d", size: 32 << 20, replicas: 2,
				labels: {guest: "%[1]d (%[3]s)"}}`, 100+i, disk, name))
		}
	}
}
