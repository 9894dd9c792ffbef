package web

import "fmt"

// formsFollow checks the form for a volume, in "First steps" and in its fold, while a second storage node joins. The
// cluster has that node already, so the page is first given a status without it.
func (b *browser) formsFollow() {
	b.t.Helper()
	b.until("changing the status", `(window.realFetch ??= fetch, window.fetch = async (path, how) => {
		const r = await realFetch(path, how)
		if (path !== '/v1/status' || !window.alone) return r
		const s = await r.json()
		return Response.json({...s, nodes: s.nodes.filter(n => n.leader)})
	}, true)`)
	offers := func(alone bool, choices int, chosen string) {
		b.t.Helper()
		b.until("the nodes", `(window.alone = %t, true)`, alone)
		b.redrawn()
		b.until(fmt.Sprint(choices, " choices of replicas"), `(f => f?.elements.replicas.length === %d &&
			f.elements.replicas.value === %q && f.elements.name.value === 'typed' &&
			f.querySelector('.cli code').textContent.includes('--replicas ' + %[2]q)
		)(document.querySelector('form[data-keep=create]'))`, choices, chosen)
	}
	b.press("Create a volume")
	b.types("Name", "typed")
	offers(true, 1, "1")
	offers(false, 2, "2")
	b.press("Volumes")
	b.until("the view", `document.title.startsWith('Volumes')`)
	b.press("Create a volume")
	b.types("Name", "typed")
	offers(true, 1, "1")
	offers(false, 2, "2")
	b.types("Replicas", "1")
	offers(true, 1, "1")
	offers(false, 2, "1") // What the user has chosen stays.
	b.until("the real status", `(window.fetch = realFetch, true)`)
	b.press("Overview")
	b.sees("There is no data yet.")
}

// roles checks that a read-only user is offered no change and meets no refusal, and an operator only the changes of
// that role. The admin token is logged in at the beginning.
func (b *browser) roles() {
	b.t.Helper()
	const password = "correct horse battery"
	for name, role := range map[string]string{"rita": "read-only", "otto": "operator"} {
		b.call("POST", "/v1/users", fmt.Sprintf(`{"name":%q,"role":%q,"password":%q}`, name, role, password))
	}
	as := func(name, role string) {
		b.press("Log out")
		b.types("User", name)
		b.types("Password or token", password)
		b.press("Log in")
		b.until("who is logged in", `document.querySelector('.who')?.textContent === %q`, name+" "+role)
	}
	visit := func(view, title string) {
		b.until("opening "+title, `(location.hash = %q, document.title.startsWith(%q) &&
			!document.body.innerText.includes('Loading'))`, "#/"+view, title)
	}
	as("rita", "read-only")
	for view, title := range map[string]string{"": "Overview", "volumes": "Volumes", "shares": "Shares",
		"volumes/datastore1": "datastore1", "schedules": "Protection", "hosts": "Hosts", "nodes": "Nodes",
		"repairs": "Maintenance", "tasks": "Events", "settings": "Settings"} {
		visit(view, title)
		if got := b.list(`[...document.querySelectorAll('main :is(button, .fold > summary, form, a[download], .error)')]
			.filter(e => !e.closest('.history, .ranges, .trace, .line, .list thead')).map(e => e.textContent)
			.filter(t => !['Change password…', 'Set up a second factor…', 'Set up a host…'].includes(t))`,
		); len(got) > 0 {
			b.t.Errorf("a read-only user sees in %s: %q", title, got)
		}
	}
	as("otto", "operator")
	visit("nodes", "Nodes")

	// A warning of a node links to its manual steps, which each role may read.
	got := b.list(`[...document.querySelectorAll('main :is(button, .button, .fold > summary, a[download])')]
		.map(e => e.textContent).filter(text => text !== 'What to do…')`)
	if len(got) != 1 || got[0] != "Transfer leadership…" {
		b.t.Errorf("expected an operator to see only the transfer in Nodes and pools, got %q", got)
	}
}
