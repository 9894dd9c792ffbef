package web

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// hostScripts checks that the dialog of the volume datastore1 shows, and offers as a file, what the REST API returns.
func (b *browser) hostScripts(c *local.Cluster) {
	b.t.Helper()
	all, err := c.Client().HostScripts(b.t.Context(), "datastore1", api.HostScriptQuery{})
	if err != nil || len(all) == 0 {
		b.t.Fatal(all, err)
	}
	b.press("Set up a host…")
	b.sees("Download pmsapp-datastore1.sh")
	b.look("host script")
	for _, s := range all {
		b.types("Kind of host", s.For)
		b.sees(s.Usage, "pmsapp host script datastore1 --for "+s.For)
		text := strings.Join(s.Lines, "\n")
		b.until("the script for "+s.For, `document.querySelector('dialog code').textContent.trim() === %q`, text)
		if s.File != "" {
			b.until("the file for "+s.For, `decodeURIComponent(document.querySelector('dialog a[download]').href
				.replace(/^.*?,/, '')) === %q`, text+"\n")
		}

		if s.For == "samba" {
			b.look("host script for Samba")
		}
	}
	b.closes("Close")
}
