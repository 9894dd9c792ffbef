package notify

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file turns the items of a message into reports for an admin. It is the only place that does so, for warnings and
// for events alike.

// Report tells an admin about one piece of trouble. Its wording may change with each release.
type Report struct {
	Text    string   `json:"text"`              // what has happened to whom
	Effect  string   `json:"effect"`            // what that means for guests
	Guests  []string `json:"guests,omitempty"`  // the guests that it concerns, or the volumes that have none
	Todo    string   `json:"todo"`              // the next step
	Command string   `json:"command,omitempty"` // performs the step; words in capitals are placeholders
	Link    string   `json:"link"`              // the URL of the view in the web interface
	Manual  string   `json:"manual"`            // the URL of the manual's section

	path string // of the pool that is the cause; it identifies a disk that the kernel no longer lists
}

const (
	// healthTimeout is how long the notifier waits for the current warnings before it sends a message. If it does not
	// get them, the message reports its warnings without their root causes.
	healthTimeout = 5 * time.Second
	maxReports    = 5 // further trouble is only in the details of a message
)

// explain adds to a message what an admin needs besides its items.
func (n *Notifier) explain(ctx context.Context, m *Message) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	h, err := n.Cluster.Health(ctx)
	x := explainer{Health: h, st: n.Cluster.State(), isKnown: err == nil}
	if m.Link = webAddress(x.st, m.Sender); !x.isKnown {
		x.Warnings, x.Problems = nil, nil
	}
	x.explain(m)
}

// webAddress returns the URL of a node's web interface. Every node serves it, and the one that sends a message runs.
func webAddress(st *catalog.State, node string) string {
	n, _ := st.NodeNamed(node)
	return "https://" + cmp.Or(n.API, node+":7443") + "/"
}

// explainer has what the reports of a message are made from.
type explainer struct {
	Health
	st      *catalog.State
	isKnown bool // the warnings could be read
}

func (x explainer) explain(m *Message) {
	short := slices.Clone(m.Items) // the items with the sentences of the headline
	for at, i := range m.Items {
		detail := i
		if i.Kind != began { // the text of a warning has details that its summary lacks
			e := events.Named(x.st, i.entry, x.Words)
			detail.Text, detail.isShort = events.TextOf(i.entry, e), e.Args.Summary != ""
		}
		m.details, short[at] = append(m.details, detail), x.shorten(detail)
	}
	m.Title = title(short)
	top := importanceOf(m.Items, worst(m.Items))
	if top == problem {
		m.leadWithProblem(m.Items, x.Warnings)
	}
	m.Title = withReturns(m.Title, short, x.Warnings)
	if x.isKnown && !slices.ContainsFunc(m.Items, Item.isDataLoss) { // "all data is on 2 nodes" would contradict it
		m.State = x.Words.Impact(x.Warnings)
	}
	for _, at := range bySeriousness(m.Items) {
		switch what := importanceOf(m.Items, at); {
		case what == relief:
			m.Resolved = append(m.Resolved, sentence(short[at].Text))
		case what > relief, top == routine && len(m.Reports) == 0:
			m.addReport(x.report(m.Link, m.Items[at], short[at]))
		}
	}
	if top == relief { // good news must not suggest that all is well
		m.addOpenProblems(x.Health)
	}
}

// shorten returns an item whose text is the headline's sentence for it, if there is one. That sentence names the item's
// subject, so the result has no node and no volume.
func (x explainer) shorten(i Item) Item {
	e := x.eventOf(i)
	g, _ := e.Guidance()
	if i.entry.Args == "" { // the headline would lack its names and figures
		g.Headline = ""
	}
	if text := cmp.Or(e.Args.Summary, g.Headline); text != "" {
		if i.Kind != over { // good news follows the word "resolved"
			text = sentence(text)
		}
		i.Text, i.isShort = strings.TrimSuffix(text, ".")+e.Args.MoreVolumesText(), true
	}
	return i
}

// eventOf returns the event of an item, with the present names of its node, volume, guest and disks.
func (x explainer) eventOf(i Item) event.Event {
	e := events.Named(x.st, i.entry, x.Words)
	e.Args.Node, e.Args.Volume = cmp.Or(i.Node, e.Args.Node), cmp.Or(i.Volume, e.Args.Volume)
	return e
}

// report returns the report for an item. The parameter short is the result of shorten.
func (x explainer) report(web string, i, short Item) Report {
	if p := problemOf(i, x.Warnings); p != nil {
		return x.reportOf(web, p)
	}
	e := x.eventOf(i)
	r := Report{Text: sentence(short.line())}
	if e.Args.Guest != "" {
		r.Guests = []string{e.Args.Guest}
	} else if e.Volume.IsZero() {
		r.Guests = x.Words.GuestsOn(e.Args.Node, e.Args.Pool)
	}
	if len(e.Args.MoreVolumes) > 0 {
		r.Guests = x.guestsOfWave(e.Args)
	}
	if i.Kind != began {
		e.Args.Volume = cmp.Or(i.copyName, e.Args.Volume) // for the command
		g, _ := e.Guidance()
		r.Effect, r.Todo, r.Command = g.Effect, g.Do, g.Command
		r.Link, r.Manual = web+"#/events", web+"manual/EVENTS.html#event-"+i.Kind
		if event.RowOf(e.Kind).Text == nil {
			r.Manual = web + "manual/EVENTS.html"
		}
		return r
	}
	kind := warning.Kind(i.Warning)
	r.Effect = cmp.Or(kind.Effect(), "The web interface shows whether guests are affected.")
	r.Todo, r.Command = "Open the web interface, which has the next step.", "pmsapp status"
	// An item can stand for several warnings, but identifies only one of them.
	isLeft := slices.ContainsFunc(x.Warnings, func(w warning.Warning) bool { return w.Kind == kind })
	if x.isKnown && !isLeft && kind.Effect() != "" {
		r.Effect, r.Command = "None any more: this warning has ended since.", ""
		r.Todo = "You need not do anything now. If it happens again, follow the manual."
	}
	r.Link, r.Manual = web, manualOf(web, kind)
	return r
}

// guestsOfWave returns the guests of all volumes that share an entry. A volume without a guest stands for itself.
func (x explainer) guestsOfWave(a event.Args) []string {
	guests := []string{cmp.Or(a.Guest, a.Volume)}
	for _, name := range a.MoreVolumes {
		v, _ := x.st.VolumeNamed(name)
		if guest := cmp.Or(x.Words.GuestOf(v.ID), name); !slices.Contains(guests, guest) {
			guests = append(guests, guest)
		}
	}
	return guests
}

// reportOf returns the report for a present problem. The overview has the button for its next step.
func (h Health) reportOf(web string, p *warning.Problem) Report {
	r := Report{Text: p.Text, Effect: h.Words.EffectOf(p, h.Warnings), Guests: h.Words.GuestsOf(p, h.Warnings),
		Todo: p.Do, Command: p.Command, Link: web, Manual: manualOf(web, p.Cause.Kind)}
	if p.Cause.Kind == warning.PoolFailed.Kind {
		r.path = p.Cause.Subject.Name
	}
	return r
}

func manualOf(web string, k warning.Kind) string {
	if k.Effect() == "" { // the kind is of another release
		return web + "manual/EVENTS.html#warnings-of-status"
	}
	return web + "manual/EVENTS.html#warning-" + string(k)
}

// addReport adds a report to the message. One that asks for the same step as an earlier one is merged into that.
func (m *Message) addReport(r Report) {
	for at := range m.Reports {
		if o := &m.Reports[at]; o.Text == r.Text && o.Todo == r.Todo ||
			o.Manual == r.Manual && o.Todo == r.Todo && o.Command == r.Command && len(r.Guests) > 0 {
			for _, name := range r.Guests {
				if !slices.Contains(o.Guests, name) {
					o.Guests = append(o.Guests, name)
				}
			}
			return
		}
	}
	if len(m.Reports) < maxReports {
		m.Reports = append(m.Reports, r)
	}
}

// addOpenProblems adds the reports of the present problems that need an admin, or that the cluster is working on.
func (m *Message) addOpenProblems(h Health) {
	for _, p := range h.Problems {
		if p.Level > Info || p.SelfHealing {
			m.addReport(h.reportOf(m.Link, p))
		}
	}
}

// sentence turns a clause into a sentence. A first word with other characters than small letters is a name, and stays.
func sentence(clause string) string {
	clause = strings.TrimSuffix(clause, ".")
	if word, _, _ := strings.Cut(clause, " "); word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz,:") == "" {
		clause = humanize.Capital(clause)
	}
	return clause + "."
}
