package config

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
)

// TestDurationsAsMeant: a value with only one possible meaning is accepted. For any other value the error has the key,
// the value and the right spelling.
func TestDurationsAsMeant(t *testing.T) {
	for _, c := range []struct {
		value    string // the text in the file
		want     time.Duration
		wantText string
	}{
		{`"30s"`, 30 * time.Second, ""},
		{`"1m30s"`, 90 * time.Second, ""},
		{`"30 s"`, 30 * time.Second, ""},
		{`"30 sec"`, 30 * time.Second, ""},
		{`" 2 Minutes"`, 2 * time.Minute, ""},
		{`"1 min 30 sec"`, 90 * time.Second, ""},
		{`"60000 MS"`, time.Minute, ""},
		{`"0.005d"`, 432 * time.Second, ""},
		{`30`, 0, `30 has no unit: write "30s"`},
		{`1.5`, 0, `1.5 has no unit: write "1.5s"`},
		{`30000000000`, 30 * time.Second, ""}, // this can only be in nanoseconds
		{`31536000`, 0, `31536000 has no unit: write "31536000s"`},
		{`"30"`, 0, `30 has no unit: write "30s"`},
		{`"1m30"`, 0, `"1m30" has a number without a unit: write "1m30s"`},
		{`"5M"`, 0, `"5M" is no duration`},
		{`"soon"`, 0, `"soon" is no duration`},
		{`""`, 0, `"" is no duration`},
		{`true`, 0, `true is no duration`},
	} {
		got, err := Parse("[timeouts]\nhold_timeout = " + c.value)
		if c.wantText == "" {
			if err != nil || got.Timeouts.Hold != c.want {
				t.Errorf("%s: %v, %v", c.value, got.Timeouts.Hold, err)
			}
		} else if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "timeouts.hold_timeout: "+c.wantText) {
			t.Errorf("%s: %v", c.value, err)
		}
	}
}

// durations returns the keys whose values are durations.
func durations(t reflect.Type, prefix string) (all []string) {
	for f := range t.Fields() {
		switch name := prefix + f.Tag.Get("toml"); {
		case f.Anonymous:
			all = append(all, durations(f.Type, prefix)...)
		case f.Type == reflect.TypeFor[time.Duration]():
			all = append(all, name)
		case f.Type.Kind() == reflect.Struct:
			all = append(all, durations(f.Type, name+".")...)
		}
	}
	return all
}

// TestNoDurationWithoutUnit: every key refuses a number without a unit, also keys that allow values of a few
// nanoseconds.
func TestNoDurationWithoutUnit(t *testing.T) {
	all := durations(reflect.TypeFor[Config](), "")
	if len(all) < 15 {
		t.Fatal(all)
	}
	for _, key := range all {
		for _, value := range []string{"15", "\"15\""} {
			want := key + ": 15 has no unit: write \"15s\""
			if _, err := Parse(key + " = " + value); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s = %s: %v", key, value, err)
			}
		}
		if _, err := Parse(key + " = 0"); err != nil && strings.Contains(err.Error(), "unit") {
			t.Errorf("%s = 0 needs no unit: %v", key, err)
		}
	}
}

func TestAddressesAsMeant(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"cluster", "192.0.2.1", "192.0.2.1:7460"},
		{"api", "192.0.2.1", "192.0.2.1:7443"},
		{"portal", " 192.0.2.1:3261 ", "192.0.2.1:3261"},
		{"portal", "2001:db8::1", "[2001:db8::1]:3260"},
		{"portal", "[2001:db8::1]", "[2001:db8::1]:3260"},
		{"portal", ":3261", "0.0.0.0:3261"},
		{"nfs", "*", "0.0.0.0:2049"},
		{"cluster", "node1:7460", "node1:7460"},
		{"cluster", "node1.firma.local", "node1.firma.local:7460"},
		{"cluster", "192.0.2.300", ""},
		{"cluster", "192.0.2.1:", ""},
		{"cluster", "192.0.2.1:70000", ""},
		{"cluster", "https://node1:7460", ""},
		{"cluster", "node 1", ""},
		{"cluster", "", ""},
	} {
		got, err := Parse("[address]\n" + c.key + " = \"" + c.value + "\"")
		if c.want == "" {
			if err == nil || !strings.Contains(err.Error(), "address."+c.key+": ") {
				t.Errorf("%s: %v", c.value, err)
			}
			continue
		}
		at := map[string]string{"cluster": got.Address.Cluster, "api": got.Address.API, "portal": got.Address.Portal,
			"nfs": got.Address.NFS}
		if err != nil || at[c.key] != c.want {
			t.Errorf("%s: %q, %v", c.value, at[c.key], err)
		}
	}
	if c, err := Parse("[virtual]\nportal = \"192.0.2.10\""); err != nil || c.Virtual.Portal != "192.0.2.10:3260" {
		t.Error(c.Virtual.Portal, err)
	}
}

// names is a resolver that knows these hosts.
type names map[string][]string

func (n names) LookupNetIP(_ context.Context, _, host string) (all []netip.Addr, err error) {
	for _, a := range n[host] {
		all = append(all, netip.MustParseAddr(a))
	}
	if len(all) == 0 {
		err = errors.New("no such host")
	}
	return all, err
}

func TestResolve(t *testing.T) {
	hosts := names{"one": {"192.0.2.1"}, "both": {"2001:db8::1", "::ffff:192.0.2.1"}, "six": {"2001:db8::1"},
		"two":    {"192.0.2.1", "192.0.2.2"},
		"debian": {"127.0.1.1"}, "localhost": {"127.0.0.1", "::1"}}
	for _, c := range []struct{ host, want, wantText string }{
		{"one", "192.0.2.1:7460", ""},
		{"both", "192.0.2.1:7460", ""},
		{"six", "[2001:db8::1]:7460", ""},
		{"localhost", "127.0.0.1:7460", ""},
		{"two", "", "has 2 addresses ([192.0.2.1 192.0.2.2]): write the address"},
		{"debian", "", "127.0.1.1 here"},
		{"nobody", "", "no such host"},
	} {
		file, err := Parse("[address]\ncluster = \"" + c.host + "\"")
		if err != nil {
			t.Fatal(err)
		}
		got, reported, err := file.Resolve(t.Context(), hosts)
		if c.wantText != "" {
			if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "address.cluster: ") ||
				!strings.Contains(err.Error(), c.wantText) {
				t.Errorf("%s: %v", c.host, err)
			}
			continue
		}
		if err != nil || got.Address.Cluster != c.want || len(reported) != 1 ||
			!strings.HasPrefix(reported[0], "address.cluster: "+c.host+" is ") {
			t.Errorf("%s: %s, %q, %v", c.host, got.Address.Cluster, reported, err)
		}
	}
}

// TestResolvedIsValidated: an address that was found by a name is checked in the same way as one in the file.
func TestResolvedIsValidated(t *testing.T) {
	for text, want := range map[string]string{
		"[virtual]\nportal = \"six\"\ninterface = \"eth0\"":           "must be IPv4",
		"[address]\napi = \"one:7000\"\ncluster = \"192.0.2.1:7000\"": "is address.cluster already",
	} {
		c, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.Resolve(t.Context(), names{"one": {"192.0.2.1"}, "six": {"2001:db8::1"}}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestNamesAsMeant(t *testing.T) {
	for host, want := range map[string]string{"node1": "node1", "node1.firma.local": "node1", "node_1": "node-1",
		"_.local": ""} {
		if got := nodeNameOfHost(host); got != want {
			t.Errorf("%s: %q", host, got)
		}
	}
	for name, want := range map[string]string{"node_1": `write "node-1"`, "node1.firma.local": `write "node1"`} {
		if _, err := Parse("name = \"" + name + "\""); err == nil || !strings.Contains(err.Error(), "name: ") ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestWrongTable: if a key is in the wrong table, the error says where it belongs.
func TestWrongTable(t *testing.T) {
	for text, want := range map[string]string{
		"[address]\nname = \"node1\"":      "name belongs above the first [table]",
		"[address]\npools = []":            "pools belongs above the first [table]",
		"login_timeout = \"1s\"":           "login_timeout belongs below [timeouts.hosts] or below [timeouts.peers]",
		"[timeouts.hosts]\nhold_timeout=1": "hold_timeout belongs below [timeouts]",
	} {
		if _, err := Parse(text); !errors.Is(err, ErrUnknownKey) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestFilesAsSaved: files are accepted as editors of other systems save them.
func TestFilesAsSaved(t *testing.T) {
	text := "name = \"node1\"\r\n[log]\r\nlevel = \"warn\"\r\n"
	want, err := Parse("name = \"node1\"\n[log]\nlevel = \"warn\"\n")
	if err != nil {
		t.Fatal(err)
	}
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(text)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, b := range map[string][]byte{"CRLF": []byte(text), "byte order mark": []byte("\ufeff" + text),
		"UTF-16": wide} {
		file := filepath.Join(t.TempDir(), "pmsapp.toml")
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := Load(file)
		if d := cmp.Diff(want, got); err != nil || d != "" {
			t.Errorf("%s: %v\n%s", name, err, d)
		}
	}
}
