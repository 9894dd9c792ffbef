package nodes

import (
	"context"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var roomWord = regexp.MustCompile(`^[\pL\p{Nd}][\pL\p{Nd}\pM_.-]{0,31}$`)

func (m *Manager) registerRoom(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.SetRoomEndpoint, m.SetRoom),
		api.Bind(api.ClearRoomEndpoint, m.ClearRoom),
	)
}

// SetRoom puts a node into a room.
func (m *Manager) SetRoom(ctx context.Context, request, name string, r api.NodeRoom) (api.NodeRoom, error) {
	m.roomMu.Lock()
	defer m.roomMu.Unlock()

	st := m.cfg.Cluster.State()
	n, err := requests.NodeNamed(st, name)
	if err != nil {
		return api.NodeRoom{}, err
	}

	room, err := parseRoom(r.Room, n.ID, st.Rooms())
	if err != nil {
		return api.NodeRoom{}, err
	}

	err = m.cfg.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.SetRoom{Node: n.ID, Room: room}})

	return api.NodeRoom{Room: room}, err
}

// ClearRoom takes a node out of its room.
func (m *Manager) ClearRoom(ctx context.Context, request, name string) error {
	n, err := requests.NodeNamed(m.cfg.Cluster.State(), name)
	if err != nil {
		return err
	}

	return m.cfg.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.SetRoom{Node: n.ID}})
}

// parseRoom checks the word for the room of a node, and returns it as the other nodes of that room have it. Two
// spellings would count as two rooms, and both replicas of a volume could then be in one.
func parseRoom(word string, node ids.Node, rooms catalog.Rooms) (string, error) {
	word = norm.NFKC.String(word)
	if !roomWord.MatchString(word) {
		return "", api.Errorf(api.ErrInvalid.In("room"), "write it like office or server-room",
			"room: %.40q is not one word of at most 32 letters, digits, -, _ and . that begins with a letter or digit",
			word)
	}

	for other, room := range rooms {
		if other != node && strings.EqualFold(room, word) {
			return room, nil
		}
	}

	return word, nil
}
