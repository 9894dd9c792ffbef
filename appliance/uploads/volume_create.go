package uploads

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file begins and finishes the import of a disk image. volume.go has the steps between.

func (b *Backend) registerVolumeCreate(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.BeginImportEndpoint, b.BeginImport),
		api.Bind(api.FinishImportEndpoint, b.FinishImport),
	)
}

// BeginImport checks the exports, too, so that a mistake in them is found before the copy.
func (b *Backend) BeginImport(ctx context.Context, request string, n api.NewImport) (api.Volume, error) {
	if n.Source == "" || len(n.Source) > catalog.MaxImportSource {
		return api.Volume{}, api.Errorf(api.ErrInvalid.In("source"), "",
			"source: name the image with 1 to %d bytes", catalog.MaxImportSource)
	}

	importing := &catalog.RestoreState{Import: &catalog.ImportState{Source: n.Source}}

	return b.cfg.Creator.CreateWithSettings(ctx, request, n.NewVolume, catalog.Volume{Restoring: importing})
}

// FinishImport lets hosts use a volume whose last checkpoint is at its end.
func (b *Backend) FinishImport(ctx context.Context, request, name string, f api.FinishImport) (api.Volume, error) {
	v, err := b.cfg.Creator.ServedVolumeNamed(ctx, name)
	if err != nil {
		return api.Volume{}, err
	}

	var plan requests.Plan
	if f.Export != nil {
		plan.NewExport = new(f.Export.LUN(v.Name))
	}
	if err := b.cfg.Judge(ctx, plan); err != nil {
		return api.Volume{}, err
	}

	if err := b.CompleteImport(ctx, requests.Step(request, "import"), name, f.ImportWriter); err != nil {
		return api.Volume{}, err
	}

	w := api.NewVolume{Name: v.Name, Export: f.Export, Hosts: f.Hosts}

	return b.cfg.Creator.ExportImported(ctx, request, v.ID, w)
}
