package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// environment returns an OVF environment with some properties, as vSphere provides it.
func environment(properties string) string {
	return `<?xml version="1.0" encoding="UTF-8"?>
<Environment xmlns="http://schemas.dmtf.org/ovf/environment/1" xmlns:oe="http://schemas.dmtf.org/ovf/environment/1"
  xmlns:ve="http://www.vmware.com/schema/ovfenv" oe:id="" ve:vCenterId="vm-7">
  <PlatformSection><Kind>VMware ESXi</Kind></PlatformSection>
  <PropertySection>` + properties + `</PropertySection>
</Environment>`
}

func TestSeed(t *testing.T) {
	dir := t.TempDir()
	seed, runtime := filepath.Join(dir, "seed"), filepath.Join(dir, "cloud.cfg")
	if err := run(strings.NewReader(environment(`
<Property oe:key="pmsapp.name" oe:value="node2"/>
<Property oe:key="pmsapp.address" oe:value="192.168.1.12/24"/>
<Property oe:key="pmsapp.gateway" oe:value="192.168.1.1"/>
<Property oe:key="pmsapp.dns" oe:value="192.168.1.1, 192.168.1.2"/>
<Property oe:key="pmsapp.token" oe:value="a&quot;b"/>
<Property oe:key="pmsapp.role" oe:value="witness"/>`)), seed, runtime, filepath.Join(dir, "failed")); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"seed/user-data": `#cloud-config
{
  "hostname": "node2",
  "runcmd": [
    [
      "appliance",
      "join",
      "a\"b",
      "--witness"
    ]
  ]
}`,
		"seed/network-config": `{
  "ethernets": {
    "eth0": {
      "addresses": [
        "192.168.1.12/24"
      ],
      "nameservers": {
        "addresses": [
          "192.168.1.1",
          "192.168.1.2"
        ]
      },
      "routes": [
        {
          "to": "0.0.0.0/0",
          "via": "192.168.1.1"
        }
      ]
    }
  },
  "version": 2
}`,
		"cloud.cfg": "datasource_list: [NoCloud]\n",
	} {
		if got, err := os.ReadFile(filepath.Join(dir, file)); err != nil || string(got) != want {
			t.Errorf("%s: %v\n%s", file, err, got)
		}
	}
	if id, err := os.ReadFile(filepath.Join(seed, "meta-data")); err != nil || len(id) < 20 {
		t.Errorf("%v %s", err, id)
	}
}

func TestNoProperties(t *testing.T) {
	for _, text := range []string{"", "\n", environment(""), environment(`<Property oe:key="pmsapp.role" oe:value="node"/>
<Property oe:key="pmsapp.name" oe:value=""/>`)} {
		if _, err := parse([]byte(text)); !errors.Is(err, errNoProperties) {
			t.Errorf("%v: %s", err, text)
		}
	}
}

// TestWrongProperties: an invalid property is left out, and the console reports it. All others are applied, above all
// the key with which people can log in.
func TestWrongProperties(t *testing.T) {
	for key, value := range map[string]string{"address": "192.168.1.12", "gateway": "none", "role": "leader",
		"dns": "192.168.1.1, router", "ssh": "ssh-rsa"} {
		dir := t.TempDir()
		failed := filepath.Join(dir, "failed")
		if err := run(strings.NewReader(environment(`<Property oe:key="`+key+`" oe:value="`+value+`"/>
<Property oe:key="token" oe:value="T"/><Property oe:key="name" oe:value="node2"/>`)), dir, filepath.Join(dir, "runtime"),
			failed); err != nil {
			t.Fatal(err)
		}
		output, err := os.ReadFile(failed)
		if err != nil || !strings.HasPrefix(string(output), key+": ") || strings.Count(string(output), "\n") != 1 {
			t.Errorf("%s: %v %s", key, err, output)
		}
		if user, err := os.ReadFile(filepath.Join(dir, "user-data")); err != nil ||
			!strings.Contains(string(user), "node2") {
			t.Errorf("%s: the name was dropped, too: %v %s", key, err, user)
		}
	}
}

func TestPublicKey(t *testing.T) {
	const blob = "AAAAC3NzaC1lZDI1NTE5AAAAIOuHMP8z9SVW/WlKfs3OteRlABpSthQirdJTWhlMc08D"
	for given, want := range map[string]string{
		"ssh-ed25519 " + blob + " anna@desk": "ssh-ed25519 " + blob + " anna@desk",
		`---- BEGIN SSH2 PUBLIC KEY ---- Comment: "anna" ` + blob[:40] + " " + blob[40:] +
			" ---- END SSH2 PUBLIC KEY ----": "ssh-ed25519 " + blob,
		"-----BEGIN OPENSSH PRIVATE KEY----- b": "",
		"anna@desk":                             "",
	} {
		if got, err := publicKey(given); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v", given, got, err)
		}
	}
}

func TestAddressesAreReadAsOtherProgramsWriteThem(t *testing.T) {
	typed := properties{address: "192.168.1.12/255.255.255.0", gateway: "192.168.1.1/24", dns: "192.168.1.2:53"}
	plain := properties{address: "192.168.1.12/24", gateway: "192.168.1.1", dns: "192.168.1.2"}

	got, wrong := typed.networkConfig()
	want, _ := plain.networkConfig()
	if len(wrong) > 0 || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v and the errors %q, want %v", got, wrong, want)
	}
}
