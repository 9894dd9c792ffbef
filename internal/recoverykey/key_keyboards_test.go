package recoverykey

import (
	"slices"
	"strings"
	"testing"
)

// TestKeyboards has what a console with an American key map gets when the key is typed on other keyboards.
func TestKeyboards(t *testing.T) {
	const key Key = "AQWZY-M2345-6789B-CDEFG-HJKLN-PRSTU"
	for keyboard, typed := range map[string]string{
		"American":                "aqwzy-m2345-6789b-cdefg-hjkln-prstu",
		"German":                  "aqwyz/m2345/6789b/cdefg/hjkln/prstu",
		"German, without hyphens": "AQWYZ M2345 6789B CDEFG HJKLN PRSTU",
		"Spanish or Swedish":      "aqwzy/m2345/6789b/cdefg/hjkln/prstu",
		"Czech":                   "aqwyz/m@#$%/^&*(b/cdefg/hjkln/prstu",
		"French":                  "qazwy6;@#$%6^&*(b6cdefg6hjkln6prstu",
		"French, with the keypad": "QAZWY-:2345-6789B-CDEFG-HJKLN-PRSTU",
		"Belgian":                 "qazwy=;@#$%=^&*(b=cdefg=hjkln=prstu",
	} {
		if all, err := Candidates(typed + "\r\n"); !slices.Contains(all, key) {
			t.Error(keyboard, err)
		}
	}
	if all, err := Candidates(strings.Repeat("a", 29)); err == nil {
		t.Error(all)
	}
}
