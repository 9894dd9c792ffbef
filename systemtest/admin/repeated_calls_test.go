package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// scripted is a cluster that scripts use by REST.
type scripted struct {
	*testsite.Site
	rest *rest // accepts all harms
	wary *rest // accepts none
}

// acceptingHarms is a transport that accepts all harms. Soon after a hand-over, any host may be using its volumes.
type acceptingHarms struct{ http.RoundTripper }

func (a acceptingHarms) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	for _, kind := range api.HarmKinds() {
		r.Header.Add(api.AcceptHeader, string(kind))
	}

	return a.RoundTripper.RoundTrip(r)
}

// keyedCall is a call with its Idempotency-Key.
type keyedCall struct{ method, path, body, key string }

// newCall parses a method, a path and a body, and adds a new key.
func newCall(format string, a ...any) keyedCall {
	method, line, _ := strings.Cut(fmt.Sprintf(format, a...), " ")
	path, body, _ := strings.Cut(line, " ")

	return keyedCall{method, path, body, api.NewRequest()}
}

func TestEachCallHappensOnce(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})

	for _, part := range []struct {
		name string
		run  func(scripted)
	}{
		{"repetitions during a call, after it and at the next leader", scripted.repeatsEachCall},
		{"each call beside itself", scripted.runsEachCallBesideItself},
		{"late repetitions", scripted.repeatsLate},
		{"repetitions after the deletion of what was made", scripted.repeatsAfterDeletion},
		{"repetitions of calls that had nothing to do", scripted.repeatsIdleCalls},
		{"a hundred calls at once", scripted.callsAtOnce},
		{"calls during hand-overs", scripted.callsDuringHandOvers},
		{"throw-away clones", scripted.replacesClones},
	} {
		t.Run(part.name, func(t *testing.T) {
			accepting := newREST(t, c, 0)
			accepting.web = &http.Client{Transport: acceptingHarms{accepting.web.Transport}}
			part.run(scripted{c.For(t), accepting, newREST(t, c, 0)})
		})
	}
}

// send makes a call, and repeats it as docs/REST.md says. It returns the refusal, or "".
func (s scripted) send(c keyedCall) (refusal string) {
	s.AwaitTrue("a final answer to "+c.path, func() bool {
		var status int
		status, refusal = s.rest.call(c.method, c.path, c.key, c.body, nil)

		return status != http.StatusServiceUnavailable && !strings.Contains(refusal, api.ReasonNotServed)
	})

	return refusal
}

// succeed makes calls at the same moment, and expects each of them to succeed.
func (s scripted) succeed(when string, calls ...keyedCall) {
	s.T.Helper()
	for i, refusal := range s.sendAll(calls...) {
		if refusal != "" {
			s.T.Errorf("expected %v to succeed %s, got %s", calls[i], when, refusal)
		}
	}
}

func (s scripted) sendAll(calls ...keyedCall) []string {
	refusals := make([]string, len(calls))
	var work sync.WaitGroup
	for i, c := range calls {
		work.Go(func() { refusals[i] = s.send(c) })
	}
	work.Wait()

	return refusals
}

// stages returns the calls of testdata/repeated_calls.txt, for objects with a name.
func (s scripted) stages(name string) (stages [][]keyedCall) {
	text, err := os.ReadFile("testdata/repeated_calls.txt")
	s.Must(err)

	for _, lines := range strings.Split(strings.TrimSpace(string(text)), "\n\n")[1:] {
		var stage []keyedCall
		for line := range strings.SplitSeq(strings.ReplaceAll(lines, "NAME", name), "\n") {
			stage = append(stage, newCall("%s", line))
		}
		stages = append(stages, stage)
	}

	return stages
}

// objects describes what the calls have made, without what changes by itself.
func (s scripted) objects() (all []string) {
	for list := range strings.FieldsSeq("volumes snapshots trash maps hosts schedules users access tokens") {
		var items []struct {
			ID, Name, Volume, Host, Note string
			Size                         int64
			LUN                          any
		}
		s.send(newCall("GET /v1/%s", list))
		s.rest.must(http.MethodGet, "/v1/"+list, "", "", &items)

		for _, item := range items {
			item.LUN = item.LUN != nil
			text, err := json.Marshal(item)
			s.Must(err)
			all = append(all, list+string(text))
		}
	}
	slices.Sort(all)

	return all
}

// handOver lets the other storage node lead, and repeats that call, too.
func (s scripted) handOver() {
	s.T.Helper()
	former := s.AwaitHealthy().Leader
	transfer := newCall("POST /v1/leader/transfer {}")
	s.succeed("at first", transfer)
	next := s.AwaitStatus("another leader", func(now api.Status) bool {
		return now.Leader != "" && now.Leader != former
	})

	s.succeed("again", transfer)
	if now := s.AwaitHealthy().Leader; now != next.Leader {
		s.T.Errorf("expected %s to lead after the repeated hand-over, got %s", next.Leader, now)
	}
}

// expectNoChange repeats calls, and expects that they succeed and change nothing.
func (s scripted) expectNoChange(when string, calls ...keyedCall) {
	s.T.Helper()
	before := s.objects()
	for _, c := range calls {
		s.succeed(when, c)
	}

	if d := cmp.Diff(before, s.objects()); d != "" {
		s.T.Errorf("expected the repetitions %s to change nothing:\n%s", when, d)
	}
}

func (s scripted) repeatsEachCall() {
	for _, stage := range s.stages("once") {
		for _, c := range stage {
			s.succeed("during its first attempt", c, c)
		}

		s.expectNoChange("after the first attempt", stage...)
		s.handOver()
		s.expectNoChange("at the next leader", stage...)
	}
}

// repeatsAfterDeletion repeats all calls when the later ones have deleted what the earlier ones made.
func (s scripted) repeatsAfterDeletion() {
	calls := slices.Concat(s.stages("gone")...)
	for _, c := range calls {
		s.succeed("at first", c)
	}

	before := s.objects()
	for _, c := range calls {
		if refusal := s.send(c); strings.Contains(refusal, `"internal"`) {
			s.T.Errorf("expected the first outcome of %v or a clear refusal, got %s", c, refusal)
		}
	}
	if d := cmp.Diff(before, s.objects()); d != "" {
		s.T.Errorf("expected the repetitions to bring nothing back:\n%s", d)
	}
}

// runsEachCallBesideItself expects one of two equal calls to succeed. The other one may only find its work done.
func (s scripted) runsEachCallBesideItself() {
	for _, c := range slices.Concat(s.stages("twin")...) {
		twin := c
		twin.key = api.NewRequest()
		refusals := s.sendAll(c, twin)

		text := strings.Join(refusals, "")
		if !slices.Contains(refusals, "") || strings.Contains(text, "few seconds") ||
			strings.Contains(text, `"internal"`) {
			s.T.Errorf("expected %v to succeed once, and no refusal that passes by itself, got %q", c, refusals)
		}
	}
}

// repeatsLate repeats calls that destroy something after the list of requests has forgotten them.
func (s scripted) repeatsLate() {
	setUp := func() {
		for _, line := range []string{
			`POST /v1/volumes {"name":"build","size":"8M","replicas":2}`,
			`POST /v1/luns {"volume":"build","initiators":["iqn.2026-11.example:a"]}`,
			`POST /v1/hosts {"name":"late","iqns":["iqn.2026-11.example:late"]}`,
			`POST /v1/snapshots {"volumes":["late"],"name":"newer"}`,
			`POST /v1/clones {"source":"late","snapshot":"base","name":"late-copy","replace":true}`,
		} {
			s.succeed("at first", newCall("%s", line))
		}
	}
	s.succeed("at first", newCall(`POST /v1/volumes {"name":"late","size":"8M","replicas":2}`))
	s.succeed("at first", newCall(`POST /v1/snapshots {"volumes":["late"],"name":"base"}`))
	setUp()

	late := []keyedCall{
		newCall("DELETE /v1/luns/build"),
		newCall("DELETE /v1/volumes/build?purge=1"),
		newCall("DELETE /v1/hosts/late"),
		newCall("DELETE /v1/volumes/late/snapshots/newer"),
		newCall("DELETE /v1/volumes/late-copy"),
		newCall("POST /v1/volumes/late/snapshots/base/restore {}"),
	}
	for _, c := range late {
		s.succeed("at first", c)
	}
	s.AwaitHealthy()
	setUp()

	const batch = 16
	for i := range catalog.MaxRequests/batch + 1 {
		var changes []keyedCall
		for j := range batch {
			changes = append(changes, newCall(`POST /v1/volumes/build/labels {"note":"%d %d"}`, i, j))
		}
		s.succeed("at first", changes...)
	}

	s.handOver()
	s.expectNoChange("after many other changes", late...)
}

// callsAtOnce makes more snapshots than the leader queues, and leaves their names to the cluster.
func (s scripted) callsAtOnce() {
	const snapshots, clones = 92, 8
	s.succeed("at first", newCall(`POST /v1/volumes {"name":"gold","size":"8M","replicas":2}`))

	var calls []keyedCall
	for range snapshots {
		calls = append(calls, newCall(`POST /v1/snapshots {"volumes":["gold"]}`))
	}
	for i := range clones {
		calls = append(calls, newCall(`POST /v1/clones {"source":"gold","name":"gold%d"}`, i))
	}
	s.succeed("beside the others", calls...)

	made, err := s.Client().Snapshots(s.Ctx, "gold", api.Page{})
	if err != nil || len(made) != snapshots {
		s.T.Errorf("expected %d snapshots, got %d (%v)", snapshots, len(made), err)
	}
}

func (s scripted) callsDuringHandOvers() {
	done := make(chan struct{})
	var plugins sync.WaitGroup
	defer plugins.Wait()
	defer close(done)

	for plugin := range 3 {
		plugins.Go(func() {
			for {
				name := fmt.Sprint("plugin", plugin)
				s.succeed("in a hand-over", newCall(`POST /v1/volumes {"name":%q,"size":"4M","replicas":2}`, name))
				s.succeed("in a hand-over", newCall(`POST /v1/snapshots {"volumes":[%q]}`, name))
				s.succeed("in a hand-over", newCall(`POST /v1/volumes/%s/size {"size":"8M"}`, name))
				s.succeed("in a hand-over", newCall("DELETE /v1/volumes/%s?purge=1", name))

				select {
				case <-done:
					return
				default:
				}
			}
		})
	}

	for range 4 {
		s.handOver()
	}
}

// repeatsIdleCalls makes calls that find their work done, changes the cluster, and repeats them.
func (s scripted) repeatsIdleCalls() {
	const member, addresses = "/v1/address-groups/idle/members/a", "/v1/hosts/idle/addresses"

	s.succeed("at first", newCall(`POST /v1/hosts {"name":"idle","iqns":["iqn.2026-11.example:idle"]}`),
		newCall(`POST /v1/shares {"name":"idle","size":"8M","replicas":2}`))

	for idle, change := range map[string]string{
		"POST " + member + ` {"addresses":["192.0.2.1"]}`:    "DELETE " + member,
		"POST " + addresses + ` {"addresses":["192.0.2.1"]}`: "POST " + addresses + ` {"addresses":["192.0.2.2"]}`,

		`POST /v1/warnings/share-squash/acknowledge {}`: `POST /v1/shares/idle/rules ` +
			`{"client":"192.0.2.1","squash":"all","anon_uid":0,"anon_root":true}`,
	} {
		repeated := newCall("%s", idle)
		for _, call := range []keyedCall{newCall("%s", idle), repeated, newCall("%s", change)} {
			s.succeed("at first", call)
		}

		var before, after struct{ Objects []struct{ Path, Values any } }
		s.rest.must(http.MethodGet, "/v1/site", "", "", &before)
		s.succeed("again", repeated)
		s.rest.must(http.MethodGet, "/v1/site", "", "", &after)

		if diff := cmp.Diff(before, after); diff != "" {
			s.T.Errorf("expected the repetition of %s to change nothing, got (-before +after):\n%s", idle, diff)
		}
	}
}
