package config

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/input"
)

// This file reads durations and rates in the forms that people write. The TOML library by itself interprets a bare
// number as nanoseconds, and accepts only texts in Go's format.

// maxDuration is the largest value that any key allows.
const maxDuration = 8760 * time.Hour

// subSecondKeys lists the keys that allow values below one second. Existing configuration files give such values in
// nanoseconds, without a unit: 30000000 stands for 30 ms.
var subSecondKeys = []string{"timeouts.slow_write", "timeouts.snapshot_hold", "timeouts.hosts.logout_timeout",
	"resync.guest_p99"}

// inNanoseconds reports whether a number without a unit must be in nanoseconds, because as seconds it would be more
// than the key allows.
func inNanoseconds(name string, v int64) bool {
	if slices.Contains(subSecondKeys, strings.ToLower(name)) {
		return v >= int64(time.Millisecond)
	}
	return v > int64(maxDuration/time.Second)
}

// rateKeys lists the keys that are in MiB per second.
var rateKeys = []string{"resync.floor", "scrub.rate"}

// normalizeValues rewrites the durations and rates of a decoded file in a form that the TOML library reads, if their
// meaning is clear, as for "30 s" and "50 MiB/s". The result `changed` says whether any value was rewritten. The error
// is ErrInvalid, with the key, the value and what to write.
func normalizeValues(t reflect.Type, prefix string, file map[string]any) (changed bool, err error) {
	for f := range t.Fields() {
		if f.Anonymous {
			c, err := normalizeValues(f.Type, prefix, file)
			if err != nil {
				return false, err
			}
			changed = changed || c
			continue
		}
		for key, value := range file {
			if !strings.EqualFold(key, f.Tag.Get("toml")) { // the library ignores the case of keys, too
				continue
			}
			var c bool
			if table, ok := value.(map[string]any); ok && f.Type.Kind() == reflect.Struct {
				c, err = normalizeValues(f.Type, prefix+key+".", table)
			} else if !ok && f.Type.Kind() == reflect.Map { // the library would ignore the value
				err = invalidKey(prefix+key, "%v is no table: it is written as { \"/srv/pool1\" = \"ssd\" }", value)
			} else if f.Type == reflect.TypeFor[time.Duration]() {
				c, err = normalizeDuration(prefix+key, file, key)
			} else if slices.Contains(rateKeys, strings.ToLower(prefix+key)) {
				c, err = normalizeRate(prefix+key, file, key)
			}
			if err != nil {
				return false, err
			}
			changed = changed || c
		}
	}
	return changed, nil
}

// normalizeDuration rewrites the duration in table[key] in Go's format, unless the TOML library can already read it.
// The parameter name is the full name of the key, such as "timeouts.slow_write".
func normalizeDuration(name string, table map[string]any, key string) (changed bool, err error) {
	text, ok := table[key].(string)
	if !ok {
		switch v := table[key].(type) {
		case int64:
			if inNanoseconds(name, v) {
				return false, nil // the library reads it as nanoseconds
			}
			text = strconv.FormatInt(v, 10)
		case float64:
			text = strconv.FormatFloat(v, 'f', -1, 64)
		default:
			return false, invalidKey(name, "%v is no duration: it is written as \"30s\", \"1.5h\" or \"7d\"", v)
		}
	} else if _, err := time.ParseDuration(text); err == nil {
		return false, nil
	}
	d, err := input.Duration(text)
	if err != nil {
		return false, invalidKey(name, "%v", err)
	}
	table[key] = d.String()
	return true, nil
}

// normalizeRate rewrites a text such as "50 MiB/s" in table[key] as a number of MiB per second.
func normalizeRate(name string, table map[string]any, key string) (changed bool, err error) {
	text, isText := table[key].(string)
	if !isText {
		return false, nil
	}

	table[key], err = input.MiBPerSecond.Count(text)
	if err != nil {
		return false, invalidKey(name, "%v", err)
	}

	return true, nil
}
