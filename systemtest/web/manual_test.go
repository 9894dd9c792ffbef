package web

import (
	"net/http/httptest"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/web"
)

// TestManual: the manual and its search work before the login, and views and warnings link to their sections.
func TestManual(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	const (
		alert = `{"kind":"split-brain","level":"critical","subject":{"type":"node","name":"n2"},"text":"two sides"}`
		todo  = `Choose a side: see "A split brain" in /usr/share/doc/pmsapp/RECOVERY.md`
	)
	l := &leader{requests: map[string]string{}, responses: map[string]string{"/v1/events": "[]",
		"/v1/status": withProblem(alert, "The cluster has a split brain.", todo)}}
	page, err := web.New(l)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewTLSServer(page)
	t.Cleanup(s.Close)
	b := open(t)
	follow := func(selector, target string) { // The link would open another tab.
		t.Helper()
		b.leaves(func() {
			b.until("staying in this tab", `!addEventListener('click', e => e.target.closest('a').target = '')`)
			b.clicks("following "+selector, `document.querySelector(%q)`, selector)
		})
		b.until("arriving at "+target, `(document.querySelector(':target') ?? document.querySelector('#manual_page h1'))
			.innerText.startsWith(%q)`, target)
	}
	search := func(query string) {
		t.Helper()
		b.until("the search", `!!document.querySelector('[type=search]')?.oninput`)
		b.fills(`document.querySelector('[type=search]')`, query)
	}

	b.do("opening the login", chromedp.Navigate(s.URL))
	follow(".login .manual-links a", "Contents")
	const markup = `<marquee>"qzxq"</marquee>` // The manual has none of these words.
	search(markup)
	b.sees("Nothing was found for \"" + markup)
	b.until("the query as text", `!document.querySelector('marquee')`)
	search("split brain")
	b.sees("Search results", "A split brain")
	b.look("manual-search")
	follow("#manual_results a", "A split brain")
	b.until("going back", `(setTimeout(() => history.back()), true)`)
	b.sees("Search results")

	l.setResponse("/v1/login", `{"name":"the admin token","role":"admin"}`)
	for _, link := range [][2]string{{"#top .help", "The overview"}, {".warnings .explains", "split-brain"},
		{".warnings p span a", "A split brain"}} {
		b.do("opening the overview", chromedp.Navigate(s.URL))
		b.sees(`see "A split brain" in RECOVERY in the manual`)
		follow(link[0], link[1])
	}

	b.do("opening a link of release 0.3.0", chromedp.Navigate(s.URL+"/manual/INSTALL.html#a-ups"))
	b.until("arriving at its new place", `location.href.endsWith('/manual/POWER.html#a-ups')`)

	b.do("opening a short page", chromedp.Navigate(s.URL+"/manual/WEB.html"))
	b.look("manual-page")
}
