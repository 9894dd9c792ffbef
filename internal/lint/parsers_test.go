package lint

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// foreignParsers are the functions that package input replaces for what users type. The parsers of HOST:PORT are not
// among them, because most packages read that form from the catalog and from sockets.
var foreignParsers = strings.Fields(`time.ParseDuration flag.Duration flag.DurationVar netip.ParseAddr netip.ParsePrefix
	net.ParseIP net.ParseCIDR url.Parse url.ParseRequestURI`)

// ownParsing has the files that call such a function, by the reason why they may.
var ownParsing = map[string]string{
	"it asks whether the TOML library can read a text, so that errors keep their line numbers": `
		appliance/config/duration.go`,
	"it reads a host name or an address of another program's API, as a URL": `
		appliance/api/client.go plugin/vsphere/setup_prompt.go`,
	"it reads what the kernel, Kubernetes, or another program or node has written": `
		appliance/backup/repository/address/mount.go appliance/hosts/homeaddress/heartbeat.go
		appliance/hosts/ports/source.go appliance/hosts/targets/source_query.go appliance/hosts/vip/addresses_linux.go
		appliance/monitor/connectors/report.go appliance/nodes/drill/source_address.go
		appliance/setup/check/proxmox_firewall_file.go appliance/setup/check/rule_proxmox.go
		appliance/setup/check/rule_sockets.go appliance/storage/luks/key_server_calls.go
		plugin/csi/controller_publish_share.go plugin/csi/controller_source_addresses.go plugin/csi/node_monitor.go
		appliance/health/warn_host_secrets.go`,
	"it reads a value that is stored, or that package input reads before it is stored": `
		appliance/backup/repository/address/address.go appliance/cli/notify.go appliance/config/address.go
		appliance/config/direct_links.go appliance/config/virtual_address.go appliance/monitor/notify/send_http.go
		appliance/monitor/notify/send_mail.go appliance/monitor/notify/send_mail_oauth.go
		appliance/monitor/receivers.go appliance/setup/machine.go appliance/setup/without_page.go
		appliance/storage/diskencryption/key_server_clients.go appliance/storage/diskencryption/key_server_external.go
		cluster/web_certificate.go internal/catalog/node_links.go internal/catalog/node_listeners.go
		internal/private/url.go`,
}

func TestUsersValuesHaveOneParser(t *testing.T) {
	var known []string
	for _, files := range ownParsing {
		known = append(known, strings.Fields(files)...)
	}

	eachProductFile(t, func(path string, file *ast.File) {
		if strings.HasPrefix(path, "internal/input/") {
			return
		}

		called := ""
		for n := range ast.Preorder(file) {
			s, isSelector := n.(*ast.SelectorExpr)
			if isSelector && slices.Contains(foreignParsers, fmt.Sprint(s.X, ".", s.Sel)) {
				called = fmt.Sprint(s.X, ".", s.Sel)
			}
		}

		switch isKnown := slices.Contains(known, path); {
		case called != "" && !isKnown:
			t.Errorf("%s calls %s, want a parser of internal/input, or a reason in ownParsing", path, called)
		case called == "" && isKnown:
			t.Errorf("%s parses nothing itself, want it taken out of ownParsing", path)
		}
	})
}
