package catalogfile

import (
	"bytes"
	"compress/flate"
	"crypto/rand"
	"encoding/json"
	"io"
	"path"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// maxSiteText bounds a site.json after its decompression, as the standby does.
const maxSiteText = 32 << 20

// Dropped says what a restore without the key has left out altogether, because it is useless without its secret.
type Dropped struct {
	Certificate bool // the uploaded certificate
	Guests      int  // records of guests, which their hypervisors report again
}

// CloseWithoutSecrets changes the state of a backup whose secrets stay sealed, so that it can be restored. Logins that
// need a secret get a stand-in, because an empty one could admit anybody. State.MissingSecrets lists them afterwards.
func CloseWithoutSecrets(st *catalog.State) Dropped {
	dropped := Dropped{Certificate: st.WebCertificate != catalog.WebCertificate{}, Guests: len(st.VolumesWithGuests())}
	st.WebCertificate, st.CatalogKey, st.LineageKeys = catalog.WebCertificate{}, catalog.CatalogKey{}, nil

	closeLogins(st)
	dropGuests(st)
	renameSites(&st.Pairing)

	return dropped
}

// loginKeys has the JSON keys of the secrets that get a stand-in, wherever they are in the catalog.
var loginKeys = []string{"CHAPSecret", "MutualSecret", "Password"}

func closeLogins(st *catalog.State) {
	*st = *st.ReplaceSecrets(func(at string, secret []byte) []byte {
		_, wasSet := slices.BinarySearch(st.SealedSecrets.Paths, at)
		if !wasSet || len(secret) > 0 || !slices.Contains(loginKeys, path.Base(at)) {
			return secret
		}

		return catalog.StandIn(rand.Text())
	})
}

// dropGuests keeps backups from saving guests with empty configurations.
func dropGuests(st *catalog.State) {
	for id, v := range st.Volumes {
		v.Guest = nil
		st.Volumes[id] = v
	}

	for id, t := range st.Trash {
		t.Volume.Guest = nil
		st.Trash[id] = t
	}
}

// renameSites stores each site.json under its present digest. Otherwise the standby would take the one without guests
// for the whole one, and never save that again.
func renameSites(p *catalog.Pairing) {
	if len(p.Sites) == 0 {
		return
	}

	renamed := map[string]catalog.SecretBytes{}
	for _, site := range p.Sites {
		renamed[catalog.SiteDigest(site)] = site
	}

	for i, point := range p.Points {
		p.Points[i].Site = catalog.SiteDigest(p.Sites[point.Site])
	}

	p.Sites = renamed
}

// siteWithoutGuests returns a recovery point's compressed site.json without the guests, which are its only secrets. A
// promotion needs the rest. The result is nil if the file cannot be read.
func siteWithoutGuests(packed []byte) []byte {
	var site map[string]json.RawMessage

	text := io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxSiteText)
	if json.NewDecoder(text).Decode(&site) != nil {
		return nil
	}

	delete(site, "guests")

	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression) // None of these calls can fail.
	_ = json.NewEncoder(w).Encode(site)
	_ = w.Close()

	return out.Bytes()
}
