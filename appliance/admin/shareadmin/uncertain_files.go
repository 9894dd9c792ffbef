package shareadmin

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// maxUncertainPaths is how many uncertain files an answer names.
const maxUncertainPaths = 10_000

// UncertainFileWarnings returns a warning for each share that has uncertain files.
func UncertainFileWarnings(st *catalog.State) (all []warning.Warning) {
	for v := range st.VisibleVolumes() {
		if tree := st.Trees[v.ID]; tree != nil && tree.UncertainCount() > 0 && !v.IsSuspended() {
			count := warning.FileCount{Files: tree.UncertainCount()}
			all = append(all, warning.UncertainFiles.About(warning.Volume(v.Name), count))
		}
	}

	return all
}

func (b *Backend) registerUncertainFiles(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.GetUncertainFilesEndpoint, b.UncertainFiles),
		api.Bind(api.AcceptFilesEndpoint, b.AcceptFiles),
	)
}

// uncertainPaths returns a path of each uncertain file of a share, by its inode number.
func (b *Backend) uncertainPaths(v catalog.Volume) map[uint64]string {
	tree := b.Cluster.State().Trees[v.ID]
	if tree == nil {
		return nil
	}

	return tree.Paths(tree.UncertainFiles())
}

// UncertainFiles lists the files of a share that may have bytes of other files.
func (b *Backend) UncertainFiles(_ context.Context, name string) (api.UncertainFiles, error) {
	v, err := b.ShareNamed(name)
	if err != nil {
		return api.UncertainFiles{}, err
	}

	all := slices.AppendSeq([]string{}, maps.Values(b.uncertainPaths(v)))
	slices.Sort(all)

	return api.UncertainFiles{Paths: all[:min(len(all), maxUncertainPaths)], Count: len(all)}, nil
}

// AcceptFiles accepts the uncertain files at or below some paths, and lists those that are left. A path without such
// files is no error, so the call can be repeated.
func (b *Backend) AcceptFiles(ctx context.Context, _, name string, a api.AcceptFiles) (api.UncertainFiles, error) {
	if len(a.Paths) == 0 || slices.Contains(a.Paths, "") {
		return api.UncertainFiles{}, api.Errorf(api.ErrInvalid.In("paths"), "",
			"paths: name files or folders, or / for all")
	}

	v, s, err := b.OpenShareNamed(name)
	if err != nil {
		return api.UncertainFiles{}, err
	}

	harm := api.Harm{Kind: api.WidensAccess, Volumes: []string{v.Name},
		Text: "whoever may read these files could find data of any other file of " + v.Name + " in them"}
	if err := b.Requests.Judge(ctx, requests.Plan{Harms: []api.Harm{harm}}); err != nil {
		return api.UncertainFiles{}, err
	}

	named := map[string]bool{}
	for _, p := range a.Paths {
		named[path.Clean("/"+p)] = true
	}

	var accepted []uint64
	for ino, p := range b.uncertainPaths(v) {
		for !named[p] && p != "/" && strings.HasPrefix(p, "/") {
			p = path.Dir(p)
		}
		if named[p] {
			accepted = append(accepted, ino)
		}
	}
	slices.Sort(accepted)

	if err := s.Accept(ctx, accepted); err != nil {
		return api.UncertainFiles{}, errClosedMeanwhile(v, err)
	}

	return b.UncertainFiles(ctx, name)
}
