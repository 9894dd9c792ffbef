package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestTopNamesClientsAndFilesWithinTheTerminal(t *testing.T) {
	var volumes []rate
	var shares []api.ShareLoad
	for i := range 40 {
		name := fmt.Sprint("share", i)
		volumes = append(volumes, rate{Volume: name, Writes: float64(i)})

		load := api.ShareLoad{Share: name}
		for rank := range 10 {
			load.Clients = append(load.Clients, api.ClientLoad{Client: fmt.Sprintf("10.0.%d.%d", i, rank)})
			load.Files = append(load.Files, api.FileLoad{File: fmt.Sprintf("/%d-%d.raw", i, rank)})
		}
		shares = append(shares, load)
	}

	shares = append(shares, api.ShareLoad{Share: "listed", Clients: []api.ClientLoad{{Client: "10.1.1.1"}}})
	all := withShareLoads(volumes, shares)

	for height, wanted := range map[int][]string{
		0:  {"10.0.0.9", "/0-9.raw", "10.1.1.1"},
		24: {"10.0.39.0", "/39-0.raw"},
		6:  {"share39"},
	} {
		var screen strings.Builder
		topScreen(&screen, all, height)

		for _, text := range wanted {
			if !strings.Contains(screen.String(), text) {
				t.Errorf("expected %q at a height of %d, but got:\n%s", text, height, &screen)
			}
		}

		if lines := strings.Count(screen.String(), "\n"); height > 0 && lines >= height {
			t.Errorf("expected fewer than %d lines, but got %d", height, lines)
		}
	}
}
