package activation

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// These are the keys of LVM's configuration that decide what the boot activates (lvm.conf(5)).
const (
	keyFilter          = "devices/filter"
	keyGlobalFilter    = "devices/global_filter"
	keyUseDevicesFile  = "devices/use_devicesfile"
	keyDevicesFile     = "devices/devicesfile"
	keyEventActivation = "global/event_activation"
	keyVolumeList      = "activation/volume_list"
	keyAutoList        = "activation/auto_activation_volume_list"
	keyReadOnlyList    = "activation/read_only_volume_list"
)

// lvmFiles returns the files of LVM's configuration, the one that takes precedence first.
func lvmFiles() []string { return []string{"/etc/lvm/lvmlocal.conf", "/etc/lvm/lvm.conf"} }

// lvmConfig is the configuration as LVM has merged it, with its defaults.
type lvmConfig struct {
	values   map[string][]string // a list that is not set has no key
	hostTags []string
	// missesLinks says that at boot LVM filters a disk before udev has made its links.
	missesLinks bool
}

// readLVMConfig returns false if the machine has no LVM, or if that does not answer.
func (m Machine) readLVMConfig(ctx context.Context) (_ lvmConfig, ok bool) {
	if !m.has("/etc/lvm") {
		return lvmConfig{}, false
	}

	text, err := m.Run(ctx, "lvmconfig", "--typeconfig", "full")
	if err != nil {
		return lvmConfig{}, false
	}

	tags, err := m.Run(ctx, "lvm", "tags")

	return lvmConfig{values: parseLVMConfig(string(text)), hostTags: strings.Fields(string(tags)),
		missesLinks: m.missesLinksAtBoot(ctx)}, err == nil
}

// versionWithoutLinks matches the versions before 2.03.19, since which LVM asks udev for the links that it will make.
var versionWithoutLinks = regexp.MustCompile(`LVM version:\s*2\.03\.(0\d|1[0-8])\b`)

// missesLinksAtBoot is false after an initramfs, because its udev has made the links already.
func (m Machine) missesLinksAtBoot(ctx context.Context) bool {
	if m.has("/run/initramfs") || !m.has("/run/udev/data") {
		return false
	}

	version, _ := m.Run(ctx, "lvm", "version")

	return versionWithoutLinks.Match(version)
}

// lvmValue matches a string or a number.
var lvmValue = regexp.MustCompile(`"((?:[^"\\]|\\.)*)"|[-0-9]+`)

// parseLVMConfig reads the output of lvmconfig, which has each setting on one line.
func parseLVMConfig(text string) map[string][]string {
	values, section := map[string][]string{}, ""
	unescape := strings.NewReplacer(`\\`, `\`, `\"`, `"`).Replace

	for line := range strings.Lines(text) {
		key, value, isSetting := strings.Cut(strings.TrimSpace(line), "=")
		if !isSetting {
			section = strings.TrimSuffix(key, " {")
			continue
		}

		list := []string{}
		for _, match := range lvmValue.FindAllStringSubmatch(value, -1) {
			if strings.HasPrefix(match[0], `"`) {
				list = append(list, unescape(match[1]))
			} else {
				list = append(list, match[0])
			}
		}
		values[section+"/"+key] = list
	}

	return values
}

func (c lvmConfig) is(key, value string) bool { return slices.Equal(c.values[key], []string{value}) }

// excludes reports whether a list of volumes is set, and lacks a volume.
func (c lvmConfig) excludes(key string, v Volume) bool {
	_, isSet := c.values[key]

	return isSet && !c.lists(key, v)
}

// lists reports whether a list has a volume, by its name, its group or a tag.
func (c lvmConfig) lists(key string, v Volume) bool {
	return slices.ContainsFunc(c.values[key], func(entry string) bool {
		tag, isTag := strings.CutPrefix(entry, "@")

		switch {
		case entry == "@*":
			return c.hasHostTag(v)
		case isTag:
			return slices.Contains(v.Tags, tag)
		}

		return entry == v.Group || entry == v.title()
	})
}

func (c lvmConfig) hasHostTag(v Volume) bool {
	return slices.ContainsFunc(c.hostTags, func(tag string) bool { return slices.Contains(v.Tags, tag) })
}

// rejects reports whether a filter hides a device. The first pattern that matches decides for each of its paths, and
// one accepted path is enough. A pattern that Go may read otherwise than LVM proves nothing.
func (c lvmConfig) rejects(key string, paths []string) (isRejected bool) {
	for _, path := range paths {
		for _, rule := range c.values[key] {
			if len(rule) < 3 || notPortable.MatchString(rule[2:len(rule)-1]) {
				return false
			}

			pattern, err := regexp.Compile(rule[2 : len(rule)-1])
			if err != nil {
				return false
			}
			if !pattern.MatchString(path) {
				continue
			}
			if rule[0] == 'a' {
				return false
			}

			isRejected = true
			break
		}
	}

	return isRejected
}

// notPortable matches counted repetitions, escaped letters and named classes, which LVM's expressions lack.
var notPortable = regexp.MustCompile(`\{|\\[0-9A-Za-z]|\[:`)

// placeOf names a key together with the file that sets it.
func (m Machine) placeOf(key string) string {
	setting := regexp.MustCompile(`(?m)^([^#\n]*[\s/{])?` + filepath.Base(key) + `\s*=`)

	for _, file := range lvmFiles() {
		if text, _ := os.ReadFile(filepath.Join(m.Root, file)); setting.Match(text) {
			return key + " in " + file
		}
	}

	return key + " in /etc/lvm"
}
