package input

import (
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
)

// FuzzValuesKeepTheirMeaning also checks that a refusal is in our own words.
func FuzzValuesKeepTheirMeaning(f *testing.F) {
	for _, examples := range readExamples(f) {
		for _, x := range examples {
			f.Add(x.Text)
		}
	}

	for _, text := range []string{"10.0.0.5/24", "10.0.*.*", "10.0.0.0/255.255.0.0", "fe80::1%eth0", "[::1]:3260,1"} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		checkDuration(t, text)

		size, sizeErr := Size(text)
		formerBytes, wasSize := formerSize(text)
		checkSame(t, text, wasSize, size, formerBytes, sizeErr)

		rate, rateErr := Rate(text)
		formerRate, wasRate := formerSize(strings.TrimSuffix(text, "/s"))
		checkSame(t, text, wasRate, rate, formerRate, rateErr)

		network, networkErr := Subnet(text)
		formerPrefix, wasNetwork := formerNetwork(text)
		checkSame(t, text, wasNetwork, network, formerPrefix, networkErr)

		name, nameErr := Initiator(text)
		formerName, wasName := formerInitiator(text)
		checkSame(t, text, wasName, name, formerName, nameErr)

		_, isCanonical := formerInitiator(name)
		if nameErr == nil && !isCanonical {
			t.Errorf("%q: got %q, want a name that older nodes accept", text, name)
		}

		address, addressErr := ParseAddress(text)
		formerIP, formerErr := netip.ParseAddr(text)
		checkSame(t, text, formerErr == nil && formerIP.Zone() == "", address.IP, formerIP, addressErr)
	})
}

func checkDuration(t *testing.T, text string) {
	signed, err := SignedDuration(text)
	ofGo, goErr := time.ParseDuration(text)
	checkSame(t, text, goErr == nil, signed, ofGo, err)

	// The former parser lost up to a nanosecond in each part, and the last digits of a long duration.
	got, err := Duration(text)
	former, wasAccepted := formerDuration(text)
	if (got - former).Abs() <= time.Duration(len(text))+former/1e14 {
		former = got
	}

	checkSame(t, text, wasAccepted, got, former, err)
}

var wordsOfGo = regexp.MustCompile(`strconv\.|netip\.|ParseAddr|time: |%!`)

func checkSame[T comparable](t *testing.T, text string, wasAccepted bool, got, former T, err error) {
	t.Helper()

	if wasAccepted && (err != nil || got != former) {
		t.Errorf("%q: got %v and the error %v, want %v as before", text, got, err, former)
	}

	if err != nil && wordsOfGo.MatchString(err.Error()) && !wordsOfGo.MatchString(strings.ToLower(text)+text) {
		t.Errorf("%q: got the error %v, want one in our own words", text, err)
	}
}

func FuzzCredentialsSurviveInAURL(f *testing.F) {
	for _, password := range []string{"Grüße", "two words", "a#b", "a?b", "a/b", "100%", "a@b", "a:b", "a%41b"} {
		f.Add("anna@example.com", password)
	}

	f.Fuzz(func(t *testing.T, user, password string) {
		text, err := WithCredentials("https://nas.lan:8443/a%20b/", user, password)
		if user == "" || strings.Contains(user, ":") {
			if err == nil && user+password != "" {
				t.Errorf("got %q, want the user %q to be refused", text, user)
			}

			return
		}

		u, err := url.Parse(text) // as a node of an older release reads it
		if err != nil {
			t.Fatal(err)
		}

		got, _ := u.User.Password()
		if got != password || u.User.Username() != user || u.Host+u.Path != "nas.lan:8443/a b/" {
			t.Errorf("got %q, want the same place with the user %q and the password %q", text, user, password)
		}
	})
}
