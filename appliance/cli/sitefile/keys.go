package sitefile

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// This file has the keys that several kinds share, and the parsers of values. A parser returns the form that the
// cluster stores, because any other would differ again at each run.

func flag(field string) key { return key{field: field, parse: parseFlag, standard: "false"} }

func parseFlag(text string) (string, error) { return settings.Switch("true", "false")(text) }

func secretFile(field string) key { return key{field: field, alias: field + "_file", form: secret} }

// optionalSecret returns the key for a secret that the word none removes.
func optionalSecret(field string) key {
	k := secretFile(field)
	k.none = none

	return k
}

func rate(field string) key {
	return key{field: field, parse: parseRate, show: showRate, standard: "0"}
}

// parseRate refuses a small number without a unit, which the commands would take for MiB in a second.
func parseRate(text string) (string, error) {
	if text == none {
		return "0", nil
	}

	bytes, err := input.BytesPerSecond.Count(text)
	if err == nil && bytes > 0 && bytes < 1<<20 && !strings.ContainsFunc(text, unicode.IsLetter) {
		err = fmt.Errorf("%.40q has no unit: write it as in 50M", text)
	}

	return strconv.FormatInt(bytes, 10), err
}

func showRate(bytes string) string {
	if bytes == "0" {
		return none
	}

	return showSize(bytes)
}

// credentials returns the keys for one direction of CHAP.
func credentials(direction string) []key {
	user, password := key{field: direction + "_user", none: none}, secretFile(direction+"_secret")
	user.sentWith, password.sentWith = []string{password.field}, []string{user.field}

	return []key{user, password}
}

func checkCredentials(file values, _ bool) error {
	for _, direction := range []string{"chap", "mutual"} {
		if (file[direction+"_user"] == "") != (file[direction+"_secret"] == "") {
			return fmt.Errorf("%s_user and %[1]s_secret_file need each other", direction)
		}
	}

	return nil
}

// anyAddress is the value of the key addresses that restricts nothing.
const anyAddress = `["` + api.AnyAddress + `"]`

func sourceAddresses() key {
	parse := func(text string) (string, error) {
		if text == api.AnyAddress || strings.HasPrefix(text, api.GroupMark) {
			return text, nil
		}

		return parseNetwork(text)
	}

	return key{field: "addresses", form: list, parse: parse, standard: anyAddress}
}

func groupsOf(o object) (groups []path) {
	for _, entry := range entriesOf(o.values["addresses"]) {
		if name, isGroup := strings.CutPrefix(entry, api.GroupMark); isGroup {
			groups = append(groups, path{"address_groups", name})
		}
	}

	return groups
}

func nobody() string { return strconv.Itoa(api.Nobody) }

func errorIf(isWrong bool, message string) error {
	if isWrong {
		return errors.New(message)
	}

	return nil
}

func checkedBy(check func(string) error) settings.Parser {
	return func(text string) (string, error) { return text, check(text) }
}

func parseNetwork(text string) (string, error) {
	network, err := input.Network(text)
	if network.IsSingleIP() {
		return network.Addr().String(), err
	}

	return network.String(), err
}

func parseSize(text string) (string, error) {
	size, err := input.SizeWithUnit(text)
	if err == nil && (size == 0 || size%512 != 0) {
		err = fmt.Errorf("%.40q is no whole number of blocks of 512 bytes", text)
	}

	return strconv.FormatInt(size, 10), err
}

// sizeOrNone returns a key for a size, which may be 0 or the word none.
func sizeOrNone(field string) key {
	k := key{field: field} // It has no standard value, because a pool that is not described may have a reserve.

	k.parse = func(text string) (string, error) {
		if text == none || text == "0" {
			return "0", nil
		}
		return parseSize(text)
	}
	k.show = func(bytes string) string {
		if bytes == "0" {
			return none
		}
		return showSize(bytes)
	}

	return k
}

func numberIn(value string) int64 {
	n, _ := strconv.ParseInt(value, 10, 64) // A parser or the cluster has made it.

	return n
}

func showSize(bytes string) string {
	if n := numberIn(bytes); n%1024 == 0 {
		return humanize.FlagSize(n)
	}

	return bytes + "B"
}

func parseInterval(text string) (string, error) {
	seconds, err := input.Seconds.Count(text)
	if err != nil {
		return "", err
	}

	return strconv.FormatInt(seconds, 10), schedule.Times{Every: seconds}.Check()
}

func showSeconds(value string) string {
	switch seconds := numberIn(value); {
	case seconds%schedule.Day == 0:
		return fmt.Sprint(seconds/schedule.Day, "d")
	case seconds%3600 == 0:
		return fmt.Sprint(seconds/3600, "h")
	case seconds%60 == 0:
		return fmt.Sprint(seconds/60, "min")
	}

	return value + "s"
}

func parseTimeOfDay(text string) (string, error) {
	at, err := time.Parse("15:04", text)
	if err != nil {
		return "", fmt.Errorf("%.40q is no time of day: write it as in 02:30", text)
	}

	return at.Format("15:04"), nil
}

func parseZone(text string) (string, error) {
	zone, isKnown := schedule.Zone(text)
	if !isKnown {
		return "", fmt.Errorf("%.80q is no time zone: write it as in Europe/Berlin", text)
	}

	return zone.String(), nil
}

func timeoutParser(t config.Timeout) settings.Parser {
	return func(text string) (string, error) {
		d, err := input.Duration(text)
		if err == nil && !t.Allows(d) {
			err = fmt.Errorf("%s is not %s", config.FormatDuration(d), t.Range())
		}

		return config.FormatDuration(d), err
	}
}

func parseProfile(text string) (string, error) {
	profile, isKnown := tune.ProfileNamed(text)
	if !isKnown {
		return "", fmt.Errorf("there is no profile %.40q: pmsapp tune profile lists them", text)
	}

	return profile.Name, nil
}

func parseOwner(text string) (string, error) {
	uid, gid, _, err := api.ShareOwner{Owner: text}.Parse()
	if err != nil || gid == nil {
		return "", fmt.Errorf("%.40q is not UID:GID, as in 1000:100", text)
	}

	return fmt.Sprintf("%d:%d", *uid, *gid), nil
}

func parseMode(text string) (string, error) {
	_, _, mode, err := api.ShareOwner{Mode: text}.Parse()
	if err != nil {
		return "", fmt.Errorf("%.40q is not up to four octal digits, as in 2775", text)
	}

	if isOddMode(*mode) && !strings.HasPrefix(text, "0") {
		return "", fmt.Errorf("%s is an odd mode for a folder. Ansible turns an unquoted 0770 into 504, so put the "+
			"mode in quotes there; if you mean it, write 0%[1]s", text)
	}

	return fmt.Sprintf("%03o", *mode), nil
}

// isOddMode tells whether a folder's owner lacks a right, or its group lacks one that others have.
func isOddMode(mode uint32) bool {
	owner, group, others := mode>>6&7, mode>>3&7, mode&7

	return owner != 7 || others&^group != 0
}

// showMode gives an odd mode the leading zero that parseMode demands.
func showMode(octal string) string {
	if _, err := parseMode(octal); err != nil {
		return "0" + octal
	}

	return octal
}

func parseRepository(text string) (string, error) {
	a, err := address.Parse(text)
	if err != nil {
		return "", err
	}

	return a.String(), nil
}

func parseCA(text string) (string, error) {
	certificates, err := textfile.CAs([]byte(text))

	return string(certificates), err
}

// parseServer keeps URLs with a path or a password out of the file, and out of the plan that is printed.
func parseServer(text string) (string, error) {
	return text, errorIf(private.URL(text).String() != text,
		"it takes only a server, as in smtps://mail.example.com; more may be a secret, and belongs in url_file")
}

func parseLevel(text string) (string, error) {
	level, err := notify.ParseLevel(text)
	if err != nil {
		return "", err
	}

	return level.String(), nil
}
