package sim

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stateMachine is the catalog's state machine on one node.
type stateMachine struct {
	state *catalog.State
	view  *catalog.View
}

// apply applies an entry of the log.
func (m *stateMachine) apply(index uint64, entry []byte) (catalog.Result, error) {
	next, result, err := catalog.Apply(m.state, index, entry)
	m.state = next
	m.updateView()
	result.Index = index
	if err == nil {
		return result, nil
	}
	err = next.Rejected(err, nil)
	if r, ok := errors.AsType[*catalog.Rejection](err); ok {
		for _, v := range m.view.Volumes {
			if bytes.Contains(entry, []byte(v.ID.String())) {
				r.Current = v
			}
		}
	}
	return result, err
}

// updateView updates the view of the state. It sorts the view by names: ids are random, and if decisions followed their
// order, any change in how ids are made would change what a seed does.
func (m *stateMachine) updateView() {
	m.view = m.state.View()
	slices.SortFunc(m.view.Volumes, func(a, b catalog.Volume) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(m.view.Nodes, func(a, b catalog.NodeView) int { return cmp.Compare(a.Name, b.Name) })
}

// nodeCommand returns the command that enters a node into the catalog.
func nodeCommand(id, former ids.Node, name string, witness bool, pools []ids.Pool) catalog.Body {
	n := catalog.Node{ID: id, Name: name, Witness: witness, Version: catalog.Version}
	for _, p := range pools {
		n.Pools = append(n.Pools, catalog.Pool{ID: p, Path: "/" + p.String()})
	}
	return catalog.PutNode{Node: n, Former: former}
}
