package replace

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These stand-ins have what package nodes needs to remove a node. Any other call panics.
type (
	removalCluster struct {
		nodes.Cluster
		s standIn
	}
	removalController struct {
		nodes.Controller
		accepted int
	}
	removalFacts struct {
		nodes.Status
		s standIn
	}
	removalStorage struct{ nodes.Storage }
)

func (c removalCluster) Self() ids.Node        { return c.s.n.Self() }
func (c removalCluster) State() *catalog.State { return c.s.n.State() }

func (c removalCluster) RemoveNode(ctx context.Context, _ string, n ids.Node, _ ...catalog.Body) error {
	return c.s.RemoveNode(ctx, api.NewRequest(), n.String())
}

func (c *removalController) AcceptLoss(ids.Volume, catalog.Place) { c.accepted++ }

func (*removalController) RemoveNode(_ ids.Node, remove func() (bool, error)) error {
	_, err := remove()

	return err
}

func (r removalFacts) Facts(ctx context.Context) health.Facts { return r.s.Gather(ctx) }
func (removalStorage) MayGiveUp(catalog.Node) error           { return nil }

func TestNodeRemoveLosesNoLastCopy(t *testing.T) {
	for _, data := range allUniqueData() {
		t.Run(data.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				data.add(w)
				w.dead[w.old.Pool] = true

				if vm := w.vm(); len(vm.InSync) > 1 {
					w.removeMember("vm", 2)
				}

				checkNodeRemove(t, w, w.preview().LastCopies[0])
			})
		})
	}
}

func checkNodeRemove(t *testing.T, w *world, only api.LastCopy) {
	ctx, s, controller := t.Context(), standIn{w, w.Nodes[0]}, &removalController{}
	m := nodes.New(nodes.Config{Cluster: removalCluster{s: s}, Controller: controller, Requests: s.n.Requests(),
		Status: removalFacts{s: s}, Storage: removalStorage{}})

	remove := func(acceptLoss string) error {
		q := api.RemoveNodeQuery{AcceptLoss: acceptLoss, KeepAdminToken: true}

		return m.RemoveNode(ctx, api.NewRequest(), "node3", q)
	}

	if only.Kind == string(lastcopy.Volume) || only.Kind == string(lastcopy.Trash) {
		if err := remove(only.ID); !errors.Is(err, api.ErrConflict) {
			t.Errorf("expected no consent to remove the node with %s, got %v", only.Text, err)
		}

		return
	}

	err := remove("vm:snapshots:00000000")
	if !lacksConsent(err) || !strings.Contains(err.Error(), only.Text) {
		t.Fatalf("expected a refusal that names %q, got %v", only.Text, err)
	}

	if err := m.MayRemoveNode(ctx, "node3", only.ID); err != nil || controller.accepted > 0 {
		t.Errorf("expected the dry run to pass, and to accept no loss, got %v and %d", err, controller.accepted)
	}

	if err := remove(only.ID); err != nil || w.hasOld() {
		t.Errorf("expected the consent to be enough, got %v", err)
	}
}

func TestRepeatedNodeRemovalIsJudgedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		ctx, s, request := t.Context(), standIn{w, w.Nodes[0]}, api.NewRequest()
		errHarm := errors.New("a host has connected meanwhile")

		proposer := s.n.Requests()
		proposer.RefusePlan = func(context.Context, requests.Plan) error { return errHarm }
		if err := proposer.RecordName(ctx, request, "node node3", ids.ID(w.old.Node)); err != nil {
			t.Fatal(err)
		}

		m := nodes.New(nodes.Config{Cluster: removalCluster{s: s}, Controller: &removalController{}, Requests: proposer,
			Status: removalFacts{s: s}, Storage: removalStorage{}})

		if err := m.RemoveNode(ctx, request, "node3", api.RemoveNodeQuery{}); !errors.Is(err, errHarm) {
			t.Errorf("expected the refusal %q, got %v", errHarm, err)
		}
	})
}
