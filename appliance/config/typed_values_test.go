package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFileTakesAddressesAndRatesAsOtherProgramsWriteThem(t *testing.T) {
	c, err := Parse(`name = "a"
		address = {portal = "10.0.0.1:3260,1", cluster = "10.0.0.1/24", links = ["10.1.0.1/255.255.255.0"]}
		virtual = {portal = "10.0.0.5/22", former = "10.0.0.4:3260"}
		resync.floor = "1.5 GiB/s"
		scrub.rate = "50 MiB/s"
		ups.wait = "2 min"`)
	if err != nil {
		t.Fatal(err)
	}

	got := fmt.Sprintln(c.Address.Portal, c.Address.Cluster, c.Address.Links, c.Virtual.Portal, c.Virtual.Prefix,
		c.Virtual.Former, c.Resync.Floor, c.Scrub.Rate, c.UPS.Wait)
	want := "10.0.0.1:3260 10.0.0.1:7460 [10.1.0.1/24] 10.0.0.5:3260 22 10.0.0.4 1536 50 2m0s\n"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFileNamesTheCauseOfAWrongValue(t *testing.T) {
	for line, cause := range map[string]string{
		`virtual.portal = "10.0.0.0/24"`:                            "it is a network",
		`virtual = {portal = "10.0.0.5/16", prefix = 24}`:           "the network is 10.0.0.0/24",
		`virtual = {portal = "10.0.0.5", former = "10.0.0.4:3261"}`: "would be 3260",
		`scrub.rate = "fast"`:                                       "is not a size",
		`backup.url = "https://anna:horse#1@nas.lan/"`:              "the password in the URL",
		`backup.url = "https://anna:12?horse@nas.lan/"`:             "the password in the URL",
	} {
		_, err := Parse("name = \"a\"\n" + line)
		if err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%s: got %v, want the cause %q and no password", line, err, cause)
		}
	}
}
