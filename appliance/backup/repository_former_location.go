package backup

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// harmsOfFormerLocation objects to a step of a site's file that moves a repository back to where it once was. It is a
// guard, because SetRepository logs in at that server before it proposes its command.
func harmsOfFormerLocation(ctx context.Context, st *catalog.State, name string, s api.SetRepository) []api.Harm {
	if _, isStep := api.FileStepOf(ctx); !isStep {
		return nil
	}

	r, err := st.RepositoryNamed(name)
	if err != nil {
		return nil // The call is going to be refused.
	}

	a, err := address.Parse(cmp.Or(s.Address, r.Address))
	if err != nil {
		return nil
	}

	r.Address, r.Node = a.String(), cmp.Or(s.Node, r.Node)

	return harms.OfReturn(st, &catalog.State{Repositories: map[ids.ID]catalog.Repository{r.ID: r}})
}
