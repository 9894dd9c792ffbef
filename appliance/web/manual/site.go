package manual

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"html/template"
	"maps"
	"path"
	"slices"
	"strings"
)

//go:embed frame.html
var frameHTML string

// order lists the pages in the order of the table of contents. Pages that it does not list follow, sorted by name.
var order = []string{"RECOVERY", "EVENTS", "INSTALL", "APPLIANCE", "PROXMOX", "ESXI", "VSPHERE", "XCPNG", "HYPERV",
	"KUBERNETES", "HOSTS", "SHARES", "WEB", "SNAPSHOTS", "BACKUPS", "STANDBY", "ENCRYPTION", "MONITORING", "AUDIT",
	"SIZING", "COMMANDS", "REST", "GLOSSARY"}

// Site returns the files of the manual in the web interface, by their paths below /manual. Besides the pages and their
// pictures, these are the contents (index.html) and the index of the search (search.json).
func Site() (map[string][]byte, error) {
	files, err := Installed()
	if err != nil {
		return nil, err
	}
	frame, err := template.New("frame").Parse(frameHTML)
	if err != nil {
		return nil, err
	}
	var pages []page
	var index [][4]string
	for _, name := range slices.SortedFunc(maps.Keys(files), compareOrder) {
		if path.Ext(name) != ".md" {
			continue
		}
		p, err := renderPage(name, files[name])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		delete(files, name)
		pages = append(pages, p)
		for _, s := range p.sections {
			index = append(index, [4]string{s.link, s.page, s.title, s.text})
		}
	}
	for _, p := range append([]page{{File: "index.html", Title: "Contents"}}, pages...) {
		var b bytes.Buffer
		if err := frame.Execute(&b, frameData{p, pages}); err != nil {
			return nil, fmt.Errorf("%s: %w", p.File, err)
		}
		files[p.File] = b.Bytes()
	}
	files["search.json"], err = json.Marshal(index)
	return files, err
}

// compareOrder compares two files by their positions in the manual's table of contents.
func compareOrder(a, b string) int {
	place := func(name string) int {
		if i := slices.Index(order, strings.TrimSuffix(name, ".md")); i >= 0 {
			return i
		}
		return len(order)
	}
	return cmp.Or(place(a)-place(b), strings.Compare(a, b))
}

// frameData is what the template frame.html gets: the page to show, and all pages for the table of contents.
type frameData struct {
	Page  page
	Pages []page
}
