package setup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/input"
)

// withPrefixes completes the entries of links that lack a prefix length: an address of this machine gets the prefix
// length of its interface. Other entries are left unchanged, and package config rejects them if they are invalid.
func withPrefixes(links []string, own []Address) (all []string) {
	for _, text := range links {
		if i := slices.IndexFunc(own, func(a Address) bool { return a.Address == text }); i >= 0 {
			text = own[i].prefix.String()
		}

		link, _ := input.ParseAddress(text) // Config.Validate reports what is wrong
		if link.Network.IsValid() {
			text = link.Network.String()
		}

		all = append(all, text)
	}
	return all
}

// WithLinks loads a configuration file, and passes the configuration to the callback become, which makes the machine a
// node. If the parameter links is not empty, it replaces the setting address.links, and is written to the file after
// the callback has succeeded. For an address of this machine, the prefix length may be omitted.
func WithLinks(file string, links []string, become func(config.Config) error) error {
	c, err := config.Load(file)
	if err != nil {
		return err
	}
	if len(links) == 0 {
		return become(c)
	}
	own, err := ownAddresses()
	c.Address.Links = withPrefixes(links, own)
	if err := errors.Join(err, c.Validate()); err != nil {
		return err
	}
	if err := become(c); err != nil {
		return err
	}
	if err := saveConfig(file, c); err != nil {
		return fmt.Errorf("this machine is a node now, but you have to write address.links into %s yourself: %w", file,
			err)
	}
	return nil
}
