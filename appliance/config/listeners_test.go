package config

import (
	"slices"
	"testing"
)

func configWithDistinctListeners() Config {
	c := Default()
	c.Name = "node1"
	c.Address = Address{Cluster: "192.0.2.1:7460", API: "192.0.2.1:7443", Portal: "192.0.2.1:3260",
		PeerPortal: "192.0.2.1:3261", NFS: "192.0.2.1:2049", Portmap: "192.0.2.1:111"}
	c.Virtual.Portal = "192.0.2.10:3262"

	return c
}

func TestEachPairOfListenersOverlapsUnlessBothSpeakISCSI(t *testing.T) {
	iscsi := []string{"address.portal", "address.peer_portal", "virtual.portal"}
	optional := []string{"address.portmap", "virtual.portal"}
	count := len(new(Config).addressSettings())

	for _, wildcard := range []string{"0.0.0.0:5000", "[::]:5000"} {
		for pair := range count * count {
			c := configWithDistinctListeners()
			wide := c.addressSettings()[pair/count]
			narrow := c.addressSettings()[pair%count]
			if wide.key == narrow.key || wide.key == "virtual.portal" {
				continue
			}

			*wide.value = wildcard
			*narrow.value = "192.0.2.7:5000"

			isShared := slices.Contains(iscsi, wide.key) && slices.Contains(iscsi, narrow.key)
			overlaps := c.Overlaps()
			if isShared != (len(overlaps) == 0) || len(overlaps) > 1 {
				t.Errorf("%s covers %s: expected a shared socket (%v) or else one overlap, got %v", wide.key,
					narrow.key, isShared, overlaps)
			}

			starts := isShared || slices.Contains(optional, wide.key) || slices.Contains(optional, narrow.key)
			err := c.Validate()
			if starts != (err == nil) {
				t.Errorf("%s covers %s: expected that the node starts (%v), got %v", wide.key, narrow.key, starts, err)
			}
		}
	}
}

func TestListenersThatFollowFromOtherKeysOverlapToo(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"the API at the virtual address": func(c *Config) { c.Virtual.Portal = "192.0.2.10:7443" },
		"NFS at the virtual address":     func(c *Config) { c.Virtual.Portal = "192.0.2.10:2049" },
		"the cluster's port on a cable": func(c *Config) {
			c.Address.Links = []string{"10.0.1.1/24"}
			c.Address.PeerPortal = "10.0.1.1:7460"
		},
	} {
		c := configWithDistinctListeners()
		change(&c)

		overlaps := c.Overlaps()
		if len(overlaps) != 1 {
			t.Errorf("%s: expected one overlap, got %v", name, overlaps)
		}
	}
}

func TestPortalsShareTheSocketThatCoversBoth(t *testing.T) {
	for _, x := range []struct {
		portal, peers string
		want          []string
	}{
		{"0.0.0.0:3260", "", []string{"0.0.0.0:3260"}},
		{"0.0.0.0:3260", "10.0.1.1:3260", []string{"0.0.0.0:3260"}},
		{"192.0.2.1:3260", "0.0.0.0:3260", []string{"0.0.0.0:3260"}},
		{"0.0.0.0:3260", "[::]:3260", []string{"0.0.0.0:3260"}},
		{"192.0.2.1:3260", "10.0.1.1:3260", []string{"192.0.2.1:3260", "10.0.1.1:3260"}},
		{"0.0.0.0:3260", "10.0.1.1:3261", []string{"0.0.0.0:3260", "10.0.1.1:3261"}},
	} {
		var got []string
		for _, l := range (Address{Portal: x.portal, PeerPortal: x.peers}).Portals() {
			got = append(got, l.Addr)
		}

		if !slices.Equal(got, x.want) {
			t.Errorf("portal %s and peer_portal %q: expected sockets at %v, got %v", x.portal, x.peers, x.want, got)
		}
	}
}
