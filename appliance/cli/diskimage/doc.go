// Package diskimage reads and writes the disk images of hypervisors. It handles raw images itself, and has QEMU's tools
// qemu-img and qemu-nbd decode the other formats. There are two exceptions: QEMU cannot read a VHDX with sectors of
// 4096 bytes (vhdx_reader.go), and flushes a VMDK for each grain that it writes (vmdk_writer.go).
//
// An image is untrusted input. It can name other files, and QEMU opens some of them before it reports their names. So
// package diskprobe reads those names first, and QEMU is started only with files that references.go has admitted. This
// package also looks for what QEMU accepts silently (check_*.go): a file that is cut off reads as zeros.
package diskimage
