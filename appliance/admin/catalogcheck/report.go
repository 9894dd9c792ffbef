package catalogcheck

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file says in which volumes and files the nodes differ.

const (
	maxListedFiles   = 1000    // of one share
	maxExaminedFiles = 100_000 // about how many digests of files one call returns
)

// difference is an api.CatalogDifference with the id of its volume.
type difference struct {
	api.CatalogDifference
	volume    ids.Volume
	isInFiles bool
}

func (c *comparison) report(ctx context.Context) api.CatalogComparison {
	out := api.CatalogComparison{Index: c.index, Reference: c.reference.Name, Differences: []api.CatalogDifference{}}

	for _, n := range c.nodes {
		node := api.ComparedNode{Name: n.Name, Result: api.CatalogEqual, Why: c.skipped[n.ID]}

		if node.Why != "" {
			node.Result = api.CatalogNotCompared
		} else if !c.agree(n.ID, c.reference.ID) {
			node.Result = api.CatalogDiffers
			out.Differences = append(out.Differences, c.describe(ctx, n)...)
		}

		out.Nodes = append(out.Nodes, node)
	}

	return out
}

func (c *comparison) describe(ctx context.Context, n catalog.Node) (all []api.CatalogDifference) {
	for _, d := range c.differencesOf(n) {
		if d.isInFiles {
			d.Files, d.MoreFiles = c.differingFiles(ctx, n, d.volume)
		}

		all = append(all, d.CatalogDifference)
	}

	return all
}

// differencesOf compares the summary of a node with that of the reference. The result is sorted by volume.
func (c *comparison) differencesOf(n catalog.Node) (all []difference) {
	own, reference := c.summaries[n.ID], c.summaries[c.reference.ID]

	volumes := maps.Clone(own.Digests)
	maps.Copy(volumes, reference.Digests)

	for v := range volumes {
		parts := differingKeys(own.Digests[v], reference.Digests[v])
		if len(parts) == 0 {
			continue
		}

		d := difference{volume: v,
			Node: n.Name}

		if !v.IsZero() {
			d.Volume = cmp.Or(reference.Names[v], own.Names[v], v.String())
		}

		switch isOwn, isInReference := own.Names[v] != "", reference.Names[v] != ""; {
		case isOwn == isInReference:
			d.isInFiles = slices.Contains(parts, filesPart)
		case isOwn:
			d.OnlyOn = n.Name
		default:
			d.OnlyOn = c.reference.Name
		}

		for _, part := range parts {
			d.Parts = append(d.Parts, wordsFor(part))
		}

		all = append(all, d)
	}

	slices.SortFunc(all, func(a, b difference) int {
		return cmp.Or(cmp.Compare(a.Volume, b.Volume), slices.Compare(a.volume[:], b.volume[:]))
	})

	return all
}

// differingFiles narrows a difference in a share down to groups, then to files, and then gets their paths. The result
// isIncomplete is also true if a node has failed to answer.
func (c *comparison) differingFiles(ctx context.Context, n catalog.Node, share ids.Volume) (
	files []api.DifferingFile, isIncomplete bool) {
	both, q := []catalog.Node{n, c.reference}, query{Volume: share}

	sums, failures := askAll(ctx, c, both, holdLimit, groupsMethod, q, c.digestGroups)
	if len(failures) > 0 {
		return nil, true
	}

	groups := differingKeys(sums[n.ID], sums[c.reference.ID])
	groupSize := max(c.summaries[n.ID].Files[share], c.summaries[c.reference.ID].Files[share])/fileGroups + 1
	q.Groups = groups[:min(len(groups), max(maxExaminedFiles/groupSize, 1))]

	sums, failures = askAll(ctx, c, both, holdLimit, filesMethod, q, c.digestFiles)
	if len(failures) > 0 {
		return nil, true
	}

	inodes := differingKeys(sums[n.ID], sums[c.reference.ID])
	q.Inodes = inodes[:min(len(inodes), maxListedFiles)]

	paths, failures := askAll(ctx, c, both, holdLimit, pathsMethod, q, c.findPaths)
	if len(failures) > 0 {
		return nil, true
	}

	for _, ino := range q.Inodes {
		files = append(files, api.DifferingFile{Inode: ino, Path: paths[n.ID][ino],
			ReferencePath: paths[c.reference.ID][ino]})
	}

	return files, len(q.Groups) < len(groups) || len(q.Inodes) < len(inodes)
}

// differingKeys returns the keys that have different digests in two maps, or are only in one. The result is sorted.
func differingKeys[K cmp.Ordered](a, b map[K]uint64) (keys []K) {
	for k, digest := range a {
		if other, has := b[k]; !has || other != digest {
			keys = append(keys, k)
		}
	}

	for k := range b {
		if _, has := a[k]; !has {
			keys = append(keys, k)
		}
	}

	slices.Sort(keys)

	return keys
}

// wordInName matches the words of a name such as "APITokens", but for the first.
var wordInName = regexp.MustCompile(`\B[A-Z][a-z]`)

// wordsFor turns the name of a part of catalog.Digests into words for people.
func wordsFor(part string) string {
	switch part {
	case "Volumes":
		return "settings and replicas"
	case "Shares":
		return "exports"
	}

	return strings.ToLower(wordInName.ReplaceAllString(part, " $0"))
}
