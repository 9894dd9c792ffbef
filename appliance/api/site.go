package api

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
)

// SiteDescription is the configuration of a site, as the file of pmsapp site export has it. It has no secrets.
type SiteDescription struct {
	Cluster string       `json:"cluster,omitempty"` // its id
	Objects []SiteObject `json:"objects"`
	// Infrastructure has further objects: the virtual address, the nodes, the heartbeat and the catalog's copies.
	Infrastructure []SiteObject `json:"infrastructure,omitempty"`
	// Unknown has the paths of the pools whose sizes cannot be read now, because they or their nodes are offline.
	Unknown []SiteObject `json:"unknown,omitempty"`
	// Withheld names the sections that the caller's role may not read, such as "users".
	Withheld []string `json:"withheld,omitempty"`
	Salt     string   `json:"salt"` // the key of the digests in this answer
}

// SiteObject is a volume, a host, an export or the like.
type SiteObject struct {
	Path []string `json:"path"` // the keys that lead to it in the file, as in ["volumes", "vm1", "export"]
	// Values has its settings, by their keys in requests. A value that is no string there is JSON.
	Values map[string]string `json:"values,omitempty"`
	// Secrets has the HMAC-SHA256 of each of its secrets, in hexadecimal. A digest is empty if the caller's role may
	// not set that secret, or if the secret only serves the object's creation.
	Secrets map[string]string `json:"secrets,omitempty"`
	// Remark is a comment for the file, such as who is near a quota. It is no setting.
	Remark string `json:"remark,omitempty"`
	// BelongsTo is set for what a plugin manages, which belongs in no file. Its volumes are not described.
	BelongsTo Owner `json:"belongs_to,omitzero"`
}

// Digest returns what SiteObject.Secrets has for a secret.
func (d SiteDescription) Digest(secret string) string {
	mac := hmac.New(sha256.New, []byte(d.Salt))
	mac.Write([]byte(secret))

	return hex.EncodeToString(mac.Sum(nil))
}

var GetSiteEndpoint = get[SiteDescription](row{
	pattern: "GET /v1/site", at: leader, may: reader, names: "-",
	does:   "describes the configuration of the whole site, without secrets",
	client: "Site",
})
