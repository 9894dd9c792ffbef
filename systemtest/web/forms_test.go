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

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// markup is an input that would become an element of the page if it was not escaped. It must be shown as text.
const markup = "<img class=typed src=x>"

// try is one attempt to fill in a form. types has the input by field name, and says has the error that must be shown
// at a field.
type try struct{ types, says map[string]string }

type said = map[string]string

// tries returns invalid input for every form of the page with text fields, by the beginning of the form's key. The
// entry "free" marks a field that accepts every input. server is a valid address for a mail receiver.
func tries(server string) map[string][]try {
	long, letters := strings.Repeat("x", 1<<14), "Only letters, digits and - _ . are allowed"
	const password = "At least 12 characters"
	const noAddress = "neither an address nor a network"
	return map[string][]try{
		"create": {{said{"name": markup, "size": "100", "access": "some", "initiators": "pve1"},
			said{"name": letters, "size": "a number with a unit", "initiators": `"pve1" is not the name of an initiator`}},
			{said{"size": "64M", "initiators": ""}, said{"initiators": "Name at least one host"}},
			{said{"name": "other", "initiators": "iqn.2026-11.example:a", "chap_user": markup, "chap_secret": "short"},
				said{"chap_secret": password}},
			{said{}, said{"chap_user": "free"}},
			{said{"chap_user": "", "addresses": "pve1"}, said{"addresses": noAddress}},
			{said{"name": "used", "access": "none"}, said{"name": "used"}},
			{said{"name": "large", "size": "60T"}, said{"size": "The largest size that fits now is"}}},
		"export": {{said{"initiators": markup}, said{"initiators": "is not the name of an initiator"}},
			{said{"initiators": ""}, said{"initiators": "Name at least one host"}},
			{said{"chap_user": "a", "chap_secret": "short"}, said{"chap_secret": password}},
			{said{"initiators": "iqn.2026-11.example:pve1", "chap_user": "", "addresses": "pve1"},
				said{"addresses": noAddress}},
			{said{}, said{"chap_user": "free"}}},
		"space":           {{said{"times": "much"}, said{"times": "Type a number"}}},
		"snapshot-export": {{said{"addresses": "pve1"}, said{"addresses": noAddress}}},
		"add-homes":       {{said{"home0": markup, "home1": ""}, said{"home0": "IPv4 address", "home1": "required"}}},
		"host-addresses":  {{said{"addresses": markup}, said{"addresses": noAddress}}},
		"group-member": {{said{"group": "", "member": ""},
			said{"group": "required", "member": "required", "addresses": "Name at least one"}},
			{said{"group": "esx", "member": "esx1", "addresses": "esx1"}, said{"addresses": noAddress}}},
		"size": {{said{"size": "much"}, said{"size": "a number with a unit"}},
			{said{"size": "1M"}, said{"size": "can only become larger"}},
			{said{"size": "60T"}, said{"size": "The largest size that fits now is"}}},
		"labels":       {{said{"note": long}, said{"note": "note"}}},
		"rename":       {{said{"name": markup}, said{"name": letters}}, {said{"name": "files"}, said{"name": "files"}}},
		"delete":       {{said{"confirm": "another"}, said{"confirm": "Type "}}},
		"restore":      {{said{"as": markup}, said{"as": letters}}, {said{"as": "used"}, said{"as": "used"}}},
		"snapshot-set": {{said{"note": long}, said{"note": "note"}}},
		"snapshot-new": {{said{"name": markup}, said{"name": "Only letters, digits and _"}},
			{said{"name": "x", "note": long}, said{"note": "note"}}},
		"schedule": {{said{"name": markup, "volumes": ""},
			said{"name": "Only letters, digits and _", "volumes": "Type at least one"}},
			{said{"name": "nightly", "volumes": markup}, said{"volumes": "img"}},
			{said{"volumes": "used", "zone": markup}, said{"zone": "img"}},
			{said{"zone": "UTC", "keep_last": "1000"}, said{"keep_last": "keep-last is from 0 to"}},
			{said{}, said{"at": "free", "keep_hourly": "free", "keep_daily": "free", "keep_weekly": "free",
				"keep_monthly": "free", "keep_yearly": "free"}}},
		"back":  {{said{"confirm": "another"}, said{"confirm": "Type "}}},
		"clone": {{said{"name": markup}, said{"name": letters}}, {said{"name": "used"}, said{"name": "used"}}},
		"create-share": {{said{"name": markup, "size": "much"}, said{"name": letters, "size": "a number with a unit"}},
			{said{"users": "owner", "owner": "anna", "mode": "rwx"}, said{"owner": "Type numbers", "mode": "digits"}}},
		"owner": {{said{"owner": "anna", "mode": "rwx"}, said{"owner": "Type numbers", "mode": "digits"}}},
		"rules": {{said{"clients": ""}, said{"clients": "Type at least one"}},
			{said{"clients": markup}, said{"clients": "img"}}},
		"add-host": {{said{"name": "", "iqns": markup}, said{"name": "required", "iqns": "is not the name of an " +
			"initiator"}},
			{said{"name": "a", "iqns": "iqn.2026-11.example:a", "chap_user": "a", "chap_secret": "short"},
				said{"chap_secret": password}},
			{said{}, said{"chap_user": "free"}},
			{said{"name": markup, "chap_user": ""}, said{"name": "img"}},
			{said{"name": "a", "addresses": "@none"}, said{"addresses": "no address group"}}},
		"pool": {{said{"path": "srv"}, said{"path": "Type the whole path"}},
			{said{"path": "/" + markup + "/that/is/not/there"}, said{"path": "img"}},
			{said{"class": markup}, said{"class": "lower-case letters"}}},
		"set-pool-class": {{said{"class": markup}, said{"class": "lower-case letters"}}},
		"replace-pool":   {{said{"by": "srv"}, said{"by": "Type the whole path"}}},
		"rights":         {{said{"lock_days": "ever"}, said{"lock_days": "Type a number"}}},
		"remove-node":    {{said{"confirm": "another"}, said{"confirm": "Type "}}},
		"replace-node":   {{said{"confirm": "another"}, said{"confirm": "Type "}}},
		"sftp-server":    {{said{"address": "sftp://u:secret@nas/a"}, said{"address": "without a password"}}},
		"repository-directory": {{said{"name": markup, "address": "usb", "limit": "fast"},
			said{"name": "Only letters", "address": "/mnt/usb1", "limit": "with a unit"}},
			{said{}, said{"passphrase": "free"}}},
		"repository-s3": {{said{"name": markup, "address": "s3://id:secret@host/b", "lock_days": "x", "limit": "fast"},
			said{"name": "Only letters", "address": "without a password", "key_id": "required",
				"secret_key": "required", "lock_days": "Type a number", "limit": "with a unit"}},
			{said{}, said{"passphrase": "free", "ca": "free"}}},
		"access":   {{said{"name": markup}, said{"name": "img"}}},
		"proxmox":  {{said{"name": ""}, said{"name": "required"}}, {said{"name": markup}, said{"name": "img"}}},
		"password": {{said{"password": "short"}, said{"password": password}}},
		"timeout":  {{said{"value": "soon"}, said{"value": "soon"}}},
		"receiver": {{said{"mail": ""}, said{"mail": "required", "to": "required", "password": "required"}},
			{said{"mail": "ftp://mail", "to": "ops@example.com", "password": "x"}, said{"mail": "begins with"}},
			{said{"mail": server, "to": markup}, said{"to": "img"}},
			{said{"to": "ops@example.com", "login": "oauth", "token_url": "login"},
				said{"client_id": "required", "client_secret": "required"}},
			{said{"client_id": "app", "client_secret": "x"}, said{"token_url": "https://HOST/PATH"}},
			{said{"login": "none", "more": "on", "from": markup}, said{"from": "img"}},
			{said{"name": markup}, said{"name": "img"}},
			{said{"name": "", "own_ca": "on", "ca": markup}, said{"ca": "no certificate"}},
			{said{"form": "slack", "slack": "chat"}, said{"slack": "begins with"}},
			{said{"form": "ntfy", "ntfy": "chat"}, said{"ntfy": "begins with"}},
			{said{"form": "matrix"}, said{"matrix": "required", "room": "required", "token": "required"}},
			{said{"form": "webhook", "key": ""}, said{"webhook": "required", "key": "required"}},
			{said{}, said{"user": "free", "either": "free", "refresh_token": "free"}}},
		"user": {{said{"name": "", "password": "short"}, said{"name": "required", "password": password}},
			{said{"name": markup, "password": "correct horse battery"}, said{"name": "img"}}},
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
	for i := 0; i < len(seen); i++ {
		f.view(seen[i])
		for _, link := range b.list(`[...document.querySelectorAll('nav a, main a')].map(a => a.getAttribute('href'))`) {
			if !slices.ContainsFunc(seen, func(s string) bool { return stepOf(s) == stepOf(link) }) {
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
	met   map[string]bool // the forms that were tried already
}

// view tests all forms of a view, including those in folded sections and in dialogs.
func (f *forms) view(address string) {
	f.t.Helper()
	f.until("opening "+address, `(document.title = '', location.hash = %q, true)`, address)
	f.until("showing "+address, `document.title && !/Loading/.test(document.getElementById('main').innerText) && (() => {
		for (const d of document.querySelectorAll('main details.fold, .rare')) d.open = true
		return [...document.querySelectorAll('main details.fold')].every(d => d.children.length > 1)
	})()`)
	if address == "#/volumes/used" {
		f.sees(markup, "one") // the notes of the volume and of its snapshot
	}
	for _, key := range f.list(`[...document.querySelectorAll('main form')].map(e => e.dataset.keep)`) {
		f.form(address, key)
	}
	const asks = `[...document.querySelectorAll('main button')].filter(e => e.checkVisibility() && /…$/.test(e.innerText))`
	for i := range f.list(asks + `.map(e => e.innerText)`) {
		f.until("asking", "%s", fmt.Sprintf(`(%s[%d].click(), true)`, asks, i))
		f.until("a question", `!!document.querySelector('dialog[open] [type=submit]:enabled')`)
		for _, key := range f.list(`[...document.querySelectorAll('dialog[open] form')].map(e => e.dataset.keep)`) {
			f.form(address, key)
		}
		f.closes("Cancel")
	}
	f.until("text that stays text", `!document.querySelector('.typed')`)
}

// form types invalid input into one form.
func (f *forms) form(address, key string) {
	f.t.Helper()
	at := fmt.Sprintf(`document.querySelector('form[data-keep="' + CSS.escape(%q) + '"]')`, key)
	fields := f.list(`[...` + at + `.querySelectorAll('input:not([type=checkbox], [type=radio]), textarea')]
		.filter(e => e.name !== 'confirm' || e.checkVisibility()).map(e => e.name)`) // a name to type, if hosts are connected
	kind := ""
	for k := range f.tries {
		if (key == k || strings.HasPrefix(key, k+"-")) && len(k) > len(kind) {
			kind = k
		}
	}
	if len(fields) == 0 || f.met[kind] {
		return
	}
	f.met[kind] = true
	told := map[string]bool{}
	for _, try := range f.tries[kind] {
		for field := range try.says {
			told[field] = true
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
			f.querySelector('[type=radio][value=typed]')?.click() // and not a blank disk of this machine
			for (const [name, value] of Object.entries(`+string(types)+`)) {
				f.elements[name][f.elements[name].type === 'checkbox' ? 'checked' : 'value'] = value
				f.elements[name].dispatchEvent(new Event('input', {bubbles: true}))
			}
			f.requestSubmit()
			return true
		})()`)
		f.until("an answer of "+key, "%s", `!`+at+`.querySelector('[type=submit]').disabled`)
		for field, text := range try.says {
			got := f.list(`[` + at + `.elements[` + fmt.Sprintf("%q", field) + `].wrong.textContent]`)[0]
			if got == "" || !strings.Contains(got, text) {
				f.t.Errorf("%s, %s: %q in %s: %q is said there; the form says: %q", address, key,
					fmt.Sprintf("%.40s", try.types[field]), field, got, f.list(`[`+at+`.innerText]`))
			}
		}
	}
	for _, field := range fields {
		if !told[field] {
			f.t.Errorf("%s, %s: nothing wrong is typed into %s", address, key, field)
		}
	}
}

// list evaluates a JavaScript expression that returns a list of texts.
func (b *browser) list(expression string) []string {
	b.t.Helper()
	all, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](expression))
	if err != nil {
		b.t.Fatalf("%v: %s", err, expression)
	}
	return all
}
