package cli

import (
	"strings"
	"testing"
)

func TestSizes(t *testing.T) {
	for text, want := range map[string]int64{
		"10G": 10 << 30, "10g": 10 << 30, "10GB": 10 << 30, "10GiB": 10 << 30, "10 GiB": 10 << 30, " 10G ": 10 << 30,
		"512M": 512 << 20, "64k": 64 << 10,
		"1.5T": 3 << 39, "0.5G": 1 << 29, ".5G": 1 << 29, "100 GB": 100 << 30, "1048576": 1 << 20, "1048576B": 1 << 20,
		"1.0":  1,
		"0.3G": 322125824, // 322122547.2, in whole blocks of 4096
		"0":    0, "": 0, "G": 0, "1,5T": 3 << 39, "1,000": 0, "1,5,2T": 0,
		"1.5.2T": 0, "1e3": 0, "0x10": 0, "1/2G": 0, "1.5": 0, "10X": 0, "+10G": 0,
		"-10G": 0, "10%": 0,
		"2,000 GB": 0, "2.000 GB": 0, "2.000GB": 0, "1.500 G": 0, "1.024 MiB": 0, "2,000G": 0, "2.000": 0,
		"1.000.000 KB": 0, "2000 GB": 2000 << 30,
		// Scripts compute fractions, and print them with three digits.
		"1.125T": 9 << 37, "1.250 TiB": 5 << 38, "1.125 GB": 9 << 27, "2.000G": 2 << 30, "0.500 GB": 1 << 29,
		"9999999999999T": 0, "1_000": 0, "５G": 0, "Inf": 0,
	} {
		var s size
		if err := s.UnmarshalText([]byte(text)); (err != nil) != (want == 0) || err == nil && int64(s) != want {
			t.Errorf("%q: %d, %v; want %d", text, s, err, want)
		}
	}
}

func TestNewSizes(t *testing.T) {
	for text, want := range map[string]int64{"20G": 20 << 30, "+10G": 15 << 30, "+ 1.5G": 13 << 29, "-10G": 0,
		"++1G": 0, "+": 0} {
		var n newSize
		if err := n.UnmarshalText([]byte(text)); (err != nil) != (want == 0) || err == nil && n.of(5<<30) != want {
			t.Errorf("%q: %d, %v; want %d", text, n.of(5<<30), err, want)
		}
	}
}

func TestAmbiguousSize(t *testing.T) {
	for text, want := range map[string]string{"2.000 GB": "write 2000G or 2G", "10,500M": "write 10500M or 10.5M"} {
		if _, err := parseSize([]byte(text)); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestSizeOfAPoolNeedsAUnitExceptZero(t *testing.T) {
	for text, want := range map[string]int64{"10G": 10 << 30, "512B": 512, "0": 0, "none": 0, "10": -1, "10%": -1} {
		var s sizeOrNone
		if err := s.UnmarshalText([]byte(text)); (err != nil) != (want < 0) || (err == nil && int64(s) != want) {
			t.Errorf("%q: expected %d (-1: an error), got %d and %v", text, want, s, err)
		}
	}
}
