package settings

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests"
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
		Parse: func(text string) (string, error) {
			quotas, err := ParseQuotas(text)
			return asJSON(quotaTexts(quotas)), err
		},
		Cloned: true, Restore: ByCommand,
	}
}

// quotaTexts returns quotas as admins write them.
func quotaTexts(quotas catalog.UserQuotas) map[string]string {
	texts := map[string]string{}
	for uid, limit := range quotas {
		user := boolValue(uid == catalog.DefaultQuota, api.DefaultUser, fmt.Sprint(uid))
		texts[user] = boolValue(limit == catalog.Unlimited, api.Unlimited, humanize.FlagSize(limit))
	}

	return texts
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
