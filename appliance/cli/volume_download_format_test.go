package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

func TestDownloadRefusesNamesThatPromiseAnotherFormat(t *testing.T) {
	for _, name := range []string{"a.ova", "a.VDI", "a.img.gz", "a.raw.zst", "a.qed", "a.xva", "a.zip"} {
		_, err := volumeDownloadCmd{File: name}.chooseFormat()
		if err == nil {
			t.Errorf("%s was accepted, want it refused", name)
		}

		format, err := volumeDownloadCmd{File: name, Format: "raw"}.chooseFormat()
		if err != nil || format != diskprobe.Raw {
			t.Errorf("%s with --format raw: got %q and %v, want raw", name, format, err)
		}
	}

	for name, want := range map[string]diskprobe.Format{"a": diskprobe.Raw, "a.img": diskprobe.Raw,
		"a.2027-01-01": diskprobe.Raw, "a.gz.vhdx": diskprobe.VHDX, "-": ""} {
		format, err := volumeDownloadCmd{File: name}.chooseFormat()
		if format != want {
			t.Errorf("%s: got %q and %v, want %q", name, format, err, want)
		}
	}
}

func TestDownloadNamesLargeSectorsOrRefusesTheFormat(t *testing.T) {
	for format, isRefused := range map[diskprobe.Format]bool{diskprobe.Raw: false, diskprobe.QCOW2: false,
		diskprobe.VMDK: true, diskprobe.VHD: true, diskprobe.VHDX: true} {
		err := checkSectorSize(api.Volume{Logical: 4096}, format)
		if (err != nil) != isRefused {
			t.Errorf("%s: got %v, want a refusal: %t", format, err, isRefused)
		}
	}

	var text strings.Builder
	showDownloaded(&text, "vm1", downloaded{File: "vm1.raw", Format: diskprobe.Raw, Logical: 4096, Outdated: true})

	for _, want := range []string{"4096 bytes", "lacks what hosts have written", "qm disk import VMID vm1.raw"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("got %q, want it to say %q", text.String(), want)
		}
	}
}
