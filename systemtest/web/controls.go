package web

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// control is a button or a link of the view, or an entry in one of its menus.
type control struct {
	Text        string `json:"text"`
	Href        string `json:"href"`
	Menu        string `json:"menu"`  // the subject of its menu
	Place       string `json:"place"` // the title of its table or section
	OpensDialog bool   `json:"opens_dialog"`
}

// placeOf is a function that names the selection, the table or the section of an element.
const placeOf = `(e => e.closest('.selection') ? 'selection in ' + e.closest('.list').dataset.key
	: (e.closest('table')?.caption ?? e.closest('section')?.querySelector('h2'))?.textContent ?? '')`

// controlsScript lists the elements with the selector %q. It replaces the button of a menu by the menu's entries.
const controlsScript = `[...document.querySelector('main').querySelectorAll(%q)].flatMap(e => {
	const describe = (x, menu) => ({text: x.textContent, href: x.getAttribute('href') ?? '', menu, place: ` + placeOf + `(e),
		opens_dialog: x.ariaHasPopup === 'dialog' && x.checkVisibility()})
	if (e.ariaHasPopup !== 'menu') return describe(e, '')

	e.onclick({currentTarget: e})
	const menu = document.querySelector('.menu:popover-open')
	const entries = [...menu.children].map(x => describe(x, e.ariaLabel.replace('More actions for ', '')))
	menu.hidePopover()
	return entries
})`

func (b *browser) controls(selector string) []control {
	b.t.Helper()

	all, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]control](fmt.Sprintf(controlsScript, selector)))
	if err != nil {
		b.t.Fatalf("listing the controls: %v", err)
	}

	return all
}

// actions returns the texts of all that the view offers, apart from the controls of lists and charts.
func (b *browser) actions() (texts []string) {
	b.t.Helper()

	for _, c := range b.controls(`:is(button, .button, form, a[download], .guides b):not(
		:is(.history, .ranges, .trace, .line, thead, .tools) *)`) {
		texts = append(texts, c.Text)
	}

	return texts
}

// offersTimes waits until the view and its menus have so many controls with a text.
func (b *browser) offersTimes(text string, want int) {
	b.t.Helper()
	b.until(fmt.Sprintf("%q %d times", text, want), controlsScript+`.filter(c => c.text === %q).length === %d`,
		"button, .button", text, want)
}

// tab opens a tab of the page.
func (b *browser) tab(name string) {
	b.t.Helper()
	b.clicks("opening the tab "+name, `document.querySelector('.tabs [data-key=%q]')`, name)
	b.until("the tab "+name, `document.querySelector('.tabs [aria-current]').dataset.key === %q`, name)
}

// opensMenu opens the menu of a subject, which is that of the page or of a row.
func (b *browser) opensMenu(subject string) {
	b.t.Helper()
	b.clicks("opening the menu of "+subject,
		`[...document.querySelectorAll('button')].find(e => e.ariaLabel === 'More actions for ' + %q)`, subject)
}

// chooses presses an entry in the menu of a subject.
func (b *browser) chooses(subject, entry string) {
	b.t.Helper()
	b.opensMenu(subject)
	b.clicks("choosing "+entry,
		`[...document.querySelectorAll('.menu:popover-open > *')].find(e => e.textContent === %q)`, entry)
}

// keys presses keys one after the other.
func (b *browser) keys(keys string) {
	b.t.Helper()
	b.do(fmt.Sprintf("pressing the keys %q", keys), chromedp.KeyEvent(keys))
}

// pressesEnter presses Enter as a keyboard does. chromedp sends the character as an event of its own, which arrives
// even if the page has cancelled the key, and so submits a form that the key has just opened.
func (b *browser) pressesEnter() {
	b.t.Helper()

	const virtualKeyCode = 13

	up := input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyUp, Key: "Enter", Code: "Enter",
		WindowsVirtualKeyCode: virtualKeyCode}
	down := up
	down.Type, down.Text = input.DispatchKeyEventTypeKeyDown, kb.Enter

	for _, event := range []input.DispatchKeyEventParams{down, up} {
		b.do("pressing Enter", chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
			_, err := cdp.Call(ctx, t, input.DispatchKeyEvent, event)
			return err
		}))
	}
}

// escapes closes a dialog or a menu.
func (b *browser) escapes() {
	b.t.Helper()
	b.keys(kb.Escape)
	b.until("the end of the dialog", `(open => {
		if (open) throw new Error('the focus is on ' + document.activeElement.outerHTML.slice(0, 200) + ', and it has ' +
			open.outerHTML.slice(0, 200))
		return true
	})(document.querySelector('dialog, .menu'))`)
}

// pressesUntil presses a button whenever it is enabled, until a JavaScript expression is true.
func (b *browser) pressesUntil(text, expression string) {
	b.t.Helper()

	var obstacle error
	for end := time.Now().Add(max(b.waitLimit, wait)); time.Now().Before(end); <-time.After(200 * time.Millisecond) {
		if is, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](expression)); err == nil && is {
			return
		}

		obstacle = Click(b.ctx, fmt.Sprintf(controlWithText, text))
	}

	b.t.Fatalf("expected %s after pressing %q: %v; the page shows: %s", expression, text, obstacle, b.text())
}

// goesTo opens an address, and waits until its view has all modules and answers.
func (b *browser) goesTo(address string) {
	b.t.Helper()
	b.do("opening "+address, chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`(async address => {
		const shared = name => import(new URL(name, document.querySelector('script[src$="/begin.js"]').src))
		await (window.allLoaded ??= shared('view_loader.js').then(m => m.loadAll()))
		if (location.hash !== address) {
			await new Promise(done => (addEventListener('hashchange', done, {once: true}), location.hash = address))
		}
		await (await shared('store.js')).refresh()
	})(%q)`, address), chromedp.EvalAwaitPromise))
	b.until("showing "+address, `!/Loading/.test(document.getElementById('main').innerText)`)
}

// viewName matches the first part of an address.
var viewName = regexp.MustCompile(`^#/\w*`)

// eachDialog opens the dialogs of the view in turn. Similar rows, and the pages of a view, have the same dialogs, so
// it leaves out those in seen.
func (b *browser) eachDialog(address string, seen map[string]bool, visit func(c control)) {
	b.t.Helper()

	for _, c := range b.controls("button") {
		key := viewName.FindString(address) + c.Place + c.Text
		if !c.OpensDialog || seen[key] {
			continue
		}

		// The button of a warning goes when the warning ends.
		if c.Menu == "" && !slices.Contains(b.controls("[aria-haspopup=dialog]"), c) {
			continue
		}

		seen[key] = true
		if c.Menu != "" {
			b.chooses(c.Menu, c.Text)
		} else {
			b.clicks("pressing "+c.Text, `[...document.querySelectorAll('main [aria-haspopup=dialog]')]
				.find(e => e.checkVisibility() && e.textContent === %q && `+placeOf+`(e) === %q)`, c.Text, c.Place)
		}

		b.until("the dialog of "+c.Text, `(d => !d.querySelector('[type=submit]:disabled') && !/Loading/.test(d.innerText))(
			document.querySelector('dialog[open]'))`)
		visit(c)
		b.escapes()
	}
}
