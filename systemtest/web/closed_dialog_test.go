package web

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/web"
)

// closingScript is the template for a test case. It returns the names of the steps that ran, and of the open dialogs.
const closingScript = `(async () => {
	const shared = name => import(new URL(name, document.querySelector('script[src$="/begin.js"]').src))
	const {box, reopen} = await shared('form.js')
	const {bulkAction} = await shared('bulk_action.js')
	const closeEvent = new Promise(done => addEventListener('close', () => setTimeout(done), {capture: true}))
	const ran = []

	const close = () => document.querySelector('dialog').close()
	const submit = (steps, options) => {
		bulkAction('bulk', [], steps, {key: 'bulk', button: 'Start', atOnce: 1, ...options})
		document.querySelector('dialog form').requestSubmit()
	}

	%s
	await closeEvent

	return [...ran, ...[...document.querySelectorAll('dialog:modal')].map(d => 'dialog ' + d.ariaLabel)]
})()`

// Chromium fires the close event of a dialog only with the next frame. A response of the API can arrive before that.
func TestDialogCountsAsClosedAtOnce(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	page, err := web.New(&leader{requests: map[string]string{}, responses: map[string]string{
		"/v1/login": `{"name":"the admin token","role":"admin"}`, "/v1/events": "[]", "/v1/status": sampleStatus}})
	if err != nil {
		t.Fatal(err)
	}

	server := httptest.NewTLSServer(page)
	t.Cleanup(server.Close)

	b := open(t)
	b.do("opening the page", chromedp.Navigate(server.URL))
	b.sees("Log out")

	for _, c := range []struct {
		name, statements string
		want             []string
	}{
		{"a result is shown", `
			const dialog = box('result')
			close()
			reopen(dialog)`, []string{"dialog result"}},
		{"no further step begins", `
			submit([{name: 'a', run: async () => close()}, {name: 'b', run: async () => ran.push('b')}])`, nil},
		{"steps that belong together do not begin", `
			submit([{name: 'a', check: () => Promise.resolve().then(close), run: async () => ran.push('a')}],
				{together: 'Some are done.'})`, nil},
		{"a failed step is shown", `
			submit([{name: 'a', run: () => Promise.reject(new Error()).finally(close)}])`, []string{"dialog bulk"}},
	} {
		if got := b.list(fmt.Sprintf(closingScript, c.statements)); !slices.Equal(got, c.want) {
			t.Errorf("%s: expected %q, got %q", c.name, c.want, got)
		}

		b.escapes()
	}
}
