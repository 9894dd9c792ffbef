package cli

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/monitor/tracing"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// printedValues returns for each kind of flag what the program prints, and the number that the flag must make of it.
// The literal texts are those of the web interface and of the warnings.
func printedValues() map[string]map[string]int64 {
	times := map[string]int64{"2 min": 120e9, "3 h": 3 * 3600e9, "a minute": 60e9, "0 ms": 0}
	for _, d := range []time.Duration{0, 45 * time.Second, 90 * time.Minute, 72 * time.Hour} {
		for _, text := range []string{age(d), seconds(d.Seconds()), config.FormatDuration(d),
			tracing.FormatDuration(d.Seconds())} {
			times[text] = int64(d)
		}
	}

	sizes, speeds := map[string]int64{humanize.ExactSize(1000): 1000}, map[string]int64{"none": 0}
	mibs := map[string]int64{"100 MiB per second": 100}
	for _, n := range []int64{512 << 20, 1536 << 20, 20 << 30, 2 << 40} {
		for _, text := range []string{humanize.Size(n), humanize.ExactSize(n), humanize.FlagSize(n),
			humanize.Bytes(n), humanize.GiB(n)} {
			sizes[text], speeds[text+"/s"], mibs[text+"/s"] = n, n, n>>20
		}
	}

	speeds["20 Mbit/s"] = 2500000

	return map[string]map[string]int64{
		"Duration": times, "period": times, "size": sizes, "newSize": sizes, "speed": speeds, "mibSpeed": speeds,
		"bytes": sizes, "mib-per-second": mibs, "days": {plural(1, "day"): 1, plural(3650, "day"): 3650, "30": 30},
	}
}

// parseValue reads a text as a flag or an argument does.
func parseValue(v *kong.Value, text string) (reflect.Value, error) {
	target := reflect.New(v.Target.Type()).Elem()
	err := v.Parse(kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: text}), target)

	return reflect.Indirect(target), err
}

// eachValue calls visit for each flag and argument of each command. The kind is its struct tag or the name of its type.
func eachValue(visit func(name, kind string, v *kong.Value)) {
	for _, command := range kong.Must(&grammar{}, valueParsers()).Model.Leaves(false) {
		values := slices.Clone(command.Positional)
		for _, f := range command.Flags {
			values = append(values, f.Value)
		}

		for _, v := range values {
			t := v.Target.Type()
			if t.Kind() == reflect.Pointer {
				t = t.Elem()
			}

			visit(command.Path()+" "+v.Name, cmp.Or(v.Tag.Type, t.Name()), v)
		}
	}
}

func TestEachFlagTakesWhatTheProgramPrints(t *testing.T) {
	printed, flags, tries := printedValues(), 0, 0
	aboutAmounts := regexp.MustCompile(`(?i)how long|how often|(many|N) days|its (new )?size|bytes|MiB`)

	eachValue(func(name, kind string, v *kong.Value) {
		isPlain := slices.Contains([]string{"int", "int64", "uint64", "float64"}, kind)
		if isPlain && aboutAmounts.MatchString(v.Help) {
			t.Errorf("%s is a plain number, want a type of value_parsers.go or sizes.go", name)
		}

		flags += min(len(printed[kind]), 1)

		for text, want := range printed[kind] {
			tries++

			got, err := parseValue(v, text)
			if got.Kind() == reflect.Struct {
				got = got.FieldByName("bytes")
			}

			if err != nil || got.CanInt() && got.Int() != want || got.CanUint() && got.Uint() != uint64(want) {
				t.Errorf("%s %q: got %v and the error %v, want %d", name, text, got, err, want)
			}
		}
	})

	t.Logf("%d flags and arguments got %d values", flags, tries)
}

func TestEachFlagForInitiatorsTakesTheFileOfOpenISCSI(t *testing.T) {
	const a, b = "iqn.1993-08.org.debian:01:a", "iqn.1993-08.org.debian:01:b"

	eachValue(func(name, _ string, v *kong.Value) {
		if !strings.Contains(v.Help, "iSCSI name") || v.IsBool() {
			return
		}

		for text, want := range map[string][]string{
			"## Keep it, or iscsid fails.\r\nInitiatorName=" + a + "\r\n": {a},
			"InitiatorName=" + a + "," + b:                                {a, b},
			// These reach the node, which refuses them. An empty list would let every host in.
			"# no name, yet\nGenerateName=yes": {"# no name, yet\nGenerateName=yes"},
			"#" + a:                            {"#" + a},
		} {
			got, err := parseValue(v, text)
			if err != nil || !reflect.DeepEqual(got.Interface(), want) {
				t.Errorf("%s %q: got %q and the error %v, want %q", name, text, got, err, want)
			}
		}
	})
}
