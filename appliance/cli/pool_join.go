package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// joinedRisk is what an admin reads before disks are joined.
const joinedRisk = "one failed disk then costs this node's whole pool, and all its replicas have to be rebuilt"

type poolJoinCmd struct {
	Node  string   `arg:"" help:"The node's name."`
	Disks []string `arg:"" sep:"none" help:"Whole disks, by their names in disk list or their paths. Each is blank, or of a removed pool."`
	Class string   `help:"Its class: ssd, hdd or any other word. By default ssd or hdd, as detected." placeholder:"CLASS"`
}

func (poolJoinCmd) examples() []example {
	return []example{{line: "pmsapp pool join node1 sdb sdc sdd"}}
}

func (cmd poolJoinCmd) Run(e *env, c *api.Client) error {
	disks, err := e.confirmDisksToJoin(c, cmd.Node, cmd.Disks)
	if err != nil {
		return err
	}

	p, err := c.JoinDisks(e.ctx, api.JoinDisks{Node: cmd.Node, Disks: disks, Class: cmd.Class})
	if err != nil {
		return err
	}

	return e.showNewPool(p)
}

// confirmDisksToJoin asks whether each disk may be erased, and returns their stable paths.
func (e *env) confirmDisksToJoin(c *api.Client, node string, names []string) (paths []string, _ error) {
	if !e.Yes && e.promptTerminal() == nil {
		return nil, errors.New("the disks are erased, and " + joinedRisk + ": use --yes if that is what you want")
	}

	known, err := c.Disks(e.ctx)
	if err != nil {
		return nil, err
	}

	var titles []string
	for _, name := range names {
		path, title, err := findDisk(known, node, name)
		if err != nil {
			return nil, err
		}

		paths = append(paths, path)
		titles = append(titles, title)
	}

	if e.Yes {
		return paths, nil
	}

	e.note("If you join these disks, %s.", joinedRisk)
	for _, title := range titles {
		isSure, err := e.askYesNo(e.promptTerminal(), escapeControls("Erase "+title+" on "+node+"?"))
		if err != nil {
			return nil, err
		}
		if !isSure {
			return nil, errDeclined
		}
	}

	return paths, nil
}

// findDisk returns the path of a node's disk, and a title by which people recognise it. A disk has more paths than the
// list shows, so an unknown path is left to the node.
func findDisk(known api.Disks, node, name string) (path, title string, _ error) {
	for _, d := range known.Disks {
		if d.Node == node && slices.Contains([]string{d.Name, "/dev/" + d.Name, d.Path}, name) {
			label := strings.Fields(humanize.Size(d.Size) + " " + d.Model + " " + d.Serial)

			return d.Path, d.Name + " (" + strings.Join(label, " ") + ")", nil
		}
	}

	if !strings.HasPrefix(name, "/") {
		return "", "", fmt.Errorf("%s reports no disk %q: pmsapp disk list shows the nodes and their disks", node, name)
	}

	return name, name, nil
}
