package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

// size is a number of bytes, written as 10G, 1.5T or "512 MiB" (powers of 1024), or as a plain number.
type size int64

// newSize is the new size of something that is in use. The user gives the whole size, as in 20G, or what to add, as
// in +5G.
type newSize struct {
	bytes int64
	more  bool
}

// of returns the new size in bytes, given the current size.
func (n newSize) of(present int64) int64 {
	if n.more {
		return present + n.bytes
	}
	return n.bytes
}

// parseSize reads a size without a sign. Nothing has the size 0.
func parseSize(b []byte) (int64, error) {
	n, err := input.Size(string(b))
	if err == nil && n == 0 {
		return 0, fmt.Errorf("%q %w: it must be more than 0", b, input.ErrSize)
	}

	return n, err
}

// UnmarshalText parses a size such as 10G or "512 MiB".
func (s *size) UnmarshalText(b []byte) error {
	if t := strings.TrimSpace(string(b)); strings.HasPrefix(t, "+") || strings.HasPrefix(t, "-") {
		return fmt.Errorf("%q is a change of a size, but there is no earlier size: leave out the sign", b)
	}
	n, err := parseSize(b)
	*s = size(n)
	return err
}

// sizeWithUnit is a size for which a plain number is more likely a percentage or a count of blocks than bytes.
type sizeWithUnit int64

// UnmarshalText parses a size such as 10G.
func (s *sizeWithUnit) UnmarshalText(b []byte) error {
	if err := (*size)(s).UnmarshalText(b); err != nil {
		return err
	}

	_, err := input.SizeWithUnit(string(b))

	return err
}

// sizeOrNone is a size with its unit, or 0.
type sizeOrNone int64

// UnmarshalText parses a size such as 10G, 0, or none.
func (s *sizeOrNone) UnmarshalText(b []byte) error {
	if string(b) == "none" || string(b) == "0" {
		return nil
	}

	return (*sizeWithUnit)(s).UnmarshalText(b)
}

// UnmarshalText parses an absolute size such as 20G, or an increment such as +5G.
func (n *newSize) UnmarshalText(b []byte) (err error) {
	text := strings.TrimSpace(string(b))
	if strings.HasPrefix(text, "-") {
		return fmt.Errorf("%q would make it smaller, which is not possible", b)
	}
	text, n.more = strings.CutPrefix(text, "+")
	n.bytes, err = parseSize([]byte(text))
	return err
}

// usedBytes formats a number of bytes in human-readable units. It returns "" for nil, which means unknown.
func usedBytes(n *int64) string {
	if n == nil {
		return ""
	}
	return humanize.Size(*n)
}

// seconds writes a duration for people, given in seconds. A negative one means that it is not known.
func seconds(s float64) string {
	if s < 0 {
		return "?"
	}
	return time.Duration(s * float64(time.Second)).Round(time.Second).String()
}
