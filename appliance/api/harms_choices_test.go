package api

import (
	"context"
	"net/http"
	"testing"
)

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

		harmless := func(context.Context, *http.Request, string, []byte) (any, error) { return nil, nil }
		guard := func(ctx context.Context, _ *http.Request, _ string, _ []byte) (any, error) {
			return nil, RefuseHarms(ctx, Harm{Kind: kind})
		}

		_, err = behindChoices(harmless, []handler{harmless}, []handler{guard})(ctx, nil, "", nil)
		if len(HarmsIn(err)) != 1 {
			t.Errorf("expected a refusal for %s, got %v", kind, err)
		}
	}
}
