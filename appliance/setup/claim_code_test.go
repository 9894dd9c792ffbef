package setup

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func status(err error) int {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Status
	}
	return http.StatusOK
}

func TestClaim(t *testing.T) {
	c, now := newClaimCode(), time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	if !regexp.MustCompile(`^[` + claimAlphabet + `]{4}(-[` + claimAlphabet + `]{4}){3}$`).MatchString(c.code) {
		t.Fatal(c.code)
	}
	if newClaimCode().code == c.code {
		t.Error("two starts have one code")
	}
	bare := strings.ReplaceAll(c.code, "-", "")
	for _, typed := range []string{c.code, strings.ToLower(c.code), bare, strings.ReplaceAll(c.code, "-", " ")} {
		if err := c.check(typed, "192.0.2.1:1", now); err != nil {
			t.Errorf("%q: %v", typed, err)
		}
	}
	const stranger = "192.0.2.9:1"
	for _, typed := range []string{"", bare[:15], bare + "A", "AAAA-AAAA-AAAA-AAAA"} {
		if got := status(c.check(typed, stranger, now)); got != http.StatusUnauthorized {
			t.Errorf("%q: %d", typed, got)
		}
	}
	for range 100 { // neither has the form of a claim code, so neither counts as an attempt
		c.check("", stranger, now)
		c.check("pmsapp-admin.c2VjcmV0.Y2E", stranger, now)
	}
	for range 5 {
		c.check("AAAA-AAAA-AAAA-AAAA", stranger, now)
	}
	if got := status(c.check(c.code, stranger, now)); got != http.StatusTooManyRequests {
		t.Error("a further attempt is not held back:", got)
	}
	if err := c.check(c.code, "192.0.2.1:2", now); err != nil {
		t.Error("a stranger keeps others out:", err)
	}
	if err := c.check(c.code, stranger, now.Add(time.Minute)); err != nil {
		t.Error("locked out for good:", err)
	}
}
