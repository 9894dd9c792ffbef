package web

import (
	"fmt"
	"slices"
)

// formsFollow checks the form for a volume, in "First steps" and under "Volumes", while a second storage node joins.
// The cluster has that node already, so the page is first given a status without it.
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
	b.press("Create a volume…")
	b.types("Name", "typed")
	offers(true, 1, "1")
	offers(false, 2, "2")
	b.closes("Cancel")
	b.press("Volumes")
	b.until("the view", `document.title.startsWith('Volumes')`)
	b.press("Create a volume…")
	b.types("Name", "typed")
	offers(true, 1, "1")
	offers(false, 2, "2")
	b.types("Replicas", "1")
	offers(true, 1, "1")
	offers(false, 2, "1") // What the user has chosen stays.
	b.until("the real status", `(window.fetch = realFetch, true)`)
	b.closes("Cancel")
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

	// offered has the actions and errors in all tabs of a view. Each role may read the manual steps of a warning.
	offered := func(view string, harmless ...string) (all []string) {
		b.goesTo("#/" + view)
		for _, tab := range b.list(`[...new Set([location, ...document.querySelectorAll('.tabs a')].map(a => a.hash))]`) {
			b.goesTo(tab)
			for _, c := range b.controls(`:is(button, .button[href^="#/repairs/"], form, a[download], .error):not(
				:is(.history, .ranges, .trace, .line, .copyable, .list thead) *)`) {
				if !slices.Contains(slices.Concat(all, harmless), c.Text) && c.Text != "What to do…" {
					all = append(all, c.Text)
				}
			}
		}

		return all
	}

	as("rita", "read-only")
	for _, view := range []string{"", "volumes", "shares", "volumes/datastore1", "schedules", "backups", "hosts",
		"nodes", "nodes/node1", "repairs", "tasks", "settings", "start"} {
		if got := offered(view, "Change password…", "Set up a second factor…", "Set up a host…"); len(got) > 0 {
			b.t.Errorf("expected no change for a read-only user in #/%s, got %q", view, got)
		}
	}

	as("otto", "operator")
	if got := offered("nodes"); !slices.Equal(got, []string{"Transfer leadership…", "Rebalance…"}) {
		b.t.Errorf("expected an operator to see only the transfer and the rebalancing in Nodes and pools, got %q", got)
	}
}
