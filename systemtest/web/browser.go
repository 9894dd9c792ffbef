// Package web tests the web interface of real daemons in a browser, as an admin uses it.
package web

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// wait is how long the page may take to show the present state. A failover takes some seconds of that.
const wait = 40 * time.Second

// browser is a tab of a browser that can reach only this machine.
type browser struct {
	t   *testing.T
	ctx context.Context
	// waitLimit is how long until waits, if that is more than wait.
	waitLimit time.Duration
}

// chromiumOutput has the end of the browser's output.
var chromiumOutput child.Tail

// chromium is the browser that all tests share. The first one starts it, and endChromium ends it.
var chromium, endChromium = func() (func() (context.Context, error), func()) {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox,
		chromedp.IgnoreCertErrors, // the certificate is from the cluster's own CA
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("host-resolver-rules",
			"MAP * ~NOTFOUND, EXCLUDE 127.*"),
		// Without this each window starts processes for parts of the browser that nobody sees.
		chromedp.Flag("disable-features", "Translate,BlinkGenPropertyTrees,WebUIOmniboxPopup,WebUIOmniboxAimPopup,"+
			"InitialWebUI,PreloadTopChromeWebUI,SpareRendererForSitePerProcess"),
		chromedp.DisableGPU, chromedp.WindowSize(1280, 900), chromedp.CombinedOutput(&chromiumOutput))
	ctx, end := chromedp.NewExecAllocator(context.Background(), options...)
	return sync.OnceValues(func() (context.Context, error) {
		ctx, _ := chromedp.NewContext(ctx) // it ends with its parent
		started := make(chan error)
		go func() {
			runtime.LockOSThread() // The browser is killed when the thread ends that has started it: see child.Watch.
			started <- chromedp.Do(ctx, chromedp.Navigate("about:blank"))
			<-ctx.Done()
		}()
		return ctx, <-started
	}), end
}()

// openCalm opens a window with cookies and storage of its own. It is closed when the test ends.
func openCalm(t *testing.T) *browser {
	t.Helper()
	ctx, err := chromium()
	if err == nil {
		stop := context.AfterFunc(ctx, func() {
			t.Error(child.UnexpectedExit("chromium", "its connection is lost", chromiumOutput.String()))
		})
		t.Cleanup(func() { stop() })
		var end func()
		ctx, end = chromedp.NewContext(ctx, chromedp.WithNewBrowserContext())
		t.Cleanup(end)
		err = chromedp.Do(ctx, chromedp.Navigate("about:blank"))
	}
	if err != nil {
		t.Fatal("starting the browser (Debian package chromium): ", err)
	}

	b := &browser{t: t, ctx: ctx}
	b.acceptsHarms()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the window", b.frameState())
		}
	})

	return b
}

// acceptsHarms makes the user agree whenever the page asks about a harm, until meetsHarm is called.
func (b *browser) acceptsHarms() {
	b.do("accepting harms", chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
			Source: `new MutationObserver(() => window.readsHarms ||
				document.querySelector('dialog.harms[open] .danger')?.click()
			).observe(document, { childList: true, subtree: true })`})
		return err
	}))
}

// meetsHarm presses a button, whose change the leader must refuse with these words. The question stays open.
func (b *browser) meetsHarm(button string, words ...string) {
	b.t.Helper()
	b.until("reading the next question", `(window.readsHarms = true)`)
	b.press(button)

	for _, w := range words {
		b.until("a harm with "+w, `!!document.querySelector('dialog.harms')?.innerText.includes(%q)`, w)
	}
	b.until("the focus on Cancel", `document.activeElement.innerText === 'Cancel'`)
}

// declinesHarm answers the question of meetsHarm with Cancel.
func (b *browser) declinesHarm() {
	b.t.Helper()
	b.clicks("declining the harm", `document.querySelector('dialog.harms [autofocus]')`)
	b.sees("Nothing was changed.")
	b.until("accepting harms again", `!(window.readsHarms = false)`)
}

// frameState says whether the window still draws frames. Chromium fires the close event of a dialog only with the next
// frame, so a stalled window looks like a fault of the page.
func (b *browser) frameState() string {
	ctx, cancel := context.WithTimeout(b.ctx, 5*time.Second)
	defer cancel()

	state, err := chromedp.Run(ctx, chromedp.Evaluate[string](`new Promise(done => {
		requestAnimationFrame(() => done('draws frames'))
		setTimeout(done, 3000, 'draws no frames, and is ' + document.visibilityState)
	})`, chromedp.EvalAwaitPromise))
	if err != nil {
		return "does not answer: " + err.Error()
	}

	return state
}

// open does the same, and shortens the page's pause of 3 s between two requests for the status. The tests would spend
// most of their time in that pause. It also stops animations, which a browser without a GPU draws at a high cost.
func open(t *testing.T) *browser {
	t.Helper()
	b := openCalm(t)
	b.do("stopping animations", prefers("light", "reduce"))
	b.do("shortening the pause", chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
			Source: `(real => window.setTimeout = (f, ms) => real(f, ms === 3000 ? 700 : ms))(setTimeout)`})
		return err
	}))
	return b
}

// prefers sets the values of prefers-color-scheme and prefers-reduced-motion.
func prefers(scheme, motion string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme},
				{Name: "prefers-reduced-motion", Value: motion}}})
		return err
	})
}

// do runs actions in the page. If they fail, it fails the test with the text that the page shows.
func (b *browser) do(what string, actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, wait)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		b.t.Fatalf("%s: %v; the page shows: %s", what, err, b.text())
	}
}

// text returns all visible text of the page.
func (b *browser) text() string {
	ctx, cancel := context.WithTimeout(b.ctx, 5*time.Second)
	defer cancel()
	s, err := chromedp.Run(ctx, chromedp.Evaluate[string](`document.body.innerText`))
	if err != nil {
		return err.Error()
	}
	return s
}

// sees waits until the page shows all the words.
func (b *browser) sees(words ...string) {
	b.t.Helper()
	for _, w := range words {
		b.until("waiting for "+w, `document.body.innerText.includes(%q)`, w)
	}
}

// until waits until a JavaScript expression is true. The texts replace %q in the expression. While the browser loads
// another page, the expression cannot be evaluated, so errors count only after the timeout.
func (b *browser) until(what, expression string, texts ...any) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, max(b.waitLimit, wait))
	defer cancel()
	var obstacle error
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		is, err := chromedp.Run(ctx, chromedp.Evaluate[bool](fmt.Sprintf(expression, texts...)))
		if err == nil && is {
			return
		}
		if ctx.Err() == nil {
			obstacle = err
		}
		select {
		case <-ctx.Done():
			b.t.Fatalf("%s: %v; the page shows: %s", what, cmp.Or(obstacle, ctx.Err()), b.text())
		case <-time.After(pause):
		}
	}
}

// redrawn makes the page request everything again, and waits until it shows the answers.
func (b *browser) redrawn() {
	b.t.Helper()
	b.until("asking again", `(document.title = '', document.dispatchEvent(new Event('visibilitychange')), true)`)
	b.until("the answers", `document.title !== ''`)
}

// controlWithText finds the visible and enabled button, link or summary with the text %q.
const controlWithText = `[...document.querySelectorAll('dialog[open] button, dialog[open] summary'),
	...document.querySelectorAll('button, summary, a')]
	.find(e => e.checkVisibility() && !e.disabled && e.innerText.trim() === %q)`

// press clicks the control with this text. It fails if something covers it.
func (b *browser) press(text string) {
	b.t.Helper()
	b.clicks("pressing "+text, controlWithText, text)
}

// closes presses a button that closes the dialog, and waits until the page has none.
func (b *browser) closes(button string) {
	b.t.Helper()
	b.press(button)
	b.until("the end of the dialog", `!document.querySelector('dialog')`)
}

// leaves calls act, which must make the browser load a page, and waits until that page is loaded.
func (b *browser) leaves(act func()) {
	b.t.Helper()
	b.until("marking the page", `(window.left = true)`)
	act()
	b.until("another page", `!window.left && document.readyState === 'complete'`)
}

// submit presses the button of the form that has the focus, or else that of the dialog.
func (b *browser) submit() {
	b.t.Helper()
	b.clicks("sending a form", `(document.activeElement.form ?? document.querySelector('dialog form, main form'))
		?.querySelector('button:not([type=button]):enabled')`)
}

// types fills in the field that has this label.
func (b *browser) types(label, text string) {
	b.t.Helper()
	b.fills(fmt.Sprintf(`[...document.querySelectorAll('dialog[open] label'), ...document.querySelectorAll('label')]
		.find(l => l.checkVisibility() && l.firstChild.data === %q)?.control`, label), text)
}

// fills clicks the field that a JavaScript expression yields, and replaces its text. The pickers for choices and times
// are no part of the page, so such a field gets its value directly.
func (b *browser) fills(field, text string) {
	b.t.Helper()
	b.until("finding "+field, `(e => !!e && (e.focus(), document.activeElement === e))(%s)`, field)

	kind := b.list(`[document.activeElement.type ?? '']`)[0]
	if slices.Contains([]string{"select-one", "time", "date", "datetime-local"}, kind) {
		b.until("choosing "+text, `(e => (e.value = %q, e.dispatchEvent(new Event('input', {bubbles: true}))))(%s)`,
			text, field)
		return
	}

	b.clicks("clicking "+field, "%s", field)
	b.until("selecting the text", `(document.activeElement.select(), true)`)
	b.do("typing "+text, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.InsertText, input.InsertTextParams{Text: text})
		return err
	}))
}

// ticks clicks the check box or radio button whose label begins with this text.
func (b *browser) ticks(label string) {
	b.t.Helper()
	b.clicks("ticking "+label, `document.getElementById([...document.querySelectorAll('label')]
		.find(l => l.checkVisibility() && l.innerText.trim().startsWith(%q))?.htmlFor)`, label)
}

// look checks the page as it is now: it must fit on a phone's screen, and it must be accessible in light and dark
// colours. If PICTURES names a directory, look saves a screenshot of each variant there. The check of contrasts is
// costly, so the views take turns in dark colours.
func (b *browser) look(name string) {
	b.t.Helper()
	third := crc32.ChecksumIEEE([]byte(name)) % 3
	isDarkToo := slices.Contains(turn.Pick(b.t, []uint32{0, 1, 2}, 1), third)
	b.turn(name, func(variant string) {
		if isDarkToo || !strings.HasSuffix(variant, ", dark") {
			b.accessible(variant)
		}
	})
}

// turn is look with any check for the variants in light and dark colours.
func (b *browser) turn(name string, check func(variant string)) {
	b.t.Helper()
	for _, v := range []struct {
		name          string
		width, height int64
		scheme        string
	}{{"phone", 390, 844, "light"}, {"desk-dark", 1280, 900, "dark"}, {"desk", 1280, 900, "light"}} {
		b.do("turning the page", chromedp.EmulateViewport(v.width, v.height), prefers(v.scheme, "reduce"))
		if v.name != "phone" {
			check(name + ", " + v.scheme)
		} else if wide, err := chromedp.Run(b.ctx, chromedp.Evaluate[int](
			`document.documentElement.scrollWidth`)); err != nil || int64(wide) > v.width {
			b.t.Errorf("%s: %d pixels wide on a phone that has %d: %v", name, wide, v.width, err)
		}
		b.savePicture(name+"-"+v.name, chromedp.FullScreenshot(100))
	}
}

// savePicture takes a screenshot if PICTURES names a directory.
func (b *browser) savePicture(name string, screenshot chromedp.Action[[]byte]) {
	b.t.Helper()

	dir := os.Getenv("PICTURES")
	if dir == "" {
		return
	}

	png, err := chromedp.Run(b.ctx, screenshot)
	if err != nil {
		b.t.Fatal(err)
	}

	file := fmt.Sprintf("%.200s.png", regexp.MustCompile(`\W+`).ReplaceAllString(name, "-"))
	if err := os.WriteFile(filepath.Join(dir, file), png, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// list evaluates a JavaScript expression that returns a list of texts.
func (b *browser) list(expression string) []string {
	b.t.Helper()
	all, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%v: %s", err, expression)
	}
	return all
}
