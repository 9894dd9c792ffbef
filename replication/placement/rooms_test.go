package placement

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// twoRooms returns the pools of the nodes 1 and 2 in room a, and of 3 and 4 in room b. The first has most space.
func twoRooms() (options []Option) {
	for i, room := range []string{"a", "a", "b", "b"} {
		id := byte('1' + i)
		options = append(options, Option{Room: room, HasHeadroom: true,
			PoolSpace: PoolSpace{Node: ids.Node{id}, Pool: ids.Pool{id}, Free: int64(100 - i), Class: catalog.SSD}})
	}

	return options
}

func TestRoomsRankAfterEncryptionAndClassAndBeforeSpace(t *testing.T) {
	for name, test := range map[string]struct {
		change func(o []Option)
		want   string
	}{
		"two rooms":               {func([]Option) {}, "13"},
		"three replicas":          {func([]Option) {}, "132"},
		"beside a guest":          {func(o []Option) { o[3].Preferred = true }, "41"},
		"two without a room":      {func(o []Option) { o[0].Room, o[1].Room = "", "" }, "12"},
		"a node without a room":   {func(o []Option) { o[1].Room = "" }, "12"},
		"the other is offline":    {func(o []Option) { o[2].Obstacle, o[3].Obstacle = PoolOffline, PoolOffline }, "12"},
		"the other is slower":     {func(o []Option) { o[2].Class, o[3].Class = catalog.HDD, catalog.HDD }, "12"},
		"the other is plain":      {func(o []Option) { o[2].IsUnencrypted, o[3].IsUnencrypted = true, true }, "12"},
		"the other is full":       {func(o []Option) { o[2].Reserved, o[3].Reserved = 98, 98 }, "12"},
		"the data does not fit":   {func(o []Option) { o[2].Takes, o[3].Takes = 98, 98 }, "12"},
		"only thin data fits":     {func(o []Option) { o[2].HasHeadroom, o[3].HasHeadroom = false, false }, "13"},
		"a source in each room":   {func(o []Option) { o[1].IsSource, o[3].IsSource = true, true }, "24"},
		"all sources in one room": {func(o []Option) { o[0].IsSource, o[1].IsSource = true, true }, "13"},
	} {
		options := twoRooms()
		test.change(options)

		got := ""
		places, _ := Choose(options, len(test.want), 1)
		for _, p := range places {
			got += string(p.Node[:1])
		}

		if got != test.want {
			t.Errorf("%s: expected the nodes %s, got %s", name, test.want, got)
		}
	}
}
