package settings

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

// Quotas is the name of the setting that limits the users of a share. Its value is api.Volume.Quotas as JSON.
const Quotas = "quotas"

func quotasRow() Row {
	return Row{
		Name: Quotas, Title: "the quotas of", Scope: OfVolume, OnlyShares: true, Fields: "Volume.UserQuotas",
		Default: "{}", Example: `{"1000":"20G"}`,
		Read:    func(o Owner) string { return asJSON(quotaTexts(o.Volume.UserQuotas)) },
		Show:    func(o Owner, out *api.Volume) { out.Quotas = quotaTexts(o.Volume.UserQuotas) },
		Command: setQuotas, Line: quotasLine,
		Parse:  parseWrittenQuotas,
		Cloned: true, Restore: ByCommand,
	}
}

// parseWrittenQuotas reads the quotas that an admin has written into a file.
func parseWrittenQuotas(text string) (string, error) {
	quotas, err := ParseQuotas(text)

	var texts map[string]string
	_ = json.Unmarshal([]byte(text), &texts) // ParseQuotas reports the error.
	for _, user := range slices.Sorted(maps.Keys(texts)) {
		err = cmp.Or(err, CheckQuotaUnit(texts[user]))
	}

	return asJSON(quotaTexts(quotas)), err
}

// CheckQuotaUnit refuses a limit that an admin has typed without a unit. Other tools count quotas in KiB.
func CheckQuotaUnit(text string) error {
	if _, err := input.Size(text); err != nil {
		return nil // It is a word, or AddQuota says what is wrong.
	}

	_, err := input.SizeWithUnit(text)

	return err
}

// quotaTexts returns quotas as admins write them.
func quotaTexts(quotas catalog.UserQuotas) map[string]string {
	texts := map[string]string{}
	for uid, limit := range quotas {
		user := boolValue(uid == catalog.DefaultQuota, api.DefaultUser, fmt.Sprint(uid))
		texts[user] = boolValue(limit == catalog.Unlimited, api.Unlimited, sizeWithUnit(limit))
	}

	return texts
}

// sizeWithUnit writes a quota as the command line and the site's file accept it.
func sizeWithUnit(bytes int64) string {
	return humanize.FlagSize(bytes) + boolValue(bytes%1024 != 0, "B", "")
}

// ParseQuotas reads a value of the setting Quotas.
func ParseQuotas(value string) (catalog.UserQuotas, error) {
	var texts map[string]string
	if json.Unmarshal([]byte(value), &texts) != nil {
		return nil, fmt.Errorf("%.40q is no JSON object of texts", value)
	}

	quotas, seen := catalog.UserQuotas{}, map[uint32]bool{}
	for _, user := range slices.Sorted(maps.Keys(texts)) {
		uid, err := ParseQuotaUser(user)
		if err != nil {
			return nil, err
		}
		if seen[uid] {
			return nil, fmt.Errorf("user %d is named twice", uid)
		}
		seen[uid] = true

		if err := AddQuota(quotas, uid, texts[user]); err != nil {
			return nil, err
		}
	}

	return quotas, nil
}

// ParseQuotaUser returns the key of catalog.UserQuotas for the number of a user, or for api.DefaultUser.
func ParseQuotaUser(text string) (uint32, error) {
	if text == api.DefaultUser {
		return catalog.DefaultQuota, nil
	}

	uid, err := strconv.ParseUint(text, 10, 32)
	if err != nil || uid == catalog.DefaultQuota {
		return 0, fmt.Errorf("%.40q is not the number of a user, which id -u NAME prints on a client", text)
	}

	return uint32(uid), nil
}

// AddQuota reads a limit, and adds it to the quotas unless it is api.NoQuota.
func AddQuota(quotas catalog.UserQuotas, uid uint32, text string) error {
	switch text {
	case api.NoQuota:
		return nil
	case api.Unlimited:
		quotas[uid] = catalog.Unlimited
		return nil
	}

	// Elsewhere 0 means no limit, and a number below one block has most likely lost its unit.
	limit, err := input.Size(text)
	if err != nil || limit < filetree.Block {
		return fmt.Errorf("%.40q is no limit: write a size of at least 4K, such as 20G, or unlimited, or none", text)
	}
	quotas[uid] = limit

	return nil
}

func setQuotas(_ context.Context, c Change) (catalog.Body, error) {
	quotas, err := ParseQuotas(c.Value)
	if err != nil {
		return nil, api.Errorf(api.ErrInvalid.In(Quotas), "", "quotas: %v", err)
	}
	if len(quotas)+len(c.Volume.UserQuotas) == 0 {
		return nil, nil
	}

	return catalog.SetUserQuotas{Volume: c.Volume.ID, Quotas: quotas},
		requests.MayWrite(c.State, catalog.UserQuotasSince, "a quota")
}

func quotasLine(o Owner, value string) string {
	quotas, _ := ParseQuotas(value) // What cannot be read gets no command.

	var lines []string
	for user, limit := range quotaTexts(quotas) {
		lines = append(lines, commandLine("share quota", o.Name, limit)+quotedFlag("user", user))
	}
	slices.Sort(lines)

	return strings.Join(lines, " && ")
}
