package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// chooseFormat returns the format of a download. It refuses a name that promises something else.
func (cmd volumeDownloadCmd) chooseFormat() (diskprobe.Format, error) {
	if cmd.File == "-" {
		return "", errors.New("an image cannot be written to standard output, because it is read back: name a file")
	}

	promised := diskprobe.ForeignFormatByName(cmd.File)
	if promised != "" && cmd.Format == "" {
		return "", fmt.Errorf("the name %q says that the file is %s, which this command does not write: end it in "+
			".raw, .qcow2, .vmdk, .vhd or .vhdx, or add --format", cmd.File, promised)
	}

	return cmp.Or(diskprobe.Format(cmd.Format), diskprobe.FormatByName(cmd.File), diskprobe.Raw), nil
}

// checkSectorSize refuses a format in which a guest would not find the partitions of a volume.
func checkSectorSize(v api.Volume, format diskprobe.Format) error {
	if v.Logical != diskprobe.LargeSectorSize || !format.RecordsOnlySmallSectors() {
		return nil
	}

	return fmt.Errorf("%s has sectors of 4096 bytes, but a %s image would say 512, so that no guest would find its "+
		"partitions: download it as raw or qcow2", v.Name, format)
}

// showDownloaded reports a complete download, and ends with the step that its hypervisor still needs.
func showDownloaded(w io.Writer, volume string, d downloaded) {
	fmt.Fprintf(w, "%s has %s as it was at %s: a verified %s image of %s.\n", escapeControls(d.File), volume,
		d.Time.Local().Format(time.DateTime), d.Format, humanize.Size(d.Size))

	if d.Outdated {
		fmt.Fprintf(w, "It lacks what hosts have written to %s since. To move the guest, shut it down, and download "+
			"it again.\n", volume)
	}

	if d.Logical == diskprobe.LargeSectorSize {
		fmt.Fprintln(w, "Its sectors have 4096 bytes, which the image does not record. Give the guest a disk with "+
			"that sector size, in QEMU by logical_block_size=4096.")
	}

	fmt.Fprintln(w, escapeControls(remainingStep(d.Format, filepath.Base(d.File))))
}

// remainingStep says what the hypervisor of a format needs before a guest can use the file.
func remainingStep(format diskprobe.Format, name string) string {
	file := humanize.Word(name)

	switch format {
	case diskprobe.VMDK:
		converted := humanize.Word(strings.TrimSuffix(name, filepath.Ext(name)) + "-esxi.vmdk")
		return fmt.Sprintf("For ESXi, copy it to a datastore, and convert it there: vmkfstools -i %s -d thin %s", file,
			converted)
	case diskprobe.VHD:
		return fmt.Sprintf("For XCP-ng, copy it to a host, run vhd-util repair -n %s, and import it into a new, "+
			"larger disk: xe vdi-import uuid=VDI filename=%s format=vhd", file, file)
	case diskprobe.VHDX:
		return fmt.Sprintf("For Hyper-V, copy it to a host as a file that is not sparse, and attach it: "+
			"Add-VMHardDiskDrive -VMName GUEST -Path '%s'", strings.ReplaceAll(name, "'", "''"))
	}

	return fmt.Sprintf("For Proxmox, copy it to a host, and give it to a guest: qm disk import VMID %s STORAGE", file)
}
