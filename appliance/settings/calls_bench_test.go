package settings

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// BenchmarkNoteAtLargeSite changes the note of one of 1,000 volumes, as a step of a site's file.
func BenchmarkNoteAtLargeSite(b *testing.B) {
	r := newRig(b)
	for i := range 1000 {
		r.Volume(fmt.Sprint("disk", i), 1<<30, r.Nodes[0], r.Nodes[1])
	}

	step, err := api.WithAcceptance(api.WithFileStep(b.Context(), api.FileStep{}), "")
	if err != nil {
		b.Fatal(err)
	}

	for name, ctx := range map[string]context.Context{"rehearsed": rehearsal.Begin(step), "applied": step} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				request := api.NewRequest()

				_, err := r.calls.SetLabels(ctx, request, "vm1", api.SetLabels{Note: &request})
				if err != nil && !errors.Is(err, requests.ErrRehearsed) {
					b.Fatal(err)
				}
			}
		})
	}
}
