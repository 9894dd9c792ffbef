package whatif

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// NodeSettings has the settings of a node that may come from its configuration file.
type NodeSettings struct {
	UPS          string // its name; empty: the node has none
	FeedsCluster bool   // the node shuts the whole cluster down when the battery is low
	// CatalogDirectory and CatalogServer are where the node copies the catalog's backups to.
	CatalogDirectory, CatalogServer string
}

// Binding is something that is bound to a node.
type Binding struct {
	Title  string // as in "the repository nas"
	Passes bool   // a replacement takes it over
	// command makes the successor take it over. It is nil if nothing can, or if the node has to go first.
	command catalog.Body
}

// BoundTo returns what is bound to a node, apart from its replicas and its vote. The successor may be zero.
func (p Protection) BoundTo(n, successor catalog.Node) (all []Binding) {
	st, own := p.State, p.Facts.Settings(n)
	add := func(exists bool, title string, command catalog.Body) {
		if exists {
			all = append(all, Binding{title, command != nil, command})
		}
	}

	for _, r := range p.repositories() {
		settings := r.RepositorySettings
		settings.Node = successor.Name

		add(r.Node == n.Name && isDirectory(r), "the repository "+r.Name+" in "+r.Address, nil)
		add(r.Node == n.Name && !isDirectory(r), "the jobs of the repository "+r.Name,
			catalog.SetRepository{Repository: r.ID, Settings: settings, Seen: r.Changed})
	}

	if home, exists := st.HomeOf(n.ID); exists {
		all = append(all, Binding{Title: "the home address " + home.Address.String(), Passes: true})
	}

	ups, isInCatalog := st.Overrides.UPS[n.Name]
	add(own.UPS != "" && !isInCatalog, "the UPS "+own.UPS+" of its file", nil)
	add(ups.Name != "", "the UPS "+ups.Name, catalog.SetUPS{Nodes: []string{successor.Name}, UPS: &ups})

	for v := range st.VisibleVolumes() {
		add(v.Server == n.ID, "the serving of "+v.Name, catalog.SetServer{Volume: v.ID, Server: successor.ID})
	}

	for _, host := range slices.Sorted(maps.Keys(st.LeaderAffinity.Hosts)) {
		add(st.LeaderAffinity.Hosts[host] == n.ID, "the host "+host+" on its machine",
			catalog.SetHostNode{Host: host, Node: &successor.ID})
	}

	add(own.CatalogDirectory != "", "the catalog's copies in "+own.CatalogDirectory, nil)
	add(own.CatalogServer != "" && st.Overrides.Backup == nil, "the catalog's copies to "+own.CatalogServer, nil)
	add(n.Room != "", "its place in the room "+n.Room, nil)
	add(len(st.Listening.LinksOf(n.ID, n.Links)) > 0, "its direct cables", nil)

	return all
}

// TakeOver returns the commands by which a successor gets what it can of a node. It keeps a UPS of its own. The home
// address is left out, because it is free only when the node has gone.
func (p Protection) TakeOver(n, successor catalog.Node) (commands []catalog.Body) {
	if successor.ID.IsZero() {
		return nil
	}

	for _, b := range p.BoundTo(n, successor) {
		_, isUPS := b.command.(catalog.SetUPS)
		if b.command == nil || (isUPS && p.Facts.Settings(successor).UPS != "") {
			continue
		}

		if p.State.DryRun(p.Facts.Now(), b.command) == nil {
			commands = append(commands, b.command)
		}
	}

	return commands
}

// ReductionsWithout returns how protection is reduced if a node goes. The successor may be zero.
func (p Protection) ReductionsWithout(n, successor catalog.Node) []Reduction {
	after, err := p.State.After(p.Facts.Now(), p.TakeOver(n, successor)...)
	if err != nil {
		after = new(*p.State)
	}

	after.Nodes = maps.Clone(after.Nodes)
	delete(after.Nodes, n.ID)

	own := p.Facts.Settings(n)
	isLastToCopy, isLastToWatch := own.CatalogDirectory+own.CatalogServer != "", own.FeedsCluster

	for _, other := range after.Nodes {
		s := p.Facts.Settings(other)
		isLastToCopy = isLastToCopy && s.CatalogDirectory+s.CatalogServer == ""
		isLastToWatch = isLastToWatch && !s.FeedsCluster && after.Overrides.UPS[other.Name].Feeds != "cluster"
	}

	c := comparison{found: p.Reductions(after)}
	c.add(isLastToCopy, event.OfBackups, "without %s, no node copies the catalog's backups", n.Name)
	c.add(isLastToWatch, "", "without %s, no node would watch the UPS %s, and shut the cluster down", n.Name, own.UPS)

	losesUPS := own.UPS != "" && !own.FeedsCluster && !successor.ID.IsZero() &&
		after.Overrides.UPS[successor.Name].Name == "" && p.Facts.Settings(successor).UPS == ""
	c.add(losesUPS, "", "%s would have no UPS, because only the file of %s names %s", successor.Name, n.Name, own.UPS)

	return c.found
}

// compareUPS finds the nodes that stay, and lose their UPS. Going back to the files counts, because they may name none.
func (c *comparison) compareUPS() {
	var names []string

	for _, n := range c.after.State.NodesByName() {
		was, wasSet := c.before.State.Overrides.UPS[n.Name]
		is, isSet := c.after.State.Overrides.UPS[n.Name]
		overridesFile := isSet && !wasSet

		if is.Name == "" && (was.Name != "" || (overridesFile && c.before.Facts.Settings(n).UPS != "")) {
			names = append(names, n.Name)
		}
	}

	if len(names) > 0 {
		c.add(true, "", "without a UPS, %s would not shut down when the battery is low", humanize.Names(names))
	}
}
