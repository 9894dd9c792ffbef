package activation

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/exclusive"
)

// mdadmFiles returns the places of mdadm.conf. The first that exists counts, with the files in its directory NAME.d.
func mdadmFiles() []string { return []string{"/etc/mdadm/mdadm.conf", "/etc/mdadm.conf"} }

// array is an md array, active or not.
type array struct {
	title    string
	uuid     string // as mdadm writes it
	metadata string // such as "1.2"
	members  []blockdev.Device
}

func (m Machine) obstaclesOfArrays(devices []blockdev.Device) (all []obstacle) {
	for _, device := range devices {
		metadata := device.ArrayMetadata()
		uuid := arrayUUID(device.Identity(), metadata)

		// An array in a container of IMSM or DDF has no UUID in /sys.
		if uuid != "" && (metadata == "0.90" || strings.HasPrefix(metadata, "1.")) {
			active := array{"the array " + device.Name(), uuid, metadata, device.Parts()}
			all = append(all, m.obstaclesOfArray(active)...)
		}
	}

	return all
}

// arrayUUID converts an array's UUID from the kernel's form to that of mdadm. It returns "" for other identities.
func arrayUUID(identity blockdev.Identity, metadata string) string {
	const wordSize, words = 4, 4

	uuid, err := hex.DecodeString(withoutHyphens(string(identity)))
	if err != nil || len(uuid) != words*wordSize || strings.Count(string(identity), "-") != 4 {
		return ""
	}

	var parts []string
	for word := range slices.Chunk(uuid, wordSize) {
		if metadata == "0.90" { // It has numbers in the processor's byte order.
			slices.Reverse(word)
		}
		parts = append(parts, hex.EncodeToString(word))
	}

	return strings.Join(parts, ":")
}

// obstaclesOfArray follows the steps of `mdadm --incremental`, which udev runs for each member.
func (m Machine) obstaclesOfArray(a array) (all []obstacle) {
	config, ok := m.readMdadmConfig()
	if !ok || m.isRunByAdmin("mdadm", "--assemble", "-A", "-As") {
		return nil
	}

	for _, member := range a.members {
		if !config.permits(member.Aliases()) {
			all = append(all, obstacle{cause: causeArrayMember,
				summary: "the DEVICE lines of " + config.file + " lack " + member.Name(),
				todo:    "add it", command: config.appendCommand("DEVICE " + member.Path())})
		}
	}

	lines, hasUnclearLine := config.linesOf(a.uuid)
	switch {
	case len(lines) > 1:
		all = append(all, obstacle{cause: causeArrayTwice,
			summary: "mdadm refuses " + a.title + ", which it lists twice",
			todo:    "keep only one line with UUID=" + a.uuid + " in " + config.file})
	case len(lines) == 1 && slices.Contains(lines[0], "<ignore>"):
		all = append(all, obstacle{cause: causeArrayIgnored, summary: "mdadm is told to ignore " + a.title,
			todo: "delete <ignore> from the line with UUID=" + a.uuid + " in " + config.file})
	case len(lines) == 0 && !hasUnclearLine && config.forbidsUnlisted(a.metadata):
		all = append(all, m.unlistedArray(config, a))
	}

	return all
}

func (m Machine) unlistedArray(config mdadmConfig, a array) obstacle {
	line := "ARRAY UUID=" + a.uuid
	o := obstacle{cause: causeArrayUnlisted, summary: config.file + " allows only listed arrays, and lacks " + a.title,
		todo: "list it", command: config.appendCommand(line)}

	if m.isAppliance() {
		o.cause = causeApplianceArray
		o.remove = func(ctx context.Context) error { return appendOnce(ctx, filepath.Join(m.Root, config.file), line) }
	}

	return o
}

// appendOnce adds a line that a file lacks. Two jobs may do so at once, and mdadm refuses an array that it lists twice.
func appendOnce(ctx context.Context, path, line string) error {
	const lockTimeout = 10 * time.Second

	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}

	var lock *exclusive.Claim
	await.Within(ctx, lockTimeout, func() bool {
		lock, err = exclusive.Lock(file)

		return !errors.Is(err, exclusive.ErrHeld)
	})
	if lock == nil {
		return errors.Join(err, file.Close())
	}
	defer lock.Close()

	text, err := io.ReadAll(file)
	if err != nil || slices.Contains(strings.Split(string(text), "\n"), line) {
		return err
	}

	_, err = file.WriteString("\n" + line + "\n") // The file may not end with a line break.

	return errors.Join(err, file.Sync())
}
