package requests

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Commit commits several commands of one call. If the catalog refuses one of them, none takes effect.
//
// Until the upgrade is finished the catalog takes them only one by one. They are rehearsed first, so that only a change
// by somebody else in the same moment can make one of the later ones fail.
func (p Proposer) Commit(ctx context.Context, request string, commands ...catalog.Body) error {
	if again, err := p.Applied(ctx, request); again || err != nil {
		return err
	}
	st := p.Cluster.State()
	if err := st.Rehearse(time.Now(), commands...); err != nil {
		return err
	}
	if len(commands) > 1 && st.MayWrite(catalog.TogetherSince) == nil {
		commands = []catalog.Body{catalog.Together(commands)}
	}
	for i, body := range commands {
		c := catalog.Command{Body: body}
		if i == len(commands)-1 { // a repeated call finds its id only if all is done
			c.Request = request
		}
		if err := p.Propose(ctx, c); err != nil {
			return err
		}
	}
	return nil
}
