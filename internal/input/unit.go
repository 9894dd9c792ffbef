package input

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Unit is the unit of a setting that is a whole number, such as a lock in days.
type Unit string

// The units of settings.
const (
	Seconds        Unit = "seconds"
	Days           Unit = "days"
	Bytes          Unit = "bytes"
	BytesPerSecond Unit = "bytes per second"
	MiBPerSecond   Unit = "MiB per second"
)

// Count returns how many of the unit a text stands for. A plain number counts in that unit, so "14" and "2 weeks" are
// both 14 Days. A duration must be a whole number of the unit. MiB are rounded down, because printed sizes such as
// "1.3 GiB" are not exact, but never to 0, which turns many settings off.
func (u Unit) Count(text string) (int64, error) {
	clean := strings.TrimSpace(text)

	plain, err := strconv.ParseInt(clean, 10, 64)
	switch {
	case err == nil && plain >= 0:
		return plain, nil
	case bareNumber.MatchString(clean):
		return 0, fmt.Errorf("%.80q is no whole number of %s", text, u)
	}

	read, unit := u.parser()

	amount, err := read(text)
	switch {
	case err != nil:
		return 0, err
	case (u == Seconds || u == Days) && amount%unit != 0:
		return 0, fmt.Errorf("%.80q is no whole number of %s", text, u)
	case amount > 0 && amount < unit:
		return 0, fmt.Errorf("%.80q is less than 1 %s", text, u)
	}

	return amount / unit, nil
}

// parser returns the parser for the unit's kind of value, and what that parser returns for one unit.
func (u Unit) parser() (read func(string) (int64, error), unit int64) {
	switch u {
	case Seconds:
		return nanoseconds, int64(time.Second)
	case Days:
		return nanoseconds, int64(day)
	case BytesPerSecond:
		return Rate, 1
	case MiBPerSecond:
		return Rate, 1 << 20
	}

	return Size, 1
}

func nanoseconds(text string) (int64, error) {
	d, err := Duration(text)

	return int64(d), err
}
