package api

import "testing"

func TestAcceptedEmptyVolumeStandsForNoOtherHarm(t *testing.T) {
	for _, kind := range HarmKinds() {
		var others []HarmKind
		for _, other := range allHarmKinds() {
			if other != kind {
				others = append(others, other)
			}
		}

		ctx, err := WithAcceptance(t.Context(), joinKinds(others))
		if err != nil {
			t.Fatal(err)
		}

		err = RefuseHarms(ctx, Harm{Kind: kind})
		if AcceptsAll(ctx) || len(HarmsIn(err)) != 1 {
			t.Errorf("expected %s to be judged and refused, got %v", kind, err)
		}
	}
}
