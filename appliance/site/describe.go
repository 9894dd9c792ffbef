package site

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// describer builds the description of a site for one caller.
type describer struct {
	api.SiteDescription
	st  *catalog.State
	who api.Caller
}

// fields are settings by their keys in requests.
type fields map[string]any

// secret is a value of which a description has at most the digest.
type secret struct {
	text      string
	hasDigest bool
}

// Describe returns the configuration that admins keep in a file (appliance/cli/sitefile). A caller gets the digests of
// only those secrets that it may replace. ownKey is the cluster's own key for SFTP, which no admin has given. pools
// has what the nodes report.
func Describe(st *catalog.State, who api.Caller, ownKey string, pools map[ids.Node][]api.Pool) api.SiteDescription {
	d, s := &describer{api.SiteDescription{Salt: rand.Text()}, st, who}, Of(st)

	d.add(rowsOf(settings.OfCluster, settings.Owner{State: st}), "settings")
	d.addTimeouts()

	for _, n := range st.NodesByName() {
		d.addPools(n, pools[n.ID])
	}

	for _, g := range s.Groups {
		for _, m := range g.Members {
			d.add(fields{"addresses": m.Addresses, "initiator": m.Initiator}, "address_groups", g.Name, m.Name)

			// A file with the hosts of a plugin would admit again those that the plugin has removed.
			if prefix := st.PrefixOf(g.Name); prefix != "" {
				d.Objects[len(d.Objects)-1].BelongsTo = api.Owner{System: api.Proxmox, Scope: prefix}
			}
		}
	}

	for _, h := range s.Hosts {
		f := rowsOf(settings.OfHost, settings.Owner{State: st, Name: h.Name})
		maps.Copy(f, fields{"iqns": h.IQNs, "addresses": []string(h.Addresses), "chap_user": h.CHAPUser,
			"chap_secret": d.chap(h.CHAPSecret), "mutual_user": h.MutualUser, "mutual_secret": d.chap(h.MutualSecret)})
		d.add(f, "hosts", h.Name)
	}

	for _, v := range s.Volumes {
		d.addVolume(v)
	}

	for _, x := range s.Schedules {
		d.addSchedule(x)
	}

	for _, r := range st.RepositoriesByName() {
		if r.AsOf.IsZero() {
			d.addRepository(r, ownKey)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(st.Receivers)) {
		d.addReceiver(st.Receivers[name])
	}

	d.addUsers()

	return d.SiteDescription
}

func (d *describer) chap(text string) secret { return secret{text, d.who.IsOperator()} }

func (d *describer) ofAdmins(text string) secret { return secret{text, d.who.IsAdmin()} }

// add adds an object. Empty texts, lists and secrets are left out.
func (d *describer) add(f fields, path ...string) {
	o := api.SiteObject{Path: path, Values: map[string]string{}, Secrets: map[string]string{}}

	for key, value := range f {
		switch value := value.(type) {
		case secret:
			if value.text != "" {
				o.Secrets[key] = reasonIf(value.hasDigest, d.Digest(value.text))
			}
		case string:
			o.Values[key] = value
		case []string:
			encoded, _ := json.Marshal(value) // A list of strings can always be encoded.
			o.Values[key] = reasonIf(len(value) > 0, string(encoded))
		default:
			o.Values[key] = fmt.Sprint(value)
		}
	}

	maps.DeleteFunc(o.Values, func(_, value string) bool { return value == "" })
	d.Objects = append(d.Objects, o)
}

func rowsOf(scope settings.Scope, o settings.Owner) fields {
	f := fields{}
	for _, row := range settings.Table() {
		if row.Scope == scope && row.IsInFile() && row.AppliesTo(o.Volume) {
			f[row.Name] = row.Read(o)
		}
	}

	return f
}

// addPools adds the sizes and reserves, which only the pools themselves store.
func (d *describer) addPools(n catalog.Node, reported []api.Pool) {
	isKnown := map[string]bool{}

	for _, p := range reported {
		isKnown[p.ID] = p.Bounds.IsNamed || p.State == api.PoolOK
		if p.Bounds.IsNamed {
			d.add(fields{"size": p.Bounds.Size, "reserve": p.Bounds.Reserve}, "pools", n.Name, p.Path)
		}
	}

	for _, p := range n.Pools {
		if !isKnown[p.ID.String()] {
			d.Unknown = append(d.Unknown, api.SiteObject{Path: []string{"pools", n.Name, p.Path}})
		}
	}
}

func (d *describer) addTimeouts() {
	byHost := map[string]fields{"": {"profile": d.st.Tunables.Profile}}
	for _, t := range d.st.Tunables.Set {
		if byHost[t.Host] == nil {
			byHost[t.Host] = fields{}
		}
		byHost[t.Host][t.Key] = config.FormatDuration(t.Value)
	}

	d.add(byHost[""], "timeouts")
	for _, host := range slices.Sorted(maps.Keys(byHost))[1:] {
		d.add(byHost[host], "host_timeouts", host)
	}
}

func (d *describer) addVolume(v Volume) {
	record, section := d.st.Volumes[v.ID], "volumes"
	if record.Share {
		section = "shares"
	}

	if owner := api.OwnerOf(v.Name, v.Labels); owner.System != "" {
		d.Objects = append(d.Objects, api.SiteObject{Path: []string{section, v.Name}, BelongsTo: owner})
		return
	}

	f := rowsOf(settings.OfVolume, settings.Owner{State: d.st, Name: v.Name, Volume: record})
	f["size"] = record.VisibleSize()
	if !record.Share {
		f["logical_block"] = record.Logical
	} else if tree := d.st.Trees[v.ID]; tree != nil {
		top, _ := tree.Inode(filetree.Root)
		f["owner"], f["mode"] = fmt.Sprintf("%d:%d", top.UID, top.GID), fmt.Sprintf("%03o", top.Mode)
	}
	d.add(f, section, v.Name)
	d.Objects[len(d.Objects)-1].Remark = nearQuotaRemark(d.st, record)

	if e := v.ExportIn(d.st); e != nil {
		d.add(fields{"initiators": []string(e.Initiators), "everybody": len(e.Initiators)+len(e.Hosts) == 0,
			"hosts": e.Hosts, "read_only_hosts": api.HostNames(e.ReadOnlyHosts), "paths": e.Paths,
			"addresses": []string(e.Addresses), "read_only": *e.ReadOnly, "chap_user": e.CHAPUser,
			"chap_secret": d.chap(e.CHAPSecret)}, section, v.Name, "export")
	}

	for _, m := range v.Maps {
		d.add(fields{"lun": *m.LUN, "read_only": m.ReadOnly}, section, v.Name, "maps", m.Host)
	}

	for _, r := range v.Rules {
		d.add(fields{"read_only": r.ReadOnly, "squash": r.Squash, "anon_uid": r.AnonUID, "anon_gid": r.AnonGID,
			"secure": r.Secure, "manage_gids": r.ManageGIDs}, section, v.Name, "rules", r.Client)
	}
}

func (d *describer) addSchedule(x Schedule) {
	var destinations []string
	if x.BackupTo != "" {
		destinations = []string{x.BackupTo}
	}
	for _, other := range x.AlsoTo {
		destinations = append(destinations, other.Name)
	}

	d.add(fields{"volumes": x.Volumes, "every_seconds": x.Times.Every, "zone": cmp.Or(x.Times.Zone, "UTC"),
		"at": fmt.Sprintf("%02d:%02d", x.Times.At/60, x.Times.At%60), "keep_last": x.Keep.Last,
		"keep_hourly": x.Keep.Hourly, "keep_daily": x.Keep.Daily, "keep_weekly": x.Keep.Weekly,
		"keep_monthly": x.Keep.Monthly, "keep_yearly": x.Keep.Yearly, "lock_days": x.LockDays, "freeze": x.Freeze,
		"destinations": destinations, "paused": x.Paused}, "schedules", x.Name)
}

func (d *describer) addRepository(r catalog.Repository, ownKey string) {
	f := fields{"address": r.Address, "node": r.Node, "ca": certificatesIn([]byte(r.CA)), "fingerprint": r.Fingerprint,
		"removable": r.Removable, "lock_days": r.LockDays, "limit": r.Limit, "download_limit": r.DownloadLimit,
		"verify_data": r.VerifyData, "passphrase": secret{text: string(r.Secrets.Passphrase)}}

	key := string(r.Secrets.Key)
	if r.Secrets.KeyID != "" {
		f["key_id"], f["secret_key"] = d.ofAdmins(string(r.Secrets.KeyID)), d.ofAdmins(key)
	} else if key != ownKey {
		f["private_key"] = d.ofAdmins(key)
	}

	d.add(f, "repositories", r.Name)
}

func (d *describer) addReceiver(r catalog.Receiver) {
	f := fields{"form": r.Form, "url": d.ofAdmins(string(r.URL)), "to": r.To, "from": r.From, "user": r.User,
		"secret": d.ofAdmins(string(r.Secret)), "token_url": r.TokenURL, "client_id": r.ClientID, "least": r.MinLevel,
		"refresh_token": d.ofAdmins(string(r.Refresh)), "ca": certificatesIn(r.CA), "weekly": r.Weekly}

	if private.URL(r.URL).String() == string(r.URL) { // It names only a server.
		f["url"] = string(r.URL)
	}

	d.add(f, "receivers", r.Name)
}

// certificatesIn drops the private key that an older release may have stored with a CA.
func certificatesIn(ca []byte) string {
	certificates, _ := textfile.CAs(ca) // There are none if it fails.

	return string(certificates)
}

func (d *describer) addUsers() {
	if !d.who.IsAdmin() {
		d.Withheld = append(d.Withheld, "users")
		return
	}

	for _, name := range slices.Sorted(maps.Keys(d.st.Users)) {
		u := d.st.Users[name]
		d.add(fields{"role": u.Role, "prefix": u.Prefix, "password": secret{text: "unknown"}}, "users", name)
	}
}

// nearQuotaRemark names the users of a share who are near their limits. It has no figures, which change all the time.
func nearQuotaRemark(st *catalog.State, v catalog.Volume) string {
	var uids []uint32
	for _, u := range st.UserUsages(v.ID) {
		if u.IsNear() {
			uids = append(uids, u.UID)
		}
	}
	slices.Sort(uids)

	return reasonIf(len(uids) > 0, fmt.Sprint("These users are near their quotas: ", uids))
}
