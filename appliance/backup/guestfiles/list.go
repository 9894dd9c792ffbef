package guestfiles

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The types of an Entry.
const (
	TypeFile      = "file"
	TypeDirectory = "directory"
	TypeLink      = "link"
	TypeSpecial   = "special" // a device, a socket or a FIFO
	TypeUnknown   = "unknown" // only its name can be read
)

// Entry describes a file of a guest. Its texts are untrusted.
type Entry struct {
	Name     string    `json:"name"`
	Type     string    `json:"type"`
	Mode     int64     `json:"mode"` // the permission bits
	UID      int64     `json:"uid"`
	GID      int64     `json:"gid"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified,omitzero"`
	Target   string    `json:"target,omitempty"` // of a symbolic link
}

// Progress counts the work on one path.
type Progress struct {
	Files int64 `json:"files"` // also links and directories
	Bytes int64 `json:"bytes"`
	Total int64 `json:"-"` // how many bytes there will be; 0 if that is not known
}

// List returns the entries of a directory, sorted by their names, or the entry of another file. It follows symbolic
// links in the path as the guest would. It calls report after each entry.
func (g *Guest) List(p Path, report func(Progress)) ([]Entry, error) {
	resolved, top, err := g.find(p)
	if err != nil {
		return nil, err
	}
	if top.Type != TypeDirectory {
		top.Name = path.Base(p.path)
		return []Entry{top}, nil
	}
	answer, err := g.fish.call("ls0", resolved, "-")
	if err != nil {
		return nil, err
	}
	names := strings.FieldsFunc(answer, func(r rune) bool { return r == 0 })
	slices.Sort(names)
	entries := []Entry{}
	for _, name := range names {
		file := path.Join(resolved, name)
		e, err := g.stat(file)
		if err == nil && e.Type == TypeLink {
			e.Target, err = g.fish.tryString("readlink", file)
		}
		if isRefusal(err) {
			g.warn(err.Error())
			e = Entry{Type: TypeUnknown}
		} else if err != nil {
			return nil, err
		}
		e.Name = name
		entries = append(entries, e)
		report(Progress{Files: int64(len(entries))})
	}
	return entries, nil
}

// find mounts what a path needs, and returns the path without symbolic links, and the file to which it leads.
func (g *Guest) find(p Path) (resolved string, e Entry, err error) {
	if err := g.mountFor(p); err != nil {
		return "", e, err
	}
	if resolved, err = g.fish.tryString("realpath", p.path); err == nil && resolved != p.path {
		err = g.mountFor(Path{p.fileSystem, resolved}) // A link may lead to a file system that cannot be mounted.
	}
	if isRefusal(err) && g.leadsThroughReparsePoint(p.path) {
		err = errReparsePoint
	}
	if err == nil {
		e, err = g.stat(resolved)
	}
	if err != nil {
		return "", e, fmt.Errorf("%s cannot be read: %w", p, err)
	}
	return resolved, e, nil
}

func (g *Guest) stat(file string) (Entry, error) {
	answer, err := g.fish.try("lstatns", file)
	if err != nil {
		return Entry{}, err
	}
	return parseStat(answer)
}

// parseStat parses the answer to lstatns.
func parseStat(answer string) (Entry, error) {
	pairs := pairsOf(answer)
	var e Entry
	var seconds int64
	for key, into := range map[string]*int64{"st_mode": &e.Mode, "st_uid": &e.UID, "st_gid": &e.GID,
		"st_size": &e.Size, "st_mtime_sec": &seconds} {
		var err error
		if *into, err = strconv.ParseInt(pairs[key], 10, 64); err != nil || e.Size < 0 {
			return Entry{}, errors.New("guestfish describes a file in an unknown form")
		}
	}
	switch e.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		e.Type = TypeFile
	case unix.S_IFDIR:
		e.Type = TypeDirectory
	case unix.S_IFLNK:
		e.Type = TypeLink
	default:
		e.Type = TypeSpecial
	}
	e.Mode &= 0o7777
	if t := time.Unix(seconds, 0).UTC(); t.Year() > 0 && t.Year() < 9999 { // JSON has no form for other years.
		e.Modified = t
	}
	return e, nil
}
