// Package diskprobe says what the source of an import is, and what speaks against taking it for a guest's present disk.
// It is the one owner of these rules: the command runs them on the files of a folder, and a node runs them for the web
// interface, on the parts of files that the browser sends. docs/adr/inspection.md gives the reasons.
//
// The package opens no file and decodes no image. All that it reads is untrusted.
//
//	inspection.go    Inspect, its result, and who may override an objection; inspection_text.go words it
//	format.go        the formats, by name and by content
//	header*.go       what an image says about itself and about other files; reference.go compares such names
//	folder.go        how the files of a folder belong together; folder_newest.go finds the guest's present disk
//	not_a_disk.go    archives, texts, and the other files of a guest
//	layout.go        partitions, and the sector size that they imply
package diskprobe
