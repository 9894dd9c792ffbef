package input

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// blockSize is the unit of all volumes' sizes, in bytes. A size such as 1.3G, which is not a whole number of bytes, is
// rounded up to a multiple of it.
const blockSize = 4096

// sizePrefixes are the prefixes of units, from the smallest on.
const sizePrefixes = "KMGTP"

// ErrSize is returned for a text that has not the form of a size.
var ErrSize = errors.New("is not a size, as in 10G, 1.5T or 512M")

var (
	// sizeForm matches a size in upper case and without blanks. Its groups are the number and the prefix of the unit.
	sizeForm = regexp.MustCompile(`^([\d.]{1,30}|\d{0,29},\d{0,2})(?:([` + sizePrefixes + `])I?)?(?:B|BYTES?)?$`)

	// groupedDigits matches a size whose separator may stand for thousands. Its groups are the digits before the
	// separator, the separator, the digits after it, and the unit.
	groupedDigits = regexp.MustCompile(`^([1-9]\d{0,2})([.,])(\d{3})(\D*)$`)

	perSecond = regexp.MustCompile(`(?i) ?(/ ?s(ec)?| (per|a) second)\s*$`)
	bitRate   = regexp.MustCompile(`^(\d{1,9}(?:[.,]\d{1,2})?) ?([kKMG])(?:[bB]its?|bps)$`)
)

// Size reads a number of bytes, as in "10G", "1.5 TiB", "1,8T" and "512 bytes". All prefixes are powers of 1024. A
// whole number of bytes is not rounded. The result is from 0 to 2^62.
func Size(text string) (int64, error) {
	if err := checkSeparator(text); err != nil {
		return 0, err
	}

	form := sizeForm.FindStringSubmatch(strings.ToUpper(strings.Join(strings.Fields(text), "")))
	if form == nil {
		return 0, fmt.Errorf("%.80q %w", text, ErrSize)
	}

	exact, ok := decimal(form[1])
	if !ok {
		return 0, fmt.Errorf("%.80q %w", text, ErrSize)
	}

	prefix := form[2]
	if prefix != "" {
		exact.Mul(exact, big.NewRat(1<<(10*(strings.Index(sizePrefixes, prefix)+1)), 1))
	}

	bytes := new(big.Int).Quo(exact.Num(), exact.Denom())
	if !exact.IsInt() {
		if prefix == "" {
			return 0, fmt.Errorf("%.80q is no whole number of bytes", text)
		}

		blocks := bytes.Div(bytes, big.NewInt(blockSize))
		bytes.Mul(blocks.Add(blocks, big.NewInt(1)), big.NewInt(blockSize))
	}

	if !bytes.IsInt64() || bytes.Int64() > 1<<62 {
		return 0, fmt.Errorf("%.80q %w", text, ErrSize)
	}

	return bytes.Int64(), nil
}

// SizeWithUnit is like Size, but refuses a number without a unit, except 0.
func SizeWithUnit(text string) (int64, error) {
	size, err := Size(text)
	if size > 0 && !strings.ContainsFunc(text, unicode.IsLetter) {
		return 0, fmt.Errorf("%.40q has no unit: write it as in 20G", text)
	}

	return size, err
}

// decimal reads a number whose decimal mark is a point or a comma.
func decimal(digits string) (*big.Rat, bool) {
	return new(big.Rat).SetString(strings.Replace(digits, ",", ".", 1))
}

// checkSeparator refuses an ambiguous size such as "1,024 MB". Its separator would be parsed as a decimal mark, but may
// be meant as a thousands separator, which would make the size 1000 times too small. A comma in that position is always
// refused.
//
// A decimal point is usually accepted, because existing scripts pass fractions with it. It is refused only if a person
// probably meant it to separate thousands: the number is round, as in 2.000 or 1.024, and the unit is neither a single
// letter nor terabytes.
func checkSeparator(text string) error {
	m := groupedDigits.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return nil
	}

	whole, _ := strconv.Atoi(m[1] + m[3]) // at most six digits
	unit := strings.TrimSpace(m[4])
	isRound := whole%10 == 0 || whole%256 == 0
	if m[2] == "." && (!isRound || len(m[4]) == 1 || strings.HasPrefix(strings.ToUpper(unit), "T")) {
		return nil
	}

	fraction := strings.TrimSuffix(strings.TrimRight(m[1]+"."+m[3], "0"), ".")
	letter := unit[:min(len(unit), 1)]

	return fmt.Errorf("%.80q is ambiguous: write %d%s or %s%s", text, whole, letter, fraction, letter)
}

// Rate reads a number of bytes per second: a size, as in "5M" and "1.5 MiB/s", or the speed of a line, as in
// "20 Mbit/s", whose prefixes are powers of 1000. The words for no limit give 0.
func Rate(text string) (int64, error) {
	clean := singleSpaced(text)
	if slices.Contains([]string{"none", "no limit", "unlimited"}, clean) {
		return 0, nil
	}

	line := bitRate.FindStringSubmatch(perSecond.ReplaceAllString(clean, ""))
	if line == nil {
		return Size(perSecond.ReplaceAllString(text, ""))
	}

	bits, _ := decimal(line[1]) // bitRate has checked the form
	for range strings.Index(sizePrefixes, strings.ToUpper(line[2])) + 1 {
		bits.Mul(bits, big.NewRat(1000, 1))
	}

	return bits.Num().Int64() / 8, nil
}
