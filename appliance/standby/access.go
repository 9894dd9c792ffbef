package standby

import (
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/origin"
)

func find[T any](all []T, matches func(T) bool) (found T, _ bool) {
	i := slices.IndexFunc(all, matches)
	if i < 0 {
		return found, false
	}

	return all[i], true
}

func covers(set origin.Set, network netip.Prefix) bool { return set.Covers(origin.Only(network)) }

// chapName returns a CHAP name as the other site may see it. The tickets of the CSI driver are name and secret at once.
func chapName(user, secret string) string {
	if user != "" && user == secret {
		return "ticket"
	}

	return user
}

// withoutSecrets returns the access as it may travel.
func withoutSecrets(a grants.Site) grants.Site {
	public := grants.NewSite()
	public.Groups = a.Groups

	for name, h := range a.Hosts {
		h.CHAPSecret, h.MutualSecret = nil, nil
		public.Hosts[name] = h
	}

	for id, v := range a.Volumes {
		if v.Export != nil {
			e := *v.Export
			e.CHAPUser, e.CHAPSecret = chapName(e.CHAPUser, string(e.CHAPSecret)), nil
			v.Export = &e
		}
		public.Volumes[id] = v
	}

	return public
}

// maxBaselineBytes leaves most of a site.json to its other content.
const maxBaselineBytes = catalog.MaxSiteBytes / 4

// packBaseline returns the compressed access without secrets, or nil if that is too large.
func packBaseline(a grants.Site) []byte {
	packed := compressJSON(withoutSecrets(a))
	if len(packed) > maxBaselineBytes {
		return nil
	}

	return packed
}

// unpackBaseline is the reverse of packBaseline. A baseline that cannot be read counts as none.
func unpackBaseline(packed []byte) (a grants.Site, isKnown bool) {
	text, isValid := decompressJSON(packed)
	if !isValid || json.Unmarshal(text, &a) != nil {
		return grants.Site{}, false
	}

	return a, true
}
