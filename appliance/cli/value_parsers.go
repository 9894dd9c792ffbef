package cli

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/internal/input"
)

// valueParsers leads flags and arguments through the parsers of package input. It applies to each time.Duration, and to
// the fields with the struct tag type:"bytes", type:"days", type:"mib-per-second" or type:"initiators". Further
// tags give a text its canonical form: see canonical_values.go.
func valueParsers() kong.Option {
	options := []kong.Option{
		kong.TypeMapper(reflect.TypeFor[time.Duration](), textMapper(setDuration)),
		kong.NamedMapper("bytes", countMapper(input.Bytes)),
		kong.NamedMapper("days", countMapper(input.Days)),
		kong.NamedMapper("mib-per-second", countMapper(input.MiBPerSecond)),
		kong.NamedMapper("initiators", textMapper(appendInitiators)),
		kong.NamedMapper("initiator", canonicalMapper(canonicalInitiator)),
		kong.NamedMapper("ip", canonicalMapper(canonicalIP)),
		kong.NamedMapper("ip-port", canonicalMapper(canonicalIPPort)),
		kong.NamedMapper("host-port", canonicalMapper(canonicalHostPort)),
		kong.NamedMapper("network", canonicalMapper(canonicalSubnet)),
		kong.NamedMapper("networks", kong.MapperFunc(decodeNetworks)),
	}

	return kong.OptionFunc(func(k *kong.Kong) error {
		for _, option := range options {
			if err := option.Apply(k); err != nil {
				return err
			}
		}

		return nil
	})
}

// textMapper passes the next word of the command line to set, together with the variable that is to get its value.
func textMapper(set func(text string, target reflect.Value) error) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, target reflect.Value) error {
		word, err := ctx.Scan.PopValue("string")
		if err != nil {
			return err
		}

		if target.Kind() == reflect.Pointer && target.IsNil() {
			target.Set(reflect.New(target.Type().Elem()))
		}

		return set(word.String(), reflect.Indirect(target))
	}
}

func setDuration(text string, target reflect.Value) error {
	d, err := input.SignedDuration(text)
	target.SetInt(int64(d))

	return err
}

func countMapper(unit input.Unit) kong.MapperFunc {
	return textMapper(func(text string, target reflect.Value) error {
		n, isPlain := plainNumber(text)
		if !isPlain || n < 0 && target.CanUint() {
			var err error
			n, err = unit.Count(text)
			if err != nil {
				return err
			}
		}

		target.Set(reflect.ValueOf(n).Convert(target.Type()))

		return nil
	})
}

// plainNumber reads a number without a unit as kong does for all other flags, which includes 0x10 and 1_000.
func plainNumber(text string) (int64, bool) {
	n, err := strconv.ParseInt(text, 0, 64)

	return n, err == nil
}

// appendInitiators adds the names in a file's text, or in a list with commas. The node checks all names, so a wrong one
// is passed on as it is. It must not be dropped, because an export without names is open to every host.
func appendInitiators(text string, target reflect.Value) error {
	parts := []string{text}

	_, err := input.Initiators(text)
	if err != nil && !strings.Contains(text, "\n") {
		parts = kong.SplitEscaped(text, ',')
	}

	for _, part := range parts {
		names, err := input.Initiators(part)
		if err != nil {
			names = []string{part}
		}

		target.Set(reflect.AppendSlice(target, reflect.ValueOf(names)))
	}

	return nil
}

// speed is a number of bytes a second. 0 stands for no limit.
type speed int64

// UnmarshalText reads a speed, as in 5M, "5 MiB/s" or "20 Mbit/s".
func (s *speed) UnmarshalText(b []byte) error {
	n, err := input.Rate(string(b))
	*s = speed(n)

	return err
}

// mibSpeed is a number of bytes a second, for which a number without a unit counts in MiB.
type mibSpeed int64

// maxMiBSpeed is the highest mibSpeed, in MiB per second.
const maxMiBSpeed = 1 << 20

// UnmarshalText reads a speed, as in 100 or "1.5 MiB/s".
func (s *mibSpeed) UnmarshalText(b []byte) error {
	text := string(b)

	mib, isPlain := plainNumber(text)
	switch {
	case isPlain && (mib < 0 || mib > maxMiBSpeed):
		return fmt.Errorf("a limit of %d MiB per second is not possible: it has to be from 0 to %d", mib, maxMiBSpeed)
	case isPlain:
		*s = mibSpeed(mib << 20)
		return nil
	case !strings.ContainsFunc(text, unicode.IsLetter):
		return fmt.Errorf("%q is no whole number of MiB per second: add a unit, as in 1.5M", text)
	}

	return (*speed)(s).UnmarshalText(b)
}
