package web

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

//go:embed testdata/submit_form.js
var submitFormScript string

// validTexts has what is typed into the fields, by their names, or by the first word of a form's key and the name.
func validTexts() fieldTexts {
	return fieldTexts{"name": "fresh", "as": "fresh", "size": "128M", "note": "it's a note", "text": "a text",
		"initiators": "iqn.2026-11.test:other", "iqns": "iqn.2026-11.test:other", "addresses": "192.0.2.7",
		"clients": "192.0.2.0/24", "chap_user": "anna", "chap_secret": officePassword, "password": officePassword,
		"path": "/srv/new", "by": "/srv/new", "class": "ssd", "room": "attic", "limit": "50", "times": "3",
		"volumes": "data-1", "group": "esx", "member": "esx2", "owner": "1000:1000", "mode": "770", "quota": "1G",
		"size size": "1G", "quota limit": "20G", "quota user": "1000",
		"lock_days": "7", "keep_last": "5", "value": "20s"}
}

// otherCommands has the forms whose command makes another first call, by the beginning of their keys, with the reason.
// Such a command only has to be valid, like a line of several commands.
func otherCommands() map[string]string {
	return map[string]string{
		"download":   "each makes a snapshot with a random name",
		"join-disks": "the machine has no disk to choose",
		"rule-end":   "the command has a call of its own for a single client",
	}
}

// TestEachFormSendsWhatItsCommandDoes submits the forms of all views, and runs what each shows under "As a command".
// The changes of both are only recorded.
func TestEachFormSendsWhatItsCommandDoes(t *testing.T) {
	t.Parallel()

	o := newFurnishedOffice(t)
	o.do("opening the page", chromedp.Navigate("https://"+o.Nodes[0].Config.Address.API))
	o.sees("Overview")
	o.do("loading the script", chromedp.Evaluate[chromedp.Void](submitFormScript))

	c := comparison{office: o, shell: newRecordingShell(o), names: o.namesByID(), met: map[string]bool{}}
	seen := []string{"#/"}

	for i := 0; i < len(seen); i++ {
		o.goesTo(seen[i])
		c.compareForms("main")
		o.eachDialog(seen[i], c.met, func(control) { c.compareForms("dialog[open]") })

		links := o.list(`[...document.querySelectorAll('#top nav a')].map(a => a.hash)`)
		for _, link := range o.controls("a, [aria-haspopup=menu]") {
			links = append(links, link.Href)
		}

		for _, link := range links {
			isKnown := slices.ContainsFunc(seen, func(s string) bool { return kindOfView(s) == kindOfView(link) })
			if strings.HasPrefix(link, "#/") && !isKnown {
				seen = append(seen, link)
			}
		}
	}

	t.Logf("%d commands were compared", c.count)
	if c.count < 120 {
		t.Errorf("expected at least 120 commands, got %d", c.count)
	}
}

// choiceValues matches what the address of a guide has chosen.
var choiceValues = regexp.MustCompile(`\b(tab=[^&]*)|=[^&]*`)

// kindOfView is the same for the pages of different subjects of one kind.
func kindOfView(address string) string {
	path, query, _ := strings.Cut(address, "?")
	if parts := strings.Split(path, "/"); len(parts) > 2 && parts[1] != "repairs" {
		path = fmt.Sprint(parts[1], len(parts))
	}

	return path + "?" + choiceValues.ReplaceAllString(query, "$1")
}

type comparison struct {
	office
	shell *recordingShell
	names *strings.Replacer
	met   map[string]bool // the dialogs, forms and commands that were tried
	count int
}

func (c *comparison) compareForms(within string) {
	texts, err := json.Marshal(validTexts())
	c.Must(err)

	keys := c.list(fmt.Sprintf(`[...document.querySelectorAll('%s form')].map(e => e.dataset.keep)`, within))
	for _, key := range keys {
		if c.met[key] {
			continue
		}
		c.met[key] = true

		for _, isFull := range []bool{false, true} {
			sent := c.list(fmt.Sprintf(`submitForm(%q, %t, %s)`, key, isFull, texts))
			if len(sent) == 0 {
				c.t.Logf("the form %s has sent nothing", key)
			} else if command := sent[0]; strings.HasPrefix(command, "pmsapp ") && !c.met[command] {
				c.met[command] = true
				c.compare(key, command, change{sent[1], sent[2], sent[3]})
			}
		}
	}
}

func (c *comparison) compare(key, command string, sent change) {
	made, output := c.shell.firstChange(command, "")
	if strings.Contains(output, "Usage:") {
		c.t.Errorf("form %s: expected a valid command, got %s\n%.300s", key, command, output)
		return
	}

	isOfForm := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	if slices.ContainsFunc(slices.Collect(maps.Keys(otherCommands())), isOfForm) ||
		strings.Contains(command, " && ") || strings.Contains(command, "\n") {
		return
	}

	if made.method == "" {
		made, _ = c.shell.firstChange(command, "--yes")
	}

	c.count++
	if want, got := sent.describe(c.names), made.describe(c.names); got != want {
		c.t.Errorf("form %s: %s\nexpected %s\ngot      %s\n%.200s", key, command, want, got, output)
	}
}

// namesByID replaces the ids of volumes, snapshots and pools, because a call may have either.
func (o office) namesByID() *strings.Replacer {
	return strings.NewReplacer(o.list(`(async () => {
		const get = path => fetch('/v1/' + path).then(r => r.json()), {volumes, nodes} = await get('status')
		const snapshots = await Promise.all(volumes.map(v => get('volumes/' + v.name + '/snapshots')))
		const all = [volumes, snapshots, nodes.map(n => n.pools), await get('trash')].flat(2)
		return all.flatMap(x => [x.id, x.name ?? x.path])
	})()`)...)
}

// change is a call that is no GET.
type change struct{ method, path, body string }

// oneSetting matches the calls that the command line combines in one.
var oneSetting = regexp.MustCompile(`^(/v1/volumes/[^/]+)/(labels|class|server|use|durability)$`)

// describe is the same for changes with the same meaning.
func (c change) describe(names *strings.Replacer) string {
	address, _ := url.Parse(names.Replace(c.path))
	query := strings.ReplaceAll(address.Query().Encode(), "=true", "=1")

	body := map[string]any{}
	json.Unmarshal([]byte(names.Replace(c.body)), &body) // Many calls have no body.

	if client, isSingle := body["client"]; isSingle {
		body["clients"] = []any{client}
	}

	if name, _ := body["as"].(string); strings.Contains(address.Path, "/"+name+"/") {
		delete(body, "as")
	}

	defaults := map[string]any{"durability": "disk", "logical_block": 512.0, "paths": "virtual",
		"expect_seconds": 14400.0}
	maps.DeleteFunc(body, func(key string, value any) bool {
		return key == "client" || key == "dry_run" || reflect.DeepEqual(value, defaults[key])
	})

	return fmt.Sprint(c.method, " ", oneSetting.ReplaceAllString(address.Path, "$1/settings"), " ", query, " ",
		withoutEmptyValues(body))
}

func withoutEmptyValues(object map[string]any) map[string]any {
	for key, value := range object {
		if inner, isObject := value.(map[string]any); isObject {
			object[key] = withoutEmptyValues(inner)
		}
	}

	maps.DeleteFunc(object, func(_ string, value any) bool {
		return slices.Contains([]string{"", "0", "false", "<nil>", "[]", "map[]"}, fmt.Sprint(value))
	})

	return object
}

// recordingShell runs commands against a proxy that lets them read from the cluster, and refuses all changes.
type recordingShell struct {
	t       *testing.T
	env     []string
	changes chan change
}

func newRecordingShell(o office) *recordingShell {
	token, err := os.ReadFile(o.TokenFile())
	o.Must(err)

	s := &recordingShell{t: o.t, changes: make(chan change, 100)}
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: o.Nodes[0].Config.Address.API})
	node.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}

	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
			node.ServeHTTP(w, r)

			return
		}

		body, _ := io.ReadAll(r.Body)
		s.changes <- change{r.Method, r.URL.RequestURI(), string(body)}
		api.Refuse(w, api.Errorf(api.ErrInvalid, "", "only recorded"))
	}))

	// A token names the certificate that its client accepts.
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	o.Must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
		NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	o.Must(err)
	authority, err := x509.ParseCertificate(der)
	o.Must(err)

	proxy.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der, der}, PrivateKey: key}}}
	proxy.StartTLS()
	o.t.Cleanup(proxy.Close)

	tokenFile := filepath.Join(o.t.TempDir(), "token")
	o.Must(os.WriteFile(tokenFile, []byte(api.MakeToken(authority)), 0o600))
	s.env = []string{"PROGRAM=" + program.Build(o.t), "PMSAPP_TOKEN_FILE=" + tokenFile,
		"PMSAPP_API=" + proxy.Listener.Addr().String(), "PMSAPP_CONFIG=" + o.Nodes[0].File}

	return s
}

// firstChange runs a command with one more option, and answers each question for a secret.
func (s *recordingShell) firstChange(command, option string) (first change, output string) {
	run := exec.CommandContext(s.t.Context(), "/bin/sh", "-c", `pmsapp() { "$PROGRAM" "$@" `+option+`; }; `+command)
	run.Env, run.Dir, run.Stdin = s.env, s.t.TempDir(), strings.NewReader(officePassword+"\n")
	out, _ := run.CombinedOutput() // It fails, because its change is refused.

	for len(s.changes) > 0 {
		c := <-s.changes
		if first.method == "" {
			first = c
		}
	}

	return first, string(out)
}
