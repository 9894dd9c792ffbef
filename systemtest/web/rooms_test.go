package web

import (
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestButtonsSetRoomsAndSpreadVolumes(t *testing.T) {
	t.Parallel()

	pools := []string{smallDisk(t, 512), smallDisk(t, 512), smallDisk(t, 512)}
	o := newOffice(t, testsite.Options{Nodes: 3, Pool: testsite.Pools(pools...),
		Change: func(_ int, c *config.Config) { steady(c) }}, 2)
	o.call("POST", "/v1/volumes", `{name: "mail", size: 16 << 20, replicas: 2, nodes: ["node1", "node2"]}`)

	setRoom := func(node, word string) {
		o.goesTo("#/nodes/" + node)
		o.press("Set the room…")
		o.types("Room", word)
		o.submit()
	}
	picture := func(name, shown string) {
		o.sees(shown)
		if os.Getenv("PICTURES") != "" {
			o.turn(name, func(string) { o.sees(shown) })
		}
	}

	setRoom("node1", "two words")
	o.sees("is not one word")
	o.escapes()

	for node, room := range map[string]string{"node1": "Büro", "node2": "Büro", "node3": "cellar"} {
		setRoom(node, room)
		o.until("the end of the dialog", `!document.querySelector('dialog[open]')`)
		o.sees(room)
	}

	o.goesTo("#/")
	o.sees("If room cellar fails, no volume stops.")
	picture("a shared room", "share a room")

	o.press("Rebalance…")
	picture("preview of a move to another room", "moves to another room")
	o.submit()
	o.until("the end of the warning", `!document.body.innerText.includes('share a room')`)

	o.goesTo("#/nodes")
	picture("nodes in rooms", "cellar")

	setRoom("node3", "")
	o.sees("node3 is not assigned to a room")
}
