package standby

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// askWait is how long the preview of a forced promotion waits for the primary, which is probably dead.
const askWait = 3 * time.Second

// PromoteSite implements api.StandbyBackend. It only records the promotion, which the loop of any leader carries out.
func (m *Manager) PromoteSite(ctx context.Context, request string, w api.PromoteSite) (api.PromotionPlan, error) {
	end, err := m.beginChange(ctx)
	if err != nil {
		return api.PromotionPlan{}, err
	}
	defer end()
	if !w.Force && (w.Point != "" || w.DropNewer) {
		return api.PromotionPlan{}, api.Errorf(api.ErrInvalid.In("force"), "add --force if that is what you want",
			"a planned move takes the primary's last state, and only a forced promotion can take another point")
	}
	st := m.state()
	point, err := st.Pairing.PointNamed(w.Point)
	if err != nil {
		return api.PromotionPlan{}, err
	}
	plan, err := planPromotion(st, point, w, time.Now())
	if again, failed := m.cfg.Requests.Applied(ctx, request); err != nil || again || failed != nil {
		return plan, cmp.Or(err, failed)
	}
	b, err := m.promotionCommand(st, point, w)
	if err == nil {
		err = cmp.Or(st.DryRun(time.Now(), b), st.CheckPromotable(point))
	}
	if err != nil {
		return api.PromotionPlan{}, err
	}
	if !w.Force { // A promotion that is under way keeps its addresses.
		plan.Addresses = cmp.Or(st.Pairing.Promotion, &b.Promotion).Addresses
	}
	if plan.Failback {
		plan.WaitingHosts = m.cfg.Node.WaitingHosts(ctx)
	}
	var unreachable error
	if w.DryRun || !w.Force && st.Pairing.Promotion == nil {
		plan.Primary, unreachable = m.askPrimary(ctx, st.Pairing.Primary, w.Force)
	}
	switch {
	case w.DryRun:
		return plan, nil
	case len(plan.WaitingHosts) > 0:
		return plan, waitingHostsError(plan.WaitingHosts)
	case unreachable != nil:
		return plan, api.Errorf(api.ErrConflict, "if the primary is lost, use --force", "%v", unreachable)
	case plan.Primary != "" && plan.Primary != api.PeerDemoted:
		return plan, errNotDemoted
	}
	return plan, m.change(ctx, request, b)
}

var errNotDemoted = fault.New(fault.Conflict, "the primary site is not demoted",
	"shut its guests down, and run pmsapp standby demote there")

func waitingHostsError(hosts []string) error {
	return api.Errorf(api.ErrConflict, "a guest that has hung since the failover would write old data over newer; "+
		"stop the guests there, log the host out, and wait two minutes",
		"hosts have just tried to reach a suspended export: %s", plain(strings.Join(hosts, ", "), 250))
}

func (m *Manager) promotionCommand(st *catalog.State, point catalog.RecoveryPoint, w api.PromoteSite) (
	b catalog.BeginPromotion, err error) {
	g := &b.Promotion
	if g.ID, g.NoExports = ids.New(), w.NoExports; w.Force {
		g.Point, b.DropNewer = point.ID, w.DropNewer
		return b, nil
	}
	if g.Addresses, err = ownAddresses(st, w.Addresses); err != nil {
		return b, err
	}
	token, err := m.cfg.Node.Token(m.secret("switch " + g.ID.String()))
	g.Token = catalog.Secret(token)
	return b, err
}

// askPrimary returns the state of the primary, as api.PromotionPlan has it, and why it is unreachable.
func (m *Manager) askPrimary(ctx context.Context, p *catalog.PrimarySite, isUrgent bool) (string, error) {
	if p == nil {
		return api.PeerUnreachable, errLine
	}
	line, err := m.cfg.Dial(p.Peer.Addresses, string(p.Peer.Token))
	if err != nil {
		return api.PeerUnreachable, err
	}
	defer line.Close()
	wait := 3 * shortCall
	if isUrgent {
		wait = askWait
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	switch answer, err := line.Report(ctx, api.SiteReport{Kind: api.ReportAsk}); {
	case err != nil:
		return api.PeerUnreachable, lineError(err)
	case answer.Serving:
		return api.PeerServing, nil
	case answer.Demoted:
		return api.PeerDemoted, nil
	}
	return api.PeerStopped, nil
}

// planPromotion describes what the promotion of a recovery point would do and lose.
func planPromotion(st *catalog.State, point catalog.RecoveryPoint, w api.PromoteSite, now time.Time) (
	api.PromotionPlan, error) {
	plan := api.PromotionPlan{Point: showPoint(st, point), Volumes: []string{}}
	if w.Force {
		plan.LostSeconds = max(now.Sub(point.Time).Seconds(), 0)
	}
	if whole, has := st.Pairing.NewestWhole(); has && !plan.Point.Whole {
		plan.WholePoint = whole.Name
	}
	isNewer := false
	for _, x := range st.Pairing.Points {
		if isNewer && w.DropNewer && x.Pinned != catalog.PinnedBeforeFailback {
			plan.Dropped = append(plan.Dropped, x.Name)
		}
		isNewer = isNewer || x.ID == point.ID
	}
	s, err := siteAt(st, point)
	for _, v := range s.Volumes {
		if st.Volumes[v.ID].Standby == nil {
			continue
		}
		plan.Volumes, plan.Failback = append(plan.Volumes, v.Name), plan.Failback || hasExports(st, v.ID)
		if !w.NoExports {
			plan.NewExports = append(plan.NewExports, newExports(st, s, v)...)
		}
	}
	return plan, err
}

func hasExports(st *catalog.State, v ids.Volume) bool {
	_, exported := st.Exports[v]
	return exported || len(st.Maps[v]) > 0 || len(st.Shares[v].Rules) > 0
}

// newExports returns the exports of a volume in site.json that this site does not have.
func newExports(st *catalog.State, s site.Site, v site.Volume) (all []api.NewSiteExport) {
	add := func(kind string, to ...string) {
		e := api.NewSiteExport{Volume: v.Name, Kind: kind, To: []string{}}
		for _, name := range to {
			e.To = append(e.To, plain(name, 223))
		}
		all = append(all, e)
	}
	_, exported := st.Exports[v.ID]
	if e := v.Export; e != nil && !exported && len(st.Maps[v.ID]) == 0 {
		add("export", slices.Concat(e.Initiators, []string(e.Addresses))...)
	}
	for _, m := range v.Maps {
		if !exported && !slices.ContainsFunc(st.Maps[v.ID], func(o catalog.Mapping) bool { return o.Host == m.Host }) {
			to := []string{m.Host}
			if i := slices.IndexFunc(s.Hosts, func(h api.NewHost) bool { return h.Name == m.Host }); i >= 0 {
				to = append(to, s.Hosts[i].Addresses...)
			}
			add("map", to...)
		}
	}
	for _, r := range v.Rules {
		clients, _ := api.ParseClients(r.Client)
		if !slices.ContainsFunc(st.Shares[v.ID].Rules, func(o catalog.ShareRule) bool { return o.Clients == clients }) {
			add("share-rule", r.Client)
		}
	}
	return all
}
