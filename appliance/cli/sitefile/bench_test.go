package sitefile

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// BenchmarkUnchangedFile has the client's work for diff and apply at 1,000 mapped volumes. Its client has no node, so
// any call for a step would fail.
func BenchmarkUnchangedFile(b *testing.B) {
	var text strings.Builder

	text.WriteString("hosts: {esx1: {iqns: [iqn.2026-11.example:a]}}\nvolumes:\n")
	for i := range 1000 {
		fmt.Fprintf(&text, "  vm%d: {size: 1G, replicas: 2, maps: {esx1: }}\n", i)
	}

	site := describe(mustRead(b, text.String()))
	exported, err := Write(site)
	if err != nil {
		b.Fatal(err)
	}

	for b.Loop() {
		file, err := Read(bytes.NewReader(exported))
		if err != nil {
			b.Fatal(err)
		}

		plan, err := file.Compare(site, nil)
		if err != nil {
			b.Fatal(err)
		}

		if err := plan.Rehearse(b.Context(), &api.Client{}); err != nil {
			b.Fatal(err)
		}

		err = plan.Apply(b.Context(), &api.Client{}, nil, func(Step) {})
		if err != nil || plan.Count(Unchanged) != len(plan.Steps) {
			b.Fatalf("expected only unchanged steps, got %d of %d (%v)", plan.Count(Unchanged), len(plan.Steps), err)
		}
	}
}
