package nodes

import (
	"errors"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestSpellingsOfAWordAreOneRoom(t *testing.T) {
	rooms := catalog.Rooms{{1}: "Büro", {2}: "Keller"}

	for word, want := range map[string]string{
		"Büro": "Büro", "BÜRO": "Büro", "bu\u0308ro": "Büro", "Buro": "Buro", "机房1": "机房1", "2.OG": "2.OG",
		"keller": "keller", // No other node is in it, so its spelling may change.
	} {
		if got, err := parseRoom(word, ids.Node{2}, rooms); got != want || err != nil {
			t.Errorf("%q: expected the room %q, got %q and %v", word, want, got, err)
		}
	}
}

func TestRoomIsOneWord(t *testing.T) {
	for _, word := range []string{"", " ", "a b", "a ", "a\n", "a\u00a0b", "a\u200b", "-a", "<b>", "a,b", "a\x1b",
		"\xff", strings.Repeat("a", 33)} {
		if got, err := parseRoom(word, ids.Node{1}, nil); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%q: expected a refusal, got %q and %v", word, got, err)
		}
	}
}

func FuzzCatalogAcceptsEachParsedRoom(f *testing.F) {
	f.Add("Bu\u0308ro")
	f.Add(strings.Repeat("𠀀", 32))

	f.Fuzz(func(t *testing.T, word string) {
		room, err := parseRoom(word, ids.Node{1}, nil)
		if err != nil {
			return
		}

		st := catalog.Empty()
		st.Upgraded = catalog.RoomsSince
		st.Nodes[ids.Node{1}] = catalog.Node{ID: ids.Node{1}, Version: catalog.RoomsSince}

		if err := st.View().DryRun(catalog.SetRoom{Node: ids.Node{1}, Room: room}, st.NewestEventTime()); err != nil {
			t.Errorf("expected the catalog to accept %q, got %v", room, err)
		}
	})
}
