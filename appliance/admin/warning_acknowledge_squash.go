package admin

import (
	"context"
	"maps"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// confirmSquash confirms the rules that squash to root, for one share or, if name is empty, for all.
func (b *Backend) confirmSquash(ctx context.Context, request, name string) (api.Acknowledged, error) {
	out := api.Acknowledged{Volumes: []string{}}
	st := b.Cluster.State()

	volumes, err := b.namedOrAllVolumes(st, name)
	if err != nil {
		return out, err
	}

	var commands []catalog.Body

	for _, v := range volumes {
		_, digest := st.UnconfirmedSquash(v)
		if digest == "" {
			continue
		}

		labels := map[string]string{}
		maps.Copy(labels, v.Labels)
		labels[catalog.SquashLabel] = digest

		commands = append(commands, catalog.SetLabels{Volume: v.ID, Labels: labels})
		out.Volumes = append(out.Volumes, v.Name)
	}

	if len(commands) == 0 {
		return out, nil
	}

	return out, b.Requests.Commit(ctx, request, commands...)
}
