package standby

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These bound site.json after its decompression. Its values are counted before they are decoded, because an element of
// a list can take a hundred times as much memory as its JSON.
const (
	maxSiteText   = 32 << 20 // bytes
	maxSiteValues = 1 << 19
)

// packSite returns the compressed site.json of some volumes. It has only the hosts and guests that use them, no secret
// of CHAP, and no setting of the cluster.
func packSite(st *catalog.State, volumes []catalog.Volume) []byte {
	s, isPaired, names, hosts := site.Of(st), map[ids.Volume]bool{}, map[string]bool{}, map[string]bool{}
	for _, v := range volumes {
		isPaired[v.ID], names[v.Name] = true, true
		for _, m := range grants.VolumeOf(st, v.ID).Split().Maps {
			hosts[m.Host] = true
		}
	}
	s.Settings, s.Baseline = nil, st.Pairing.Baseline.Own
	s.Volumes = slices.DeleteFunc(s.Volumes, func(v site.Volume) bool { return !isPaired[v.ID] })
	s.Hosts = slices.DeleteFunc(s.Hosts, func(h api.NewHost) bool { return !hosts[h.Name] })
	s.Guests = slices.DeleteFunc(s.Guests, func(g api.Guest) bool {
		return !slices.ContainsFunc(g.Disks, func(d api.GuestDisk) bool { return names[d.Volume] })
	})
	for i := range s.Hosts {
		s.Hosts[i].CHAPSecret, s.Hosts[i].MutualSecret = "", ""
	}
	for _, v := range s.Volumes {
		for _, e := range []*api.NewExport{v.Export, v.HostExport} {
			if e != nil {
				e.CHAPUser, e.CHAPSecret = chapName(e.CHAPUser, e.CHAPSecret), ""
			}
		}
	}
	return compressJSON(s)
}

func compressJSON(value any) []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression) // None of these calls can fail.
	_ = json.NewEncoder(w).Encode(value)
	_ = w.Close()
	return out.Bytes()
}

// decompressJSON returns the text that compressJSON has packed, unless it is corrupt or too large.
func decompressJSON(packed []byte) (text []byte, isValid bool) {
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxSiteText+1))
	return text, err == nil && len(text) <= maxSiteText && len(packed) <= catalog.MaxSiteBytes &&
		countValues(text) <= maxSiteValues
}

// unpackSite is the reverse of packSite. Its error is catalog.ErrBadCut.
func unpackSite(packed []byte) (site.Site, error) {
	text, isValid := decompressJSON(packed)
	if !isValid {
		return site.Site{}, fault.Because(catalog.ErrBadCut, "the primary's site.json is corrupt or too large")
	}
	s, err := site.Parse(text)
	if err != nil {
		return s, fault.Because(catalog.ErrBadCut, "the primary's %s", site.PlainText(err.Error(), maxWhy))
	}
	return s, nil
}

// countValues returns about how many values a JSON text has: its commas outside strings.
func countValues(text []byte) (n int) {
	inString := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case c == ',' && !inString:
			n++
		}
	}
	return n
}

// siteAt returns the site.json of a recovery point. Its volumes have the ids and names of the point, and are only those
// that the point has.
func siteAt(st *catalog.State, point catalog.RecoveryPoint) (site.Site, error) {
	s, err := unpackSite(st.Pairing.Sites[point.Site])
	described := map[string]site.Volume{}
	for _, v := range s.Volumes {
		described[v.Name] = v
	}
	s.Volumes, s.Settings = nil, nil
	for _, w := range point.Volumes {
		if _, has := st.SnapshotByID(w.Volume, w.Snapshot); has {
			v := described[w.Name]
			v.ID, v.Name, v.Replicas, v.Class = w.Volume, w.Name, 0, "" // each site has its own replicas
			if catalog.CheckLabels(v.Note, v.Labels) != nil {
				v.Note, v.Labels = "", nil
			}
			s.Volumes = append(s.Volumes, v)
		}
	}
	return s, err
}
