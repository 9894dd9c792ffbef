package hostscript

import (
	"strings"
	"testing"
)

func TestLimits(t *testing.T) {
	shareWith := func(change func(*Share)) Storage {
		s := share()
		change(s.Share)
		return s
	}
	const all = "esxi xcp-ng hyper-v proxmox linux libvirt samba qemu"
	const allButProxmox = "esxi xcp-ng hyper-v linux libvirt samba qemu"

	// With one path, XCP-ng and Proxmox are always warned that their other arrays get the unlimited wait.
	for name, c := range map[string]struct {
		s                Storage
		unusable, warned string
	}{
		"a LUN":       {lun(), "", "xcp-ng proxmox"},
		"two paths":   {lun(twoPaths), "qemu", ""},
		"redirect":    {lun(twoPaths, func(l *LUN) { l.Redirect = true }), "proxmox", allButProxmox},
		"CHAP":        {lun(withCHAP), "proxmox", "xcp-ng"},
		"long secret": {lun(withCHAP, func(l *LUN) { l.LongSecret = true }), "hyper-v proxmox", "xcp-ng"},
		"line break":  {lun(func(l *LUN) { l.CHAPUser = "a\nb" }), all, ""},
		"read-only":   {lun(func(l *LUN) { l.ReadOnly = true }), "xcp-ng samba", "proxmox"},
		"4096":        {lun(func(l *LUN) { l.Block = 4096 }), "", "esxi xcp-ng proxmox"},
		"a share":     {share(), "hyper-v samba", ""},
		"squashed": {shareWith(func(s *Share) { s.RootWrites = false }), "hyper-v samba",
			"esxi xcp-ng proxmox libvirt qemu"},
		"other port": {shareWith(func(s *Share) { s.Server.Port = 12049 }), "xcp-ng hyper-v samba", ""},
		"no portmap": {shareWith(func(s *Share) { s.Server.Portmap = false }),
			"esxi xcp-ng hyper-v proxmox libvirt samba", ""},

		"several initiators": {lun(func(l *LUN) { l.SoleInitiator = "" }), "samba", "xcp-ng proxmox"},
		"a snapshot":         {lun(func(l *LUN) { l.Snapshot = true }), "samba", "xcp-ng proxmox"},
	} {
		var unusable, warned []string
		for _, s := range All(c.s) {
			if s.Unusable != "" {
				unusable = append(unusable, s.For)
			}
			if len(s.Warnings) > 0 {
				warned = append(warned, s.For)
			}
			if (s.Unusable == "") != (len(s.Lines) > 0) {
				t.Errorf("%s, %s: %q, and %d lines", name, s.For, s.Unusable, len(s.Lines))
			}
			// The command line escapes control characters in all that it gets from a node.
			if strings.ContainsFunc(strings.Join(s.Lines, ""), func(r rune) bool { return r < ' ' }) {
				t.Errorf("%s, %s: a line has a control character", name, s.For)
			}
		}
		if strings.Join(unusable, " ") != c.unusable || strings.Join(warned, " ") != c.warned {
			t.Errorf("%s: unusable for %v, with warnings for %v", name, unusable, warned)
		}
	}
}

func TestLabel(t *testing.T) {
	for name, want := range map[string]string{"vm1": "vm1", "a": "pms-a", "7up": "pms-7up", "a.b_c": "a.b_c",
		"x'\n$(y)": "x----y"} {
		if got := (Storage{Name: name}).label(); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}
