package setup

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// loadConfig reads the configuration file, and returns its text, too. If there is no file, it returns the defaults.
func loadConfig(file string) (cfg config.Config, text string, err error) {
	b, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		cfg, err = config.Parse("")
		return cfg, "", err
	}
	cfg, err = config.Load(file)
	return cfg, string(b), err
}

// saveConfig writes cfg to the configuration file. Comments and unchanged settings in the file stay as they are.
func saveConfig(file string, cfg config.Config) error {
	had, text, err := loadConfig(file)
	if err != nil {
		return err
	}
	next := rewriteConfig(text, had, cfg)
	if got, err := config.Parse(next); err != nil || !reflect.DeepEqual(got, cfg) {
		b, err := cfg.Text() // rewriteConfig cannot handle this file, so all of it is replaced
		if err != nil {
			return err
		}
		next = string(b)
	}
	info, err := os.Stat(file)
	if err == nil && next == text {
		return nil // in a container the file may be read-only, so it is written only if it has to be
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return fmt.Errorf("making the configuration's directory: %w", err)
	}
	if err := ownfile.ReplaceInOwnDir(file, []byte(next)); err != nil || info == nil {
		return err
	}
	return os.Chmod(file, info.Mode().Perm()) // whoever could read the file still can
}

// rewriteConfig edits the text of a configuration file: each setting that differs between the old configuration (the
// parameter had) and the new one (cfg) gets its new value.
func rewriteConfig(text string, had, cfg config.Config) string {
	list := func(all []string) string {
		var quoted []string
		for _, s := range all {
			quoted = append(quoted, strconv.Quote(s))
		}
		return "[" + strings.Join(quoted, ", ") + "]"
	}
	table := func(all map[string]string) string {
		var pairs []string
		for _, key := range slices.Sorted(maps.Keys(all)) {
			pairs = append(pairs, strconv.Quote(key)+" = "+strconv.Quote(all[key]))
		}
		return "{" + strings.Join(pairs, ", ") + "}"
	}
	of := func(c config.Config) []string {
		return []string{strconv.Quote(c.Name), list(c.Pools), strconv.Quote(c.Address.Cluster),
			strconv.Quote(c.Address.Portal), strconv.Quote(c.Virtual.Portal), strconv.Itoa(c.Virtual.Prefix),
			strconv.Quote(c.Virtual.Interface), strconv.Quote(c.Address.NFS), strconv.Quote(c.Address.Portmap),
			strconv.Itoa(c.ReadCache), list(c.Address.Links), table(c.PoolSizes)}
	}
	was, is := of(had), of(cfg)
	for i, s := range [][2]string{{"", "name"}, {"", "pools"}, {"address", "cluster"}, {"address", "portal"},
		{"virtual", "portal"}, {"virtual", "prefix"}, {"virtual", "interface"}, {"address", "nfs"},
		{"address", "portmap"}, {"", "read_cache"}, {"address", "links"}, {"", "pool_sizes"}} {
		// The node's name is always written, because it defaults to the machine's host name, which may change.
		if was[i] != is[i] || s[1] == "name" {
			text = setConfigKey(text, s[0], s[1], is[i])
		}
	}
	return text
}

var (
	tableLine = regexp.MustCompile(`^\s*\[([^\[\]]+)\]\s*(#.*)?$`)
	keyLine   = regexp.MustCompile(`^\s*([A-Za-z0-9_-]+)\s*=`)
)

// setConfigKey replaces the line of a key in a TOML table of the file's text. If the table lacks the key, the line is
// added at the beginning of the table.
func setConfigKey(text, table, key, value string) string {
	lines := strings.Split(text, "\n")
	line, in, begins := key+" = "+value, "", -1
	if table == "" {
		begins = 0
	}
	for i, l := range lines {
		if m := tableLine.FindStringSubmatch(l); m != nil {
			if in = strings.TrimSpace(m[1]); in == table {
				begins = i + 1
			}
		} else if m := keyLine.FindStringSubmatch(l); m != nil && in == table && m[1] == key {
			lines[i] = line
			return strings.Join(lines, "\n")
		}
	}
	if begins < 0 {
		return strings.TrimRight(text, "\n") + "\n\n[" + table + "]\n" + line + "\n"
	}
	return strings.Join(append(lines[:begins:begins], append([]string{line}, lines[begins:]...)...), "\n")
}
