package web

import (
	"os"
	"strings"
)

// outcome is what becomes of a file that is given as the source of an import.
type outcome struct {
	disk  string // the raw disk that the volume must equal; empty: the file is refused
	isRaw bool   // so the browser can upload it
	// words are in the refusal, and name the right file or command. The browser has them, too, unless only the decoding
	// of the image finds the cause. Then the browser names the command.
	words        []string
	needsDecoder bool
}

func decoded(disk string) outcome        { return outcome{disk: disk} }
func copied(disk string) outcome         { return outcome{disk: disk, isRaw: true} }
func refused(words ...string) outcome    { return outcome{words: words} }
func unreadable(words ...string) outcome { return outcome{words: words, needsDecoder: true} }

// leadsTo is the refusal of a file that names the right one.
func leadsTo(why, right string) outcome { return refused(why, right+" instead") }

// guestFolder is a folder of a hypervisor, with the outcome of each file in it.
type guestFolder struct {
	name  string
	make  func(f folder)
	files map[string]outcome
}

const (
	older     = "lacks the guest's newer data"
	part      = "only a part of a disk"
	aText     = "is a text"
	memory    = "saved memory"
	firmware  = "firmware"
	encrypted = "is encrypted"

	avhdx      = "web_6F1B0A52-93C4-4E0B-8D3A-5B7C1E2F9A10.avhdx"
	secondHalf = "RW 8192 FLAT \"web-f002.vmdk\" 0"
)

func vmx(disk string) string {
	return ".encoding = \"UTF-8\"\nconfig.version = \"8\"\nscsi0:0.fileName = \"" + disk + "\"\n"
}

// guestFolders is the one table of sources.
var guestFolders = []guestFolder{
	{"ESXi", func(f folder) {
		f.esxiDisk("web", newDisk)
		f.write("web.vmx", vmx("web.vmdk")+strings.Repeat("\n", 512-len(vmx("web.vmdk"))))
		f.write("vmware.log", "2026-01-01T10:00:00.000Z In(05) vmx - Log for VMware ESX\n")
		f.write("web.vmxf", `<?xml version="1.0"?><Foundry/>`)
		f.binaryFile("web.nvram", "MRVN")
		f.binaryFile("web-3f2a.vswp", "")
		f.binaryFile("web-ctk.vmdk", "")
	}, map[string]outcome{
		"web.vmdk":      decoded(newDisk),
		"web-flat.vmdk": copied(newDisk),
		"web.vmx":       leadsTo(aText, "web.vmdk"),
		"vmware.log":    leadsTo(aText, "web.vmdk"),
		"web.vmxf":      leadsTo(aText, "web.vmdk"),
		"web.nvram":     leadsTo(firmware, "web.vmdk"),
		"web-3f2a.vswp": leadsTo(memory, "web.vmdk"),
		"web-ctk.vmdk":  leadsTo("an index", "web.vmdk"),
	}},

	// The numbers were reused, one parent has a path of the datastore, and the third snapshot is a left branch.
	{"ESXi with snapshots", func(f folder) {
		f.esxiDisk("web", oldDisk)
		f.esxiSnapshot("web-000002", oldDisk, middleDisk, "2", "1", "/vmfs/volumes/5e1f-77aa/web/web.vmdk")
		f.esxiSnapshot("web-000001", middleDisk, newDisk, "3", "2", "[datastore 1] web-000002.vmdk")
		f.esxiSnapshot("web-000003", oldDisk, middleDisk, "4", "1", "web.vmdk")
		f.write("web.vmx", vmx("web-000001.vmdk"))
		f.binaryFile("web-Snapshot1.vmsn", "\xd2\xbe\xd2\xbe")
	}, map[string]outcome{
		"web-000001.vmdk":       decoded(newDisk),
		"web.vmdk":              leadsTo(older, "web-000001.vmdk"),
		"web-flat.vmdk":         leadsTo(older, "web-000001.vmdk"),
		"web-000002.vmdk":       leadsTo(older, "web-000001.vmdk"),
		"web-000003.vmdk":       leadsTo("an older state", "web-000001.vmdk"),
		"web-000001-delta.vmdk": leadsTo(part, "web-000001.vmdk"),
		"web-000002-delta.vmdk": leadsTo(part, "web-000001.vmdk"),
		"web-000003-delta.vmdk": leadsTo(part, "web-000001.vmdk"),
		"web.vmx":               leadsTo(aText, "web-000001.vmdk"),
		"web-Snapshot1.vmsn":    leadsTo(memory, "web-000001.vmdk"),
	}},

	{"ESXi with faulty disks", func(f folder) {
		f.esxiDisk("secret", oldDisk, `encryptionKeys="vmware:key/list/(pair/(a,b))"`,
			`ddb.iofilters = "vmwarevmcrypt"`)
		f.esxiDisk("other", oldDisk)
		f.esxiSnapshot("orphan", oldDisk, newDisk, "2", "99", "other.vmdk")
		f.redoLog("resized-delta.vmdk", oldDisk, newDisk)
		f.write("resized.vmdk", vmdkDescriptor("1", "ffffffff", "vmfsSparse",
			`RW 8192 VMFSSPARSE "resized-delta.vmdk"`))
		f.binaryFile("lone-000001-sesparse.vmdk", "\xbe\xba\xfe\xca\x00\x00\x00\x00")
	}, map[string]outcome{
		"secret.vmdk":               refused(encrypted, "decrypt the guest"),
		"secret-flat.vmdk":          refused(encrypted, "decrypt the guest"),
		"orphan.vmdk":               unreadable("does not match its child", "copy the right parent"),
		"orphan-delta.vmdk":         leadsTo(part, "orphan.vmdk"),
		"other.vmdk":                leadsTo(older, "orphan.vmdk"),
		"other-flat.vmdk":           leadsTo(older, "orphan.vmdk"),
		"resized.vmdk":              unreadable("gives 8388608 bytes, but its descriptor says 4194304"),
		"resized-delta.vmdk":        leadsTo(part, "resized.vmdk"),
		"lone-000001-sesparse.vmdk": refused(part, "name its descriptor"),
	}},

	{"VMware on Windows", func(f folder) {
		disk := string(f.read(f.disk(newDisk)))
		f.write("web-f001.vmdk", disk[:guestDiskSize/2])
		f.write("web-f002.vmdk", disk[guestDiskSize/2:])

		split := vmdkDescriptor("1", "ffffffff", "twoGbMaxExtentFlat", "", `RW 8192 FLAT "D:\VMs\WEB-f001.vmdk" 0`,
			secondHalf)
		f.write("web.vmdk", "\ufeff"+strings.ReplaceAll(split, "\n", "\r\n"))

		f.copyDisk(newDisk, "Büro-flat.vmdk")
		f.write("Büro.vmdk", vmdkDescriptor("1", "ffffffff", "monolithicFlat", `encoding="windows-1252"`,
			extent("FLAT", "B\xfcro-flat.vmdk")+" 0"))
		f.write("notepad.vmdk", string(encodeUTF16("\ufeff"+vmdkDescriptor("1", "ffffffff", "vmfs",
			extent("VMFS", "Büro-flat.vmdk")))))

		f.copyDisk(newDisk, "表-flat.vmdk") // In Shift JIS, the second byte of this character is a backslash.
		f.write("表.vmdk", vmdkDescriptor("1", "ffffffff", "vmfs", `encoding="Shift_JIS"`,
			extent("VMFS", "\x95\x5c-flat.vmdk")))
	}, map[string]outcome{
		"web.vmdk":       decoded(newDisk),
		"web-f001.vmdk":  leadsTo(part, "web.vmdk"),
		"web-f002.vmdk":  leadsTo(part, "web.vmdk"),
		"Büro.vmdk":      decoded(newDisk),
		"notepad.vmdk":   decoded(newDisk),
		"Büro-flat.vmdk": copied(newDisk),
		"表.vmdk":         decoded(newDisk),
		"表-flat.vmdk":    copied(newDisk),
	}},

	{"an exported guest", func(f folder) {
		f.convert(newDisk, "web-disk1.vmdk", "vmdk", "-o", "subformat=streamOptimized")
		f.write("web.ovf", "\ufeff<?xml version=\"1.0\"?>\r\n<Envelope/>\r\n")
		f.write("web.mf", "SHA256(web.ovf)= 00")
		f.run("", "tar", "-cf", "web.ova", "web.ovf", "web-disk1.vmdk")
	}, map[string]outcome{
		"web-disk1.vmdk": decoded(newDisk),
		"web.ovf":        leadsTo(aText, "web-disk1.vmdk"),
		"web.mf":         leadsTo(aText, "web-disk1.vmdk"),
		"web.ova":        refused("tar -xf"),
	}},

	{"Hyper-V", func(f folder) {
		f.convert(newDisk, "web.vhdx", "vhdx", "-o", "block_size=1M")
		f.convert(newDisk, "fixed.vhd", "vpc", "-o", "subformat=fixed,force_size=on")
		f.largeSectorVHDX(largeGPT, "large.vhdx")
		f.convert(oldDisk, "4A1F.vmgs", "vpc", "-o", "subformat=fixed,force_size=on")
		f.binaryFile("4A1F.vmcx", "")
		f.binaryFile("4A1F.VMRS", "")
		f.binaryFile("web.vhdx.rct", "")
	}, map[string]outcome{
		"web.vhdx":     decoded(newDisk),
		"fixed.vhd":    decoded(newDisk),
		"large.vhdx":   decoded(largeGPT),
		"4A1F.vmgs":    refused(firmware, "web.vhdx"),
		"4A1F.vmcx":    refused("configuration", "web.vhdx"),
		"4A1F.VMRS":    refused(memory, "web.vhdx"),
		"web.vhdx.rct": refused("an index", "web.vhdx"),
	}},

	{"Hyper-V with checkpoints", func(f folder) {
		for _, name := range []string{"web.vhdx", "template.vhdx"} {
			f.convert(oldDisk, name, "vhdx", "-o", "block_size=1M")
		}

		f.differencingVHDX(avhdx, `.\web.vhdx`)
		f.differencingVHDX("child.vhdx", `..\Templates\TEMPLATE.VHDX`)
		f.convert(oldDisk, "base.vhd", "vpc", "-o", "force_size=on")
		f.differencingVHD("7c0e.vhd", "base.vhd")
	}, map[string]outcome{
		"web.vhdx":      refused(older, avhdx, "Convert-VHD"),
		avhdx:           unreadable("differencing", "Convert-VHD"),
		"template.vhdx": refused(older, "child.vhdx", "Convert-VHD"),
		"child.vhdx":    unreadable("differencing", "Convert-VHD"),
		"base.vhd":      refused(older, "7c0e.vhd", "Convert-VHD"),
		"7c0e.vhd":      unreadable("differencing", "Convert-VHD"),
	}},

	{"libvirt", func(f folder) {
		f.convert(oldDisk, "web.qcow2", "qcow2")
		f.overlay("web.1735689600", oldDisk, middleDisk, "/gone/libvirt/images/web.qcow2", "qcow2")
		f.overlay("web.snap2.qcow2", middleDisk, newDisk, "/gone/libvirt/images/web.1735689600", "qcow2")
		f.copyDisk(oldDisk, "db.img")
		f.overlay("db.snap", oldDisk, newDisk, "/gone/libvirt/images/db.img", "raw")
		f.write("web.xml", "<domain type='kvm'>\n</domain>\n")
		f.binaryFile("web.save", "LibvirtQemudSave")
		f.binaryFile("web_VARS.fd", "")
	}, map[string]outcome{
		"web.snap2.qcow2": decoded(newDisk),
		"web.qcow2":       leadsTo(older, "web.snap2.qcow2"),
		"web.1735689600":  leadsTo(older, "web.snap2.qcow2"),
		"db.img":          leadsTo(older, "db.snap"),
		"db.snap":         unreadable("add --format qcow2"),
		"web.xml":         refused(aText, "web.snap2.qcow2"),
		"web.save":        refused(memory, "web.snap2.qcow2"),
		"web_VARS.fd":     refused(firmware, "web.snap2.qcow2"),
	}},

	{"libvirt with faulty disks", func(f folder) {
		f.run("", "qemu-img", "create", "-f", "qcow2", "base.qcow2", "16M")
		f.overlay("stranger.qcow2", oldDisk, newDisk, "/gone/base.qcow2", "qcow2")
		f.overlay("self.qcow2", oldDisk, newDisk, "/gone/self.qcow2", "qcow2")
		f.convert(oldDisk, "secret.qcow2", "qcow2")
		f.patch("secret.qcow2", func(image []byte) { image[35] = 2 })
		f.binaryFile("secret.img", "LUKS\xba\xbe\x00\x01"+strings.Repeat("\x00", 96)+"\x00\x00\x0f\xc8")
	}, map[string]outcome{
		"base.qcow2":     leadsTo(older, "stranger.qcow2"),
		"stranger.qcow2": unreadable("does not match its child"),
		"self.qcow2":     unreadable("which is missing"),
		"secret.qcow2":   refused(encrypted, "qemu-img convert"),
		"secret.img":     refused(encrypted, "qemu-img convert"),
	}},

	{"VirtualBox", func(f folder) {
		const id = "2ebfd8e9-9868-4688-8f3f-97e3f9def370"

		f.convert(newDisk, "plain.vdi", "vdi")
		f.convert(oldDisk, "web.vdi", "vdi")
		f.differencingVDI("Snapshots/{51a0}.vdi", "web.vdi")
		f.convert(oldDisk, "db.vmdk", "vmdk")
		f.addToEmbeddedDescriptor("db.vmdk", `ddb.uuid.image="`+id+`"`)
		f.convert(newDisk, "Snapshots/{77c3}.vmdk", "vmdk")
		f.addToEmbeddedDescriptor("Snapshots/{77c3}.vmdk", `ddb.uuid.parent="`+id+`"`)
		f.write("web.vbox", "<?xml version=\"1.0\"?>\n<VirtualBox/>\n")
		f.binaryFile("Snapshots/2026-01-01.sav", "\x7fVirtualBox SavedState V2.0\n")
	}, map[string]outcome{
		"plain.vdi":                refused("qemu-img convert -O qcow2"),
		"web.vdi":                  refused(older, "VBoxManage clonemedium", "{51a0}.vdi"),
		"Snapshots/{51a0}.vdi":     refused("VBoxManage clonemedium", "{51a0}.vdi"),
		"db.vmdk":                  refused(older, "VBoxManage clonemedium", "{77c3}.vmdk"),
		"Snapshots/{77c3}.vmdk":    unreadable("VBoxManage clonemedium", "{77c3}.vmdk"),
		"web.vbox":                 refused(aText, "plain.vdi"),
		"Snapshots/2026-01-01.sav": refused(memory, "{51a0}.vdi"),
	}},

	{"Proxmox", func(f folder) {
		f.convert(oldDisk, "snap-s1-vm-100-disk-0.qcow2", "qcow2")
		f.overlay("vm-100-disk-0.qcow2", oldDisk, newDisk, "snap-s1-vm-100-disk-0.qcow2", "qcow2")
		f.copyDisk(newDisk, "vm-100-disk-1.raw")
		f.binaryFile("vm-100-state-s1.raw", "QEVM\x00\x00\x00\x03")
		f.write("100.conf", "scsi0: local:100/vm-100-disk-0.qcow2\n")
		f.binaryFile("vzdump.vma", "VMA\x00")
		f.binaryFile("vzdump.vma.lzo", "\x89LZO\x00\r\n\x1a\n")
		f.binaryFile("vzdump.vma.zst", "\x28\xb5\x2f\xfd")
		f.binaryFile("vzdump.vma.gz", "\x1f\x8b\x08")
	}, map[string]outcome{
		"vm-100-disk-0.qcow2":         decoded(newDisk),
		"vm-100-disk-1.raw":           copied(newDisk),
		"snap-s1-vm-100-disk-0.qcow2": leadsTo(older, "vm-100-disk-0.qcow2"),
		"vm-100-state-s1.raw":         refused(memory, "vm-100-disk-0.qcow2"),
		"100.conf":                    refused(aText, "vm-100-disk-0.qcow2"),
		"vzdump.vma":                  refused("vma extract"),
		"vzdump.vma.lzo":              refused("lzop -d"),
		"vzdump.vma.zst":              refused("zstd -d"),
		"vzdump.vma.gz":               refused("gzip -dk"),
	}},

	{"copies of disks", func(f folder) {
		f.copyDisk(largeGPT, "gpt.dd")
		f.copyDisk(largeMBR, "mbr")
		f.convert(largeGPT, "gpt.qcow2", "qcow2")
		f.copyDisk(unknownDisk, "data.backup")
		f.copyDisk(newDisk, "misnamed.img.gz")
		f.binaryFile("disk.img.lz4", "\x04\x22\x4d\x18")
		f.check(os.Link(f.path("misnamed.img.gz"), f.path("misnamed.vmem")))
	}, map[string]outcome{
		"gpt.dd":          copied(largeGPT),
		"mbr":             copied(largeMBR),
		"gpt.qcow2":       decoded(largeGPT),
		"data.backup":     copied(unknownDisk),
		"misnamed.img.gz": copied(newDisk),
		"misnamed.vmem":   copied(newDisk),
		"disk.img.lz4":    refused("lz4 -dm"),
	}},
}
