package recoverykey

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
)

const sample Key = "ABCDE-FGHJK-LMNPQ-RSTUV-WXYZ2-34567"

// TestDerived: sheets and files of earlier releases depend on these values.
func TestDerived(t *testing.T) {
	if got := fmt.Sprintf("%v %.8x %.8x", sample, sample.RepositorySeed(), sample.derive("catalog")); got !=
		"the recovery key 454d9e99d8ebbe6c 7c7c0b3d44d85ffa fe28495950ebadee" {
		t.Error(got)
	}
}

func TestTyped(t *testing.T) {
	for text, isRight := range map[string]bool{
		" abcde fghjk–lmnpq rstuvwxyz234567\n": true,
		"ABCDE-FGHJK-LMNPQ-RSTUV-WXYZ2-34568":  false,
		"ABCDE-FGHJK-LMNPQ-RSTUV-WXYZ2-3456":   false,
		"":                                     false,
	} {
		if k, err := Confirm(text, sample.ID()); (k == sample) != isRight || (err == nil) != isRight {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, sheet := range []string{"A title\r\n  Recovery key:  %s\r\n  Key ID:  %s\r\n",
		"{\n \"key\": %q,\n \"id\": %q\n}"} {
		if k, err := FromSheet(fmt.Sprintf(sheet, string(sample), sample.ID())); k != sample {
			t.Error(sheet, err)
		}
	}
}

func TestSeal(t *testing.T) {
	b := sample.Seal([]byte("note"), []byte("secret"))
	s, _ := ReadSealed(b)
	if got, err := s.Open(sample); string(got) != "secret" || bytes.Contains(b, got) || s.Key != sample.ID() {
		t.Error(got, err)
	}
	if _, err := s.Open(New()); err == nil {
		t.Error("another key opens it")
	}
	for i := range b {
		changed := bytes.Clone(b)
		changed[i]++
		for _, damaged := range [][]byte{changed, b[:i]} {
			if _, err := ReadSealed(damaged); err == nil {
				t.Errorf("damage at byte %d is not noticed", i)
			}
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte(sealedHead + "id\nnote\nbody"))
	f.Fuzz(func(t *testing.T, b []byte) {
		k, err := Parse(string(b))
		if again, _ := Parse(string(k)); err == nil && again != k {
			t.Errorf("%q is read in two ways", b)
		}
		sum := sha256.Sum256(b)
		if s, err := ReadSealed(slices.Concat(b, sum[:])); err == nil {
			if _, err := s.Open(sample); err == nil {
				t.Error("a forged file opens")
			}
		}
	})
}
