package web

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// markup is an input that would become an element of the page if it was not escaped. It must be shown as text.
const markup = "<img class=typed src=x>"

// try is one attempt to fill in a form. types has the input by field name, and errors has the error that must be shown
// at a field.
type try struct{ types, errors map[string]string }

type fieldTexts = map[string]string

// namedBelow stands for the error of a field that is sent as one of several in a single field of the request. The error
// is shown below the form, and must name the field.
const namedBelow = "named below the form"

// hostTimeoutTries has a missing initiator, and then one invalid timeout after the other.
func hostTimeoutTries() []try {
	all := []try{{fieldTexts{"host": "*", "initiator": ""}, fieldTexts{"initiator": "required"}}}

	previous := "initiator"
	for _, name := range []string{"login_timeout", "logout_timeout", "noop_interval", "noop_timeout",
		"recovery_timeout"} {
		field := "hosts." + name
		all = append(all, try{fieldTexts{"host": "esx1", previous: "", field: "soon"}, fieldTexts{field: namedBelow}})
		previous = field
	}

	return all
}

// tries returns invalid input for every form of the page with text fields, by the beginning of the form's key. The
// entry "free" marks a field that accepts every input. server is a valid address for a mail receiver.
func tries(server string) map[string][]try {
	long, letters := strings.Repeat("x", 1<<14), "Only letters (A to Z), digits and - _ . are allowed"
	const password = "At least 12 characters"
	const noAddress = "neither an address nor a network"
	return map[string][]try{
		"create": {{fieldTexts{"name": markup, "size": "100", "access": "some", "initiators": "pve1"},
			fieldTexts{"name": letters, "size": "a number with a unit", "initiators": `"pve1" is not the name of an initiator`}},
			{fieldTexts{"size": "64M", "initiators": ""}, fieldTexts{"initiators": "Name at least one host"}},
			{fieldTexts{"name": "other", "initiators": "iqn.2026-11.example:a", "chap_user": markup,
				"chap_secret": "short"},
				fieldTexts{"chap_secret": password}},
			{fieldTexts{}, fieldTexts{"chap_user": "free"}},
			{fieldTexts{"chap_user": "", "addresses": "pve1"}, fieldTexts{"addresses": noAddress}},
			{fieldTexts{"name": "used", "access": "none"}, fieldTexts{"name": "used"}},
			{fieldTexts{"name": "large", "size": "60T"}, fieldTexts{"size": "Make it at most"}}},
		"export": {{fieldTexts{"initiators": markup}, fieldTexts{"initiators": "is not the name of an initiator"}},
			{fieldTexts{"initiators": ""}, fieldTexts{"initiators": "Name at least one host"}},
			{fieldTexts{"chap_user": "a", "chap_secret": "short"}, fieldTexts{"chap_secret": password}},
			{fieldTexts{"initiators": "iqn.2026-11.example:pve1", "chap_user": "", "addresses": "pve1"},
				fieldTexts{"addresses": noAddress}},
			{fieldTexts{}, fieldTexts{"chap_user": "free"}}},
		"space":           {{fieldTexts{"times": "much"}, fieldTexts{"times": "Type a number"}}},
		"snapshot-export": {{fieldTexts{"addresses": "pve1"}, fieldTexts{"addresses": noAddress}}},
		"add-homes": {{fieldTexts{"home0": markup, "home1": ""}, fieldTexts{"home0": "IPv4 address",
			"home1": "required"}}},
		"host-login": {{fieldTexts{"iqns": markup, "chap_user": "a", "chap_secret": "short"},
			fieldTexts{"iqns": "is not the name of an initiator", "chap_secret": password}},
			{fieldTexts{}, fieldTexts{"chap_user": "free"}}},
		"host-addresses": {{fieldTexts{"addresses": markup}, fieldTexts{"addresses": noAddress}}},
		"group-member": {{fieldTexts{"group": "", "member": ""},
			fieldTexts{"group": "required", "member": "required", "addresses": "Name at least one"}},
			{fieldTexts{"group": "esx", "member": "esx1", "addresses": "esx1"}, fieldTexts{"addresses": noAddress}}},
		"size": {{fieldTexts{"size": "much"}, fieldTexts{"size": "a number with a unit"}},
			{fieldTexts{"size": "1M"}, fieldTexts{"size": "can only become larger"}},
			{fieldTexts{"size": "60T"}, fieldTexts{"size": "Make it at most"}}},
		"upload": {{fieldTexts{"name": markup}, fieldTexts{"name": letters}}},
		"note":   {{fieldTexts{"note": long}, fieldTexts{"note": "note"}}},
		"labels": {{fieldTexts{"text": "x"}, fieldTexts{"name": "needs a name"}},
			{fieldTexts{"name": "a", "text": long}, fieldTexts{"text": "labels"}}},
		"resync-limit": {{fieldTexts{"limit": "fast"}, fieldTexts{"limit": "Type a number"}}},
		"rename": {{fieldTexts{"name": markup}, fieldTexts{"name": letters}}, {fieldTexts{"name": "files"},
			fieldTexts{"name": "files"}}},
		"delete": {{fieldTexts{"confirm": "another"}, fieldTexts{"confirm": "Type "}}},
		"restore": {{fieldTexts{"as": markup}, fieldTexts{"as": letters}}, {fieldTexts{"as": "used"},
			fieldTexts{"as": "used"}}},
		"snapshot-set": {{fieldTexts{"note": long}, fieldTexts{"note": "note"}}},
		"snapshot-new": {{fieldTexts{"name": markup}, fieldTexts{"name": "Only letters (A to Z), digits and _"}},
			{fieldTexts{"name": "x", "note": long}, fieldTexts{"note": "note"}}},
		"schedule": {{fieldTexts{"name": markup, "volumes": ""},
			fieldTexts{"name": "Only letters (A to Z), digits and _", "volumes": "Type at least one"}},
			{fieldTexts{"name": "nightly", "volumes": markup}, fieldTexts{"volumes": "img"}},
			{fieldTexts{"volumes": "used", "zone": markup}, fieldTexts{"zone": "img"}},
			{fieldTexts{"zone": "UTC", "keep_last": "1000"}, fieldTexts{"keep_last": "keep-last is from 0 to"}},
			{fieldTexts{"keep_last": "3", "lock_days": "1000"}, fieldTexts{"lock_days": "at most 365 days"}},
			{fieldTexts{}, fieldTexts{"at": "free", "keep_hourly": "free", "keep_daily": "free", "keep_weekly": "free",
				"keep_monthly": "free", "keep_yearly": "free"}}},
		"back": {{fieldTexts{"confirm": "another"}, fieldTexts{"confirm": "Type "}}},
		"clone": {{fieldTexts{"name": markup}, fieldTexts{"name": letters}}, {fieldTexts{"name": "used"},
			fieldTexts{"name": "used"}}},
		"create-share": {{fieldTexts{"name": markup, "size": "much"}, fieldTexts{"name": letters,
			"size": "a number with a unit"}},
			{fieldTexts{"users": "owner", "owner": "anna", "mode": "rwx"}, fieldTexts{"owner": "Type numbers",
				"mode": "digits"}}},
		"owner": {{fieldTexts{"owner": "anna", "mode": "rwx"}, fieldTexts{"owner": "Type numbers", "mode": "digits"}}},
		"rules": {{fieldTexts{"clients": ""}, fieldTexts{"clients": "Type at least one"}},
			{fieldTexts{"clients": markup}, fieldTexts{"clients": "img"}}},
		"add-host": {{fieldTexts{"name": "", "iqns": markup}, fieldTexts{"name": "required",
			"iqns": "is not the name of an " +
				"initiator"}},
			{fieldTexts{"name": "a", "iqns": "iqn.2026-11.example:a", "chap_user": "a", "chap_secret": "short"},
				fieldTexts{"chap_secret": password}},
			{fieldTexts{}, fieldTexts{"chap_user": "free"}},
			{fieldTexts{"name": markup, "chap_user": ""}, fieldTexts{"name": "img"}},
			{fieldTexts{"name": "a", "addresses": "@none"}, fieldTexts{"addresses": "no address group"}}},
		"pool": {{fieldTexts{"path": "srv"}, fieldTexts{"path": "Type the whole path"}},
			{fieldTexts{"path": "/" + markup + "/that/is/not/there"}, fieldTexts{"path": "img"}},
			{fieldTexts{"class": markup}, fieldTexts{"class": "lower-case letters"}}},
		"join-disks": {{fieldTexts{"class": markup, "confirm": "another"},
			fieldTexts{"class": "lower-case letters", "confirm": "Type "}}},
		"set-pool-bounds": {{fieldTexts{"size": markup, "reserve": markup},
			fieldTexts{"size": "with its unit", "reserve": "with its unit"}}},
		"set-pool-class": {{fieldTexts{"class": markup}, fieldTexts{"class": "lower-case letters"}}},
		"set-room":       {{fieldTexts{"room": markup}, fieldTexts{"room": "is not one word"}}},
		"replace-pool":   {{fieldTexts{"by": "srv"}, fieldTexts{"by": "Type the whole path"}}},
		"rights":         {{fieldTexts{"lock_days": "ever"}, fieldTexts{"lock_days": "Type a number"}}},
		"remove-node":    {{fieldTexts{"confirm": "another"}, fieldTexts{"confirm": "Type "}}},
		"replace-node":   {{fieldTexts{"confirm": "another"}, fieldTexts{"confirm": "Type "}}},
		"sftp-server": {{fieldTexts{"address": "sftp://u:secret@nas/a"},
			fieldTexts{"address": "without a password"}}},
		"repository-directory": {{fieldTexts{"name": markup, "address": "usb", "limit": "fast"},
			fieldTexts{"name": "Only letters", "address": "/mnt/usb1", "limit": "with a unit"}},
			{fieldTexts{}, fieldTexts{"passphrase": "free"}}},
		"repository-s3": {{fieldTexts{"name": markup, "address": "s3://id:secret@host/b", "lock_days": "x",
			"limit": "fast"},
			fieldTexts{"name": "Only letters", "address": "without a password", "key_id": "required",
				"secret_key": "required", "lock_days": "Type a number", "limit": "with a unit"}},
			{fieldTexts{}, fieldTexts{"passphrase": "free", "ca": "free"}}},
		"access": {{fieldTexts{"name": markup}, fieldTexts{"name": "img"}}},
		"proxmox": {{fieldTexts{"name": ""}, fieldTexts{"name": "required"}}, {fieldTexts{"name": markup},
			fieldTexts{"name": "img"}}},
		"password": {{fieldTexts{"password": "short"}, fieldTexts{"password": password}}},
		"heartbeat": {{fieldTexts{"url": markup}, fieldTexts{"url": "without blanks"}},
			{fieldTexts{"url": strings.Replace(server, "smtps", "https", 1), "own_ca": "on", "ca": markup},
				fieldTexts{"ca": "no certificate"}}},
		"virtual-address": {{fieldTexts{"address": markup}, fieldTexts{"address": "no IPv4 address"}},
			{fieldTexts{}, fieldTexts{"interface0": "free", "interface1": "free"}}},
		"ups": {{fieldTexts{"name": markup}, fieldTexts{"name": "as NUT does"}},
			{fieldTexts{"user": "a", "wait_seconds": "soon"},
				fieldTexts{"password": "required", "wait_seconds": "Type a number"}},
			{fieldTexts{}, fieldTexts{"user": "free"}}},
		"catalog-copies": {{fieldTexts{"url": markup}, fieldTexts{"url": "https://"}},
			{fieldTexts{"url": "https://nas.invalid/", "user": "anna"}, fieldTexts{"password": "required"}},
			{fieldTexts{"user": "a:b", "password": "x"}, fieldTexts{"user": "cannot have a colon"}},
			{fieldTexts{"url": "", "directory": markup}, fieldTexts{"directory": "not an absolute path"}},
			{fieldTexts{"directory": "/none", "own_ca": "on", "ca": markup}, fieldTexts{"ca": "no certificate"}}},
		"file-name-folder": {{fieldTexts{"name": "a/b", "for_user": "on", "owner": "anna", "mode": "rwx"},
			fieldTexts{"name": "cannot have a slash", "owner": "Type numbers", "mode": "digits"}}},
		"quota": {{fieldTexts{"user": "anna", "limit": ""}, fieldTexts{"user": "Type a number", "limit": "required"}},
			{fieldTexts{"user": "1000", "limit": "much"}, fieldTexts{"limit": "much"}}},
		"standby-invite": {{fieldTexts{"addresses": "office"}, fieldTexts{"addresses": "no address with a port"}},
			{fieldTexts{"volumes": ""}, fieldTexts{"volumes": "Type at least one"}}},
		"standby-pair": {{fieldTexts{"token": markup}, fieldTexts{"token": "no invitation"}},
			{fieldTexts{"limit": "fast", "addresses": markup},
				fieldTexts{"limit": "with a unit", "addresses": "no address with a port"}}},
		"certificate":   {{fieldTexts{}, fieldTexts{"password": "free"}}}, // TestProtection uploads wrong files
		"cluster-name":  {{fieldTexts{"name": long}, fieldTexts{"name": "at most 64"}}},
		"timeout":       {{fieldTexts{"value": "soon"}, fieldTexts{"value": "soon"}}},
		"host-timeouts": hostTimeoutTries(),
		"receiver": {{fieldTexts{"mail": ""}, fieldTexts{"mail": "required", "to": "required", "password": "required"}},
			{fieldTexts{"mail": "ftp://mail", "to": "ops@example.com", "password": "x"},
				fieldTexts{"mail": "begins with"}},
			{fieldTexts{"mail": server, "to": markup}, fieldTexts{"to": "img"}},
			{fieldTexts{"to": "ops@example.com", "login": "oauth", "token_url": "login"},
				fieldTexts{"client_id": "required", "client_secret": "required"}},
			{fieldTexts{"client_id": "app", "client_secret": "x"}, fieldTexts{"token_url": "https://HOST/PATH"}},
			{fieldTexts{"login": "none", "more": "on", "from": markup}, fieldTexts{"from": "img"}},
			{fieldTexts{"name": markup}, fieldTexts{"name": "img"}},
			{fieldTexts{"name": "", "own_ca": "on", "ca": markup}, fieldTexts{"ca": "no certificate"}},
			{fieldTexts{"form": "slack", "slack": "chat"}, fieldTexts{"slack": "begins with"}},
			{fieldTexts{"form": "ntfy", "ntfy": "chat"}, fieldTexts{"ntfy": "begins with"}},
			{fieldTexts{"form": "matrix"}, fieldTexts{"matrix": "required", "room": "required", "token": "required"}},
			{fieldTexts{"form": "webhook", "key": ""}, fieldTexts{"webhook": "required", "key": "required"}},
			{fieldTexts{}, fieldTexts{"user": "free", "either": "free", "refresh_token": "free"}}},
		"user": {{fieldTexts{"name": "", "password": "short"}, fieldTexts{"name": "required", "password": password}},
			{fieldTexts{"name": markup, "password": "correct horse battery"}, fieldTexts{"name": "img"}}},
	}
}

// TestForms types invalid input into every field of the page and reads the error beside it. It finds the forms by
// opening all views and pressing all buttons, so a new form needs an entry in tries. Names and notes that contain
// markup must be shown as text in every view.
func TestForms(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}
	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 3, Witness: true, NFS: true,
		Change: func(i int, c *config.Config) {
			steady(c) // during an election the views have other forms
			if i < 2 {
				c.Pools = []string{filepath.Join(filepath.Dir(c.State), markup)}
			}
		}})
	mailer, err := net.Listen("tcp", "127.0.0.1:0") // no mail is sent there: the receivers are refused
	if err != nil {
		t.Fatal(err)
	}
	defer mailer.Close()
	b := open(t)
	b.logIn(c, 0)
	b.call("POST", "/v1/users", `{"name":"anna","role":"admin","password":"correct horse battery"}`)
	b.call("POST", "/v1/hosts", `{"name":"esx1","iqns":["iqn.2026-11.example:esx1"]}`)
	b.call("POST", "/v1/shares", `{"name":"files","size":67108864,"replicas":2}`)
	for name, replicas := range map[string]int{"used": 1, "spare": 2, "gone": 2} {
		b.call("POST", "/v1/volumes", fmt.Sprintf(`{"name":%q,"size":67108864,"replicas":%d}`, name, replicas))
	}
	b.call("POST", "/v1/luns", `{"volume":"used","initiators":["iqn.2026-11.example:pve1"]}`)
	b.call("DELETE", "/v1/volumes/gone", `{}`)
	b.call("POST", "/v1/volumes/used/labels", fmt.Sprintf(`{"note":%q}`, markup))
	b.call("POST", "/v1/snapshots", fmt.Sprintf(`{"volumes":["used"],"name":"one","note":%q}`, markup))
	b.press("Volumes")
	b.sees("spare", "used", "gone") // the page updates itself every few seconds

	f := forms{browser: b, tries: tries("smtps://" + mailer.Addr().String()), met: map[string]bool{}}
	seen := []string{"#/", "#/repairs/add-repository"} // a restore has the same forms, with fewer fields

	// No link leads here, because the guide offers only a machine that has just joined as the successor of a node.
	seen = append(seen, "#/repairs/replace-node?node=node2&by=node1")

	for i := 0; i < len(seen); i++ {
		f.view(seen[i])
		links := b.list(`[...document.querySelectorAll('#top nav a')].map(a => a.hash)`)
		for _, c := range b.controls("a, [aria-haspopup=menu]") {
			links = append(links, c.Href)
		}

		for _, link := range links {
			isKnown := slices.ContainsFunc(seen, func(s string) bool { return stepOf(s) == stepOf(link) })
			if strings.HasPrefix(link, "#/") && !isKnown {
				seen = append(seen, link)
			}
		}
	}
	for key := range f.tries {
		if !f.met[key] {
			t.Errorf("no view has a form %q", key)
		}
	}
	if !slices.Contains(seen, "#/volumes/used") || !slices.Contains(seen, "#/shares/files") || len(seen) < 11 {
		t.Errorf("views are missing: %q", seen)
	}
	b.guestDisk()
}

// choices matches what the address of a guide is about.
var choices = regexp.MustCompile(`\b(pool|volume|from|name)=[^&]*`)

// stepOf returns the same text for the addresses that show a step of a guide for different things.
func stepOf(address string) string { return choices.ReplaceAllString(address, "$1") }

// forms tests all forms of the page.
type forms struct {
	*browser
	tries map[string][]try
	met   map[string]bool // the forms and dialogs that were tried already
}

// view tests all forms of a view, including those in dialogs.
func (f *forms) view(address string) {
	f.t.Helper()
	f.goesTo(address)
	if address == "#/volumes/used?tab=snapshots" {
		f.sees(markup, "one") // the notes of the volume and of its snapshot
	}
	for _, key := range f.list(`[...document.querySelectorAll('main form')].map(e => e.dataset.keep)`) {
		f.form(address, key)
	}
	f.eachDialog(address, f.met, func(control) {
		for _, key := range f.list(`[...document.querySelectorAll('dialog[open] form')].map(e => e.dataset.keep)`) {
			f.form(address, key)
		}
	})
	f.until("text that stays text", `!document.querySelector('.typed')`)
}

// form types invalid input into one form.
func (f *forms) form(address, key string) {
	f.t.Helper()
	at := fmt.Sprintf(`document.querySelector('form[data-keep="' + CSS.escape(%q) + '"]')`, key)
	fields := f.list(`[...` + at + `.querySelectorAll('input:not([type=checkbox], [type=radio], [type=file]), textarea')]
		.filter(e => e.name !== 'confirm' || e.checkVisibility()).map(e => e.name)`) // a name to type, if hosts are connected
	kind := ""
	for k := range f.tries {
		if (key == k || strings.HasPrefix(key, k+"-")) && len(k) > len(kind) {
			kind = k
		}
	}
	if kind == "" {
		kind = key // so that each form without tries is reported
	}
	if len(fields) == 0 || f.met[kind] {
		return
	}
	f.met[kind] = true

	typedPath := at + `.querySelector('[type=radio][value=typed]')`
	if f.list(`[String(!!` + typedPath + `?.checkVisibility())]`)[0] == "true" {
		f.clicks("choosing no blank disk of this machine", "%s", typedPath)
	}

	reported := map[string]bool{}
	for _, try := range f.tries[kind] {
		for field := range try.errors {
			reported[field] = true
		}
		if len(try.types) == 0 {
			continue
		}
		types, err := json.Marshal(try.types)
		if err != nil {
			f.t.Fatal(err)
		}
		f.until("typing into "+key, "%s", `(() => {
			const f = `+at+`
			for (const [name, value] of Object.entries(`+string(types)+`)) {
				f.elements[name][f.elements[name].type === 'checkbox' ? 'checked' : 'value'] = value
				f.elements[name].dispatchEvent(new Event('input', {bubbles: true}))
			}
			return true
		})()`)
		f.clicks("sending "+key, `%s.querySelector('[type=submit]')`, at)
		f.until("an answer of "+key, "%s", `!`+at+`.querySelector('[type=submit]').disabled`)
		for field, text := range try.errors {
			got := f.list(`[` + at + `.elements[` + fmt.Sprintf("%q", field) + `].wrong.textContent]`)[0]
			if text == namedBelow {
				got, text = f.list(`[` + at + `.innerText]`)[0], field+": "
			}
			if got == "" || !strings.Contains(got, text) {
				f.t.Errorf("%s, %s: %q in %s: %q is said there; the form says: %q", address, key,
					fmt.Sprintf("%.40s", try.types[field]), field, got, f.list(`[`+at+`.innerText]`))
			}
		}
	}
	for _, field := range fields {
		if !reported[field] {
			f.t.Errorf("%s, %s: nothing wrong is typed into %s", address, key, field)
		}
	}
}
