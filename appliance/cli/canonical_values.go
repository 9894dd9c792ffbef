package cli

import (
	"net/netip"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/internal/input"
)

// This file rewrites typed values in their canonical form. A text that cannot be read stays as it is, so that the node
// refuses it, or takes it for a name.

// canonicalMapper reads a string or a list of strings as kong does by itself, and then rewrites each of them.
func canonicalMapper(canonical func(string) string) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, target reflect.Value) error {
		if err := decodeAsUsual(ctx, target); err != nil {
			return err
		}

		if target.Kind() == reflect.String {
			target.SetString(canonical(target.String()))
			return nil
		}

		for _, element := range target.Seq2() {
			element.SetString(canonical(element.String()))
		}

		return nil
	}
}

// decodeNetworks reads source addresses. It splits each value at its commas, because tables print such lists.
func decodeNetworks(ctx *kong.DecodeContext, target reflect.Value) error {
	if err := decodeAsUsual(ctx, target); err != nil {
		return err
	}

	var all []string
	for _, value := range target.Seq2() {
		for _, text := range splitAddresses(value.String()) {
			all = append(all, canonicalNetwork(text))
		}
	}

	target.Set(reflect.ValueOf(all))

	return nil
}

func decodeAsUsual(ctx *kong.DecodeContext, target reflect.Value) error {
	return kong.NewRegistry().RegisterDefaults().ForType(target.Type()).Decode(ctx, target)
}

// splitAddresses returns the entries of a list with commas, also the empty ones, which must not count as left out.
func splitAddresses(text string) []string {
	portal, _ := input.ParseAddress(text)
	if portal.Port != 0 { // iscsiadm ends a portal with a comma and a number
		return []string{portal.IP.String()}
	}

	entries := strings.Split(text, ",")
	for i := range entries {
		entries[i] = strings.TrimSpace(entries[i])
	}

	return entries
}

func canonicalNetwork(text string) string {
	network, err := input.Network(text)
	if err != nil {
		return text
	}

	return clientOf(network)
}

// canonicalSubnet keeps a prefix length, even if that is 32, because the subnet of a cable needs one.
func canonicalSubnet(text string) string {
	network, err := input.Subnet(text)
	switch {
	case err != nil:
		return text
	case strings.Contains(text, "/"):
		return network.String()
	}

	return clientOf(network)
}

func canonicalIP(text string) string {
	a, err := input.ParseAddress(text)
	if err != nil {
		return text
	}

	return a.IP.String()
}

// canonicalIPPort is like canonicalIP, but keeps a port.
func canonicalIPPort(text string) string {
	a, _ := input.ParseAddress(text) // after an error it has no port
	if a.Port == 0 {
		return canonicalIP(text)
	}

	return netip.AddrPortFrom(a.IP, a.Port).String()
}

func canonicalHostPort(text string) string {
	address, err := input.HostPort(text)
	if err != nil {
		return text
	}

	return address
}

func canonicalInitiator(text string) string {
	name, err := input.Initiator(text)
	if err != nil {
		return text
	}

	return name
}

// canonicalDuration leaves a compact form such as 7d alone, because messages repeat it.
func canonicalDuration(text string) string {
	d, err := input.Duration(text)
	if err != nil || !strings.ContainsAny(text, " ,") {
		return text
	}

	return d.String()
}
