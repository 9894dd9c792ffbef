package api

import "testing"

func TestFilesThatAreBuiltInMemoryCountAsLarge(t *testing.T) {
	for _, binding := range []Binding{unbound(GetCatalogEndpoint), unbound(GetSupportEndpoint)} {
		if c := binding.call(&Server{}); c.memoryFor(0) != largeAnswer {
			t.Errorf("%s: expected %d bytes, got %d", c.pattern, largeAnswer, c.memoryFor(0))
		}
	}
}
