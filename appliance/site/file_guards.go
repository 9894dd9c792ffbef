package site

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxListedRuns is for how many commands the names in the repositories are kept.
const maxListedRuns = 4

// FileGuards finds the harms of a file's steps that a command of the catalog does not show. Its methods are safe for
// concurrent use.
type FileGuards struct {
	State   func() *catalog.State
	Backups func(context.Context, api.BackupsQuery) (api.BackupList, error)

	mu       sync.Mutex // guards listings
	listings []listing  // the oldest first
}

// listing is what the repositories had at the first new volume of a command. Listing them takes seconds.
type listing struct {
	key        string
	repository map[string]string // by the name of a volume in lower case
	unread     []string
}

// All returns the guards.
func (g *FileGuards) All() []api.Guard {
	return []api.Guard{
		api.NewGuard(api.CreateVolumeEndpoint, g.harmsOfEmptyVolume),
		api.NewGuard(api.CreateShareEndpoint, g.harmsOfEmptyVolume),
		api.NewGuard(api.SetHeartbeatEndpoint,
			func(ctx context.Context, _ api.Input[api.None, api.NewHeartbeat]) []api.Harm {
				return g.harmsOnOtherCluster(ctx, "the heartbeat of this one would hide an outage of that one")
			}),
		api.NewGuard(api.SetCatalogCopiesEndpoint,
			func(ctx context.Context, _ api.Input[api.None, api.SetCatalogCopies]) []api.Harm {
				return g.harmsOnOtherCluster(ctx, "copies of this one's catalog would lie among those of that one")
			}),
		api.NewGuard(api.AddRepositoryEndpoint, harmsOfReturn(g, func(n api.NewRepository, wanted *catalog.State) {
			wanted.Repositories = map[ids.ID]catalog.Repository{{}: {Name: n.Name}}
		})),
		api.NewGuard(api.SetCatalogCopiesEndpoint,
			harmsOfReturn(g, func(c api.SetCatalogCopies, wanted *catalog.State) {
				wanted.Overrides.Backup = &catalog.BackupCopies{Directory: c.Directory, URL: catalog.Secret(c.URL)}
			})),
		api.NewGuard(api.SetUPSEndpoint, harmsOfReturn(g, func(u api.SetUPS, wanted *catalog.State) {
			wanted.Overrides.UPS = map[string]catalog.UPS{u.Node: {Name: u.Name}}
		})),
	}
}

// harmsOfReturn guards a call that tries a server before it proposes its command. A server that was removed must get
// neither data nor a password from that trial. The function describe puts the call's object into an empty state.
func harmsOfReturn[B any](g *FileGuards,
	describe func(B, *catalog.State)) func(context.Context, api.Input[api.None, B]) []api.Harm {
	return func(ctx context.Context, in api.Input[api.None, B]) []api.Harm {
		if _, isStep := api.FileStepOf(ctx); !isStep {
			return nil
		}

		var wanted catalog.State
		describe(in.Body, &wanted)

		return harms.OfReturn(g.State(), &wanted)
	}
}

func (g *FileGuards) harmsOnOtherCluster(ctx context.Context, effect string) []api.Harm {
	step, _ := api.FileStepOf(ctx)
	if step.Cluster == "" || step.Cluster == g.State().Cluster.String() {
		return nil
	}

	return []api.Harm{{Kind: api.ReducesProtection, Text: "the file names another cluster, and " + effect}}
}

// harmsOfEmptyVolume objects to a new volume whose name has data in the trash or in a repository, or may have.
func (g *FileGuards) harmsOfEmptyVolume(ctx context.Context, in api.Input[api.None, api.NewVolume]) []api.Harm {
	st, name := g.State(), in.Body.Name

	step, isStep := api.FileStepOf(ctx)
	if _, exists := st.VolumeNamed(name); !isStep || exists || api.Accepts(ctx, api.EmptyVolume) {
		return nil
	}

	harm := func(format string, a ...any) []api.Harm {
		text := name + " would be created empty, although " + fmt.Sprintf(format, a...)
		return []api.Harm{{Kind: api.EmptyVolume, Text: text, Volumes: []string{name}}}
	}

	for _, t := range st.AllTrash() {
		if t.Volume.Hidden == nil && catalog.SameName(t.Volume.Name, name) {
			return harm("the trash has its data: pmsapp volume restore %s brings that back", t.Volume.Name)
		}
	}

	found := g.listingFor(ctx, st, step.Run)
	if repository, has := found.repository[strings.ToLower(name)]; has {
		return harm("the repository %s has its data: pmsapp backup restore %s latest --from %[1]s brings that back, "+
			"and pmsapp backup restore --all --from %[1]s the whole site", repository, name)
	}

	if len(found.unread) > 0 {
		return harm("the repository %s may have its data for pmsapp backup restore, and cannot be read now",
			found.unread[0])
	}

	return nil
}

func (g *FileGuards) listingFor(ctx context.Context, st *catalog.State, run string) listing {
	repositories := st.RepositoriesByName()

	found := listing{key: run, repository: map[string]string{}}
	for _, r := range repositories {
		found.key += " " + r.ID.String()
	}

	g.mu.Lock()
	known := slices.Clone(g.listings)
	g.mu.Unlock()

	if i := slices.IndexFunc(known, func(l listing) bool { return l.key == found.key }); i >= 0 {
		return known[i]
	}

	// One call asks all repositories at once. One after the other, two that hang would outlast the step.
	list, err := g.Backups(ctx, api.BackupsQuery{})
	for _, b := range list.Backups {
		if b.Gone { // Otherwise the volume is here, under another name.
			found.repository[strings.ToLower(b.Volume)] = b.Repository
		}
	}

	for _, r := range repositories {
		isSilent := slices.ContainsFunc(list.Silent, func(s api.SilentRepository) bool { return s.Name == r.Name })

		// One of this cluster's own removable disks is away on most days.
		if (err != nil || isSilent) && (!r.Removable || r.ReadOnly) {
			found.unread = append(found.unread, r.Name)
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.listings = append(g.listings[max(0, len(g.listings)-maxListedRuns+1):], found)

	return found
}
