package calls

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Nodes returns the nodes by name, without those that only the backup of a restored catalog knows.
func Nodes(st *catalog.State) []catalog.Node {
	return slices.DeleteFunc(st.NodesByName(), func(n catalog.Node) bool { return st.IsFormer(n.ID) })
}

// StorageNodes is like Nodes, without the witnesses.
func StorageNodes(st *catalog.State) []catalog.Node {
	return slices.DeleteFunc(Nodes(st), func(n catalog.Node) bool { return n.Witness })
}

// CallNodes is like CallAll, for nodes among which this one may be. The function local answers for it. Nodes that have
// failed to answer are not in the result.
func CallNodes[Q, A any](ctx context.Context, c Cluster, limit time.Duration, nodes []catalog.Node,
	method Method[Q, A], request Q, local func(context.Context, Q) (A, error)) map[ids.Node]A {
	var others []ids.Node
	for _, n := range nodes {
		if n.ID != c.Self() {
			others = append(others, n.ID)
		}
	}

	answers, _ := CallAll(ctx, c, limit, others, method, request)
	if len(others) == len(nodes) {
		return answers
	}

	if own, err := local(ctx, request); err == nil {
		answers[c.Self()] = own
	}

	return answers
}

// NoAnswer is what a report shows for a node that has not answered.
const NoAnswer = "the node does not answer"
