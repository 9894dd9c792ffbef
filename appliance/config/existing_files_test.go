package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// valueOf returns the value that a configuration has for a key.
func valueOf(t *testing.T, c Config, key string) string {
	t.Helper()
	v := reflect.ValueOf(c)
	for name := range strings.SplitSeq(key, ".") {
		f, ok := v.Type().FieldByNameFunc(func(s string) bool {
			f, _ := v.Type().FieldByName(s)
			return f.Tag.Get("toml") == name
		})
		if !ok {
			t.Fatal("no key ", key)
		}
		v = v.FieldByIndex(f.Index)
	}
	return fmt.Sprint(v.Interface())
}

// TestFilesInUse: all values that the first releases accepted are still accepted, with the same meaning.
func TestFilesInUse(t *testing.T) {
	for key, values := range map[string]map[string]string{ // by the text in the file: the value that it stands for
		"name":        {`"node1"`: "node1", `"NODE-1"`: "NODE-1"},
		"state":       {`"/x"`: "/x"},
		"pools":       {`[]`: "[]", `["/a/", "/a/b"]`: "[/a/ /a/b]"},
		"read_cache":  {`0`: "0", `80`: "80"},
		"address.api": {`"[::]:7443"`: "[::]:7443", `"192.0.2.1:0"`: "192.0.2.1:0"},
		"address.cluster": {`"[2001:DB8::1]:7460"`: "[2001:DB8::1]:7460", `"192.0.2.1:7000"`: "192.0.2.1:7000",
			`"[fe80::1%eth0]:7460"`: "[fe80::1%eth0]:7460", `"[::ffff:192.0.2.1]:7460"`: "[::ffff:192.0.2.1]:7460"},
		"address.peer_portal": {`""`: "", `"0.0.0.0:3260"`: "0.0.0.0:3260"},
		"address.nfs":         {`""`: "", `"0.0.0.0:2049"`: "0.0.0.0:2049"},
		"virtual.portal": {`""`: "", `"192.0.2.10:3260"`: "192.0.2.10:3260",
			`"[2001:db8::a]:3260"`: "[2001:db8::a]:3260"},
		"virtual.lifetime":   {`"5s"`: "5s", `5_000_000_000`: "5s"},
		"log.level":          {`"info"`: "INFO", `"WARN"`: "WARN", `"INFO+2"`: "INFO+2"},
		"volumes.trash_keep": {`0`: "0s", `"0"`: "0s", `86400000000000`: "24h0m0s"},

		"volumes.over_subscription":     {`0`: "0", `2`: "2", `2.5`: "2.5"},
		"resync.guest_p99":              {`"30ms"`: "30ms", `1000000`: "1ms", `30000000`: "30ms"},
		"scrub.interval":                {`0`: "0s", `"168h"`: "168h0m0s"},
		"timeouts.hold_timeout":         {`"1m30s"`: "1m30s", `"+30s"`: "30s", `".5m"`: "30s", `0x6fc23ac00`: "30s"},
		"timeouts.slow_write":           {`10000000`: "10ms", `100000000`: "100ms"},
		"timeouts.replace_after":        {`0`: "0s", `600000000000`: "10m0s"},
		"timeouts.hosts.noop_interval":  {`0`: "0s", `"15000000us"`: "15s"},
		"timeouts.hosts.logout_timeout": {`0`: "0s", `5000000`: "5ms"},
	} {
		for value, want := range values {
			c, err := Parse(key + " = " + value)
			if got := valueOf(t, c, key); err != nil || got != want {
				t.Errorf("%s = %s: %s, want %s: %v", key, value, got, want, err)
			}
		}
	}
}
