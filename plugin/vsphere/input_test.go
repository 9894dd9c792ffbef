package vsphere

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func FuzzMark(f *testing.F) {
	for notes, want := range map[string]mark{
		"": {}, "runs on pmsapp: yes": {}, "pmsapp: appliance": {Appliance: true}, "pmsApp:start": {Order: lastOrder},
		"x\r\n  pmsapp: start 7 \r\ny": {Order: 7}, "pmsapp: start 7\npmsapp: start 7": {Order: 7},
		"pmsapp: start 0": {Invalid: true}, "pmsapp: start 1000": {Invalid: true}, "pmsapp:": {Invalid: true},
		"pmsapp: start 1 now": {Invalid: true}, "pmsapp: start 1\npmsapp: appliance": {Invalid: true},
	} {
		if got := parseMark(notes); got != want {
			f.Errorf("%q: %+v", notes, got)
		}
		f.Add(notes)
	}
	f.Fuzz(func(t *testing.T, notes string) {
		if m := parseMark(notes); m.Invalid && m.starts() || m.Appliance && m.Order != 0 || m.Order > lastOrder {
			t.Errorf("%+v", m)
		}
	})
}

func TestParseHost(t *testing.T) {
	pin := strings.Repeat("ab", 32)
	for arg, valid := range map[string]bool{"ESX1": true, "192.0.2.1:8443": true, "[fd00::1]": true, "esx=" + pin: true,
		"": false, ":443": false, "http://esx": false, "esx/sdk": false, "root@esx": false, "fd00::1": false,
		"esx:port": false, "esx=": false, "esx=" + pin[:40]: false} {
		if _, err := parseHost(arg); (err == nil) != valid {
			t.Errorf("%q: %v", arg, err)
		}
	}
	if h, _ := parseHost("ESX=" + pin); h.Address != "esx" || h.Fingerprint != strings.Repeat("AB:", 31)+"AB" {
		t.Error(h)
	}
}

func TestConfigFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "connector.json")
	if _, err := loadConfig(file); !errors.Is(err, errNoSetup) {
		t.Error(err)
	}
	if err := newSite(t).config().save(file); err != nil {
		t.Fatal(err)
	}
	if c, err := loadConfig(file); err != nil || c.Hosts[1].Password != "right" {
		t.Error(c, err)
	}
	if err := os.Chmod(file, 0o440); err != nil {
		t.Fatal(err)
	}
	if _, err := loadConfig(file); err == nil {
		t.Error("a file that the group can read is accepted")
	}
	t.Setenv("CREDENTIALS_DIRECTORY", filepath.Dir(file))
	if _, err := loadConfig(file); err != nil {
		t.Error("the copy of systemd:", err)
	}
}

func TestCommandErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "connector.json")
	for args, want := range map[string]struct {
		status int
		text   string
	}{
		"--help": {0, "VSPHERE.md"}, "": {2, "setup"}, "run": {1, "--dry-run"}, "run --dry-run": {1, "not set up"},
		"remove": {1, "not set up"}, "setup": {1, "name the ESXi hosts"}, "setup a A": {1, "twice"},
		"setup a --api 127.0.0.1:1": {2, "--token-file"}, "setup a --node-config " + file: {1, "no node"},
	} {
		var out strings.Builder
		status := Main(t.Context(), append([]string{"--config", file}, strings.Fields(args)...),
			Streams{strings.NewReader(""), &out, &out}, nil)
		if status != want.status || !strings.Contains(out.String(), want.text) {
			t.Errorf("%q: %d: %s", args, status, &out)
		}
	}
}

func TestHostIsReadAsBrowsersAndLinuxWriteIt(t *testing.T) {
	for arg, want := range map[string]string{"https://esx1/ui/#/host": "esx1", "https://esx1:8443": "esx1:8443",
		"192.0.2.21/24": "192.0.2.21", "fd00::21/64": "[fd00::21]"} {
		got, err := parseHost(arg)
		if err != nil || got.Address != want {
			t.Errorf("%s: got %q and the error %v, want %q", arg, got.Address, err, want)
		}
	}
}
