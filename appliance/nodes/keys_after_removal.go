package nodes

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// rekeyInterval is how often the leader looks whether a change of keys is due.
	rekeyInterval = 5 * time.Second
	// rekeyWait is how long a new join token waits for a change of keys. With all nodes there, that takes a moment.
	rekeyWait = 10 * time.Second
)

// rekeyLoop changes the keys after a machine has left the cluster, because its disk still has them.
func (m *Manager) rekeyLoop() base.Loop {
	c := m.cfg.Cluster
	wasDue := false

	step := func(ctx context.Context) error {
		m.keysMu.Lock()
		defer m.keysMu.Unlock()

		// One interval lets a removed node that runs learn of its removal, while the others still answer it.
		isDue := isRekeyDue(c.State(), c.Liveness(), c.Voters(), time.Now())
		if !isDue || !wasDue {
			wasDue = isDue
			return nil
		}

		wasDue = false

		return m.cfg.Requests.Propose(ctx, catalog.Command{Body: catalog.ChangeKeys{}})
	}

	return base.Loop{Name: "rekey", Every: rekeyInterval, While: base.Leading(c), Step: step}
}

// isRekeyDue tells whether a removed machine has valid keys, and these can be changed without harm. Every node must be
// there to get the new keys. No join may be open, because the change ends all join tokens.
func isRekeyDue(st *catalog.State, opinions map[ids.Node]cluster.Liveness, voters map[ids.Node]bool,
	now time.Time) bool {
	if len(st.Keys.Exposed) == 0 || st.Keys.Change != nil {
		return false
	}

	isOpen := func(t catalog.JoinToken) bool {
		_, isNode := st.Nodes[t.Used]

		return !isNode && !slices.Contains(st.Removed, t.Used) && now.Before(t.Expires)
	}

	return len(withoutNewKeys(st, opinions, voters)) == 0 && !slices.ContainsFunc(st.JoinTokens, isOpen)
}
