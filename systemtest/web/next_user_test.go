package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const usersPassword = "correct horse battery"

func (b *browser) logsInAs(user string) {
	b.t.Helper()

	b.types("User", user)
	b.types("Password or token", usersPassword)
	b.press("Log in")
	b.until(user+" to be logged in", `!document.querySelector('.login') &&
		!!document.querySelector('.who')?.textContent.startsWith(%q)`, user)
}

// leavesTraces puts something of the present user into a dialog, the address, and the memory of the scripts.
// It returns the token that the dialog shows.
func (b *browser) leavesTraces(name string) string {
	b.t.Helper()

	b.until("opening the users", `(location.hash = '#/settings?tab=users', true)`)
	b.press("Add an API token…")
	b.types("Name", name)
	b.press("Add token")
	b.sees("Copy the token now.")

	return b.list(`Promise.resolve().then(() => {
		window.trace = true
		return [document.querySelector('dialog').innerText.match(/pmsapp-token\S+/)[0]]
	})`)[0]
}

// tracesScript names what is left of leavesTraces.
const tracesScript = `Object.entries({
	'a dialog': document.querySelector('dialog'),
	'the token': document.documentElement.outerHTML.includes(%q),
	'the address': location.hash.includes('users'),
	'the memory of the scripts': window.trace,
}).filter(([, isLeft]) => isLeft).map(([name]) => name)`

func TestNextUserFindsNothingOfTheFormerOne(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	s := testsite.New(t, testsite.Options{Nodes: 1})
	s.Succeeds(s.Client().AddUser(s.Ctx, api.NewUser{Name: "rita", Role: "read-only", Password: usersPassword}))
	s.Succeeds(s.Client().AddUser(s.Ctx, api.NewUser{Name: "anna", Role: "admin", Password: usersPassword}))
	address := "https://" + s.Nodes[0].Config.Address.API

	expire := func(b *browser) {
		s.Run("user sessions anna --end")
		b.sees("Your session has expired, or was ended.")
	}

	for name, leave := range map[string]func(*browser){
		"expiry": func(b *browser) {
			expire(b)
			b.look("expired session")
			b.logsInAs("rita")
		},
		"logout": func(b *browser) {
			b.closes("Close")
			b.press("Log out")
			b.logsInAs("rita")
		},
		"other-tab": func(b *browser) {
			b.until("hiding the tab", `!!Object.defineProperty(document, 'hidden', {value: true})`)
			s.Run("user sessions anna --end")

			tab, closeTab := chromedp.NewContext(b.ctx)
			testsite.Must(b.t, chromedp.Do(tab, chromedp.Navigate(address)))
			(&browser{t: b.t, ctx: tab}).logsInAs("rita")
			closeTab()

			b.until("the next user", `!!document.querySelector('.who')?.textContent.startsWith('rita')`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := open(t)
			b.do("opening the page", chromedp.Navigate(address))
			b.logsInAs("anna")
			token := b.leavesTraces(name)

			leave(b)
			b.savePicture("next user after "+name, chromedp.FullScreenshot(100))

			if traces := b.list(fmt.Sprintf(tracesScript, token)); len(traces) > 0 {
				t.Errorf("expected nothing of the former user, got %q", traces)
			}
		})
	}

	t.Run("same user", func(t *testing.T) {
		b := open(t)
		b.do("opening the page", chromedp.Navigate(address))
		b.logsInAs("anna")
		token := b.leavesTraces("same-user")

		expire(b)
		if page := b.list(`[document.documentElement.outerHTML]`)[0]; strings.Contains(page, token) {
			t.Error("expected no token behind the login, but the document has it")
		}

		b.logsInAs("anna")
		b.until("the former dialog", `!!document.querySelector('dialog:modal')?.innerText.includes(%q)`, token)
		b.closes("Close")
	})
}
