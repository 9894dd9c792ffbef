package input

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// timeUnits are the units that may follow a number. A single-letter unit must be in lower case, because M could stand
// for months.
var timeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "nsec": time.Nanosecond,
	"us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "usec": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": day, "day": day,
	"w": 7 * day, "week": 7 * day,
}

var (
	// durationPart matches a number and its unit, and the comma or "and" that may lead to the next part.
	durationPart = regexp.MustCompile(`^(\d+,\d{1,2}|\d+(?:\.\d*)?|\.\d+) ?(\pL*)(?:, | and | )?`)
	bareNumber   = regexp.MustCompile(`^(\d+(?:[.,]\d*)?|\.\d+)$`)
	article      = regexp.MustCompile(`^an? `)
	commaGroup   = regexp.MustCompile(`\d,\d{3}`)
	calendarUnit = regexp.MustCompile(`^(M|y|(?i:months?|years?))$`)
)

// Duration reads one or several numbers with units, as in "90s", "2 min", "1 h 30 min" and "3 days". Only 0 needs no
// unit. The result is not negative.
func Duration(text string) (time.Duration, error) {
	d, err := SignedDuration(text)
	if d < 0 {
		return 0, fmt.Errorf("%.80q is no duration: it is negative", text)
	}

	return d, err
}

// SignedDuration is like Duration, but also takes a negative value in the compact form, as in "-5s". Some flags have
// always accepted that.
func SignedDuration(text string) (time.Duration, error) {
	clean := singleSpaced(text)

	d, err := time.ParseDuration(clean)
	if err == nil {
		return d, nil
	}

	number, err := strconv.ParseFloat(clean, 64)
	switch {
	case err == nil && number == 0:
		return 0, nil
	case clean == "":
		return 0, noDuration(text)
	case commaGroup.MatchString(clean):
		return 0, fmt.Errorf("%.80q is ambiguous: write thousands without a comma, and a fraction with a point", text)
	case bareNumber.MatchString(clean):
		return 0, fmt.Errorf("%s has no unit: write %q for seconds; other units are ms, m, h and d", clean, clean+"s")
	}

	return sumOfParts(text, article.ReplaceAllString(clean, "1 "))
}

// sumOfParts adds up the numbers with units in rest. The parameter text is what the user typed.
func sumOfParts(text, rest string) (time.Duration, error) {
	var sum, lastUnit time.Duration
	written := ""

	for rest != "" {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, noDuration(text)
		}

		digits, word := strings.Replace(part[1], ",", ".", 1), part[2]
		switch {
		case word == "" && lastUnit > 0:
			return 0, fmt.Errorf("%.80q has a number without a unit: write %q", text,
				written+digits+nextSmallerUnit(lastUnit))
		case calendarUnit.MatchString(word):
			return 0, fmt.Errorf("%.80q is no duration: months and years differ in length, so write days, as in "+
				"\"30d\"; minutes are \"min\"", text)
		}

		lastUnit = unitLength(word)
		number, err := strconv.ParseFloat(digits, 64)
		if lastUnit == 0 || err != nil {
			return 0, noDuration(text)
		}

		length := math.Round(number * float64(lastUnit))
		if length >= float64(math.MaxInt64-sum) {
			return 0, fmt.Errorf("%.80q is no duration: it is longer than 292 years", text)
		}

		sum += time.Duration(length)
		written += digits + word
		rest = rest[len(part[0]):]
	}

	return sum, nil
}

func noDuration(text string) error {
	return fmt.Errorf("%.80q is no duration: it is written as \"30s\", \"1.5h\" or \"7d\"", text)
}

// unitLength returns the duration that a unit such as "min" stands for, or 0 if the word is not a unit.
func unitLength(word string) time.Duration {
	if timeUnits[word] > 0 || len(word) < 2 {
		return timeUnits[word]
	}

	word = strings.ToLower(word)
	if timeUnits[word] > 0 || len(word) < 3 {
		return timeUnits[word]
	}

	return timeUnits[strings.TrimSuffix(word, "s")]
}

// nextSmallerUnit returns the unit that is implied by a bare number after the unit u: seconds in "1m30".
func nextSmallerUnit(u time.Duration) string {
	switch {
	case u > time.Hour:
		return "h"
	case u == time.Hour:
		return "m"
	case u == time.Minute:
		return "s"
	}

	return "ms"
}

// singleSpaced trims a text, and replaces each run of white space by one blank. Text that is copied from a web page
// may have no-break spaces.
func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }
