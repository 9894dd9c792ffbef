package web

import (
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/web"
)

// The first event has a mark that would make a browser show "iqn.evil" followed by "exe.pdf".
const markedEvents = `[{"index":1,"time":"2027-01-01T10:00:00Z","kind":"login-refused","level":"warning",
	"text":"the login of iqn.evil\u202efdp.exe was refused"}]`

const commandsScript = `(async () => {
	const shared = name => import(new URL(name, document.querySelector('script[src$="/begin.js"]').src))
	const {line} = await shared('parts.js')
	const {shell} = await shared('format.js')

	return [
		'pmsapp snapshot rollback vm1 ' + shell('--yes') + ' --discard-current',
		'pmsapp snapshot restore s monday --path ' + shell('-a b') + ' --delete && pmsapp schedule run ' + shell('-x'),
		'pmsapp snapshot restore s monday --path ' + shell('a\u202eb'),
	].map(command => line(command).querySelector('code').textContent)
})()`

func TestTextStaysText(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	page, err := web.New(&leader{requests: map[string]string{}, responses: map[string]string{
		"/v1/login": `{"name":"the admin token","role":"admin"}`, "/v1/events": markedEvents, "/v1/status": sampleStatus}})
	if err != nil {
		t.Fatal(err)
	}

	server := httptest.NewTLSServer(page)
	t.Cleanup(server.Close)

	b := open(t)
	b.do("opening the events", chromedp.Navigate(server.URL+"/#/events"))
	b.sees(`iqn.evil\u202efdp.exe was refused`)

	want := []string{
		`pmsapp snapshot rollback vm1 --discard-current -- '--yes'`,
		`pmsapp snapshot restore s monday --path='-a b' --delete && pmsapp schedule run -- '-x'`,
		`pmsapp snapshot restore s monday --path 'a'$'\u202e''b'`,
	}
	if got := b.list(commandsScript); !slices.Equal(got, want) {
		t.Errorf("expected the commands %q, got %q", want, got)
	}
}
