package main

import (
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/input"
)

// dnsPort is the only port at which the appliance asks name servers.
const dnsPort = 53

// errNoProperties is returned for an environment without any value for our properties.
var errNoProperties = errors.New("no properties")

// properties are the properties in appliance.ovf. An empty one was not set.
type properties struct {
	name    string // the name of the node and of its machine
	address string // with the length of the network's prefix; empty: by DHCP
	gateway string
	dns     string // addresses of name servers, separated by commas
	token   string // for joining a cluster
	role    string // "node" or "witness"
	ssh     string // the public key of the user admin
}

// parse reads an OVF environment (DSP0243, 9.2). The product's class may precede the keys.
func parse(environment []byte) (properties, error) {
	var e struct {
		Properties []struct {
			Key   string `xml:"key,attr"`
			Value string `xml:"value,attr"`
		} `xml:"PropertySection>Property"`
	}
	if len(strings.TrimSpace(string(environment))) == 0 {
		return properties{}, errNoProperties
	}
	if err := xml.Unmarshal(environment, &e); err != nil {
		return properties{}, fmt.Errorf("the OVF environment: %w", err)
	}
	var p properties
	fields := map[string]*string{"name": &p.name, "address": &p.address, "gateway": &p.gateway, "dns": &p.dns,
		"token": &p.token, "role": &p.role, "ssh": &p.ssh}
	for _, given := range e.Properties {
		if field, ok := fields[strings.TrimPrefix(given.Key, "pmsapp.")]; ok {
			*field = strings.TrimSpace(given.Value)
		}
	}
	if p == (properties{}) || p == (properties{role: "node"}) {
		return p, errNoProperties
	}
	return p, nil
}

// seed returns the files for cloud-init's data source NoCloud by their names, and a text for each invalid property,
// which it leaves out. The files are JSON, which is also valid YAML.
func (p properties) seed() (files map[string][]byte, wrong []string) {
	user := map[string]any{}
	if p.name != "" {
		user["hostname"] = p.name
	}
	if p.ssh != "" {
		key, err := publicKey(p.ssh)
		if err != nil {
			wrong = append(wrong, err.Error())
		} else {
			user["ssh_authorized_keys"] = []string{key}
		}
	}
	if p.token != "" {
		join := []string{"appliance", "join", p.token}
		switch p.role {
		case "", "node":
			user["runcmd"] = [][]string{join}
		case "witness":
			user["runcmd"] = [][]string{append(join, "--witness")}
		default:
			wrong = append(wrong, fmt.Sprintf("role: %q is neither node nor witness", p.role))
		}
	}
	card, more := p.networkConfig()
	wrong = append(wrong, more...)
	network := map[string]any{"version": 2, "ethernets": map[string]any{"eth0": card}}

	files = map[string][]byte{"user-data": append([]byte("#cloud-config\n"), indentedJSON(user)...),
		"network-config": indentedJSON(network)}
	// After a change of the properties cloud-init sees a new instance id, and applies them.
	id := sha256.Sum256(fmt.Appendf(nil, "%q", p))
	files["meta-data"] = fmt.Appendf(nil, "instance-id: ovf-%x\n", id[:8])
	return files, wrong
}

// indentedJSON returns v as JSON. v has only maps, lists and strings, for which this cannot fail.
func indentedJSON(v any) []byte {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(err)
	}
	return b
}

// networkConfig returns the configuration of the network card, in version 2 of cloud-init's format. Without a valid
// address the card uses DHCP.
func (p properties) networkConfig() (card map[string]any, wrong []string) {
	card = map[string]any{}
	own, err := input.ParseAddress(p.address)
	switch {
	case p.address == "":
		card["dhcp4"] = true
	case err != nil:
		card["dhcp4"] = true
		return card, []string{fmt.Sprintf("address: %v", err)}
	case !own.Network.IsValid():
		card["dhcp4"] = true
		return card, []string{fmt.Sprintf("address: %q needs the bits of its network, as in 192.168.1.11/24",
			p.address)}
	default:
		card["addresses"] = []string{own.Network.String()}
	}
	if p.gateway != "" {
		gateway, err := input.ParseAddress(p.gateway)
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("gateway: %v", err))
		} else {
			card["routes"] = []map[string]string{{"to": "0.0.0.0/0", "via": gateway.IP.String()}}
		}
	}
	var servers []string
	for server := range strings.FieldsFuncSeq(p.dns, func(r rune) bool { return strings.ContainsRune(",; ", r) }) {
		a, err := input.ParseAddress(server)
		if err == nil {
			err = a.CheckPort(dnsPort)
		}
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("dns: %v", err))
			continue
		}
		servers = append(servers, a.IP.String())
	}
	if len(servers) > 0 {
		card["nameservers"] = map[string]any{"addresses": servers}
	}
	return card, wrong
}
