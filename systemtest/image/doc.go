// Package image tests the appliance's images. It builds them and checks each form. Then it boots one under QEMU, which
// emulates the processor. cloud-init makes the machine a node, a host uses its LUN, and the machine shuts down when
// asked to.
//
// The machine boots by BIOS and by UEFI, into a new kernel after an update, and as an imported guest. Emulation is
// slow, so run `make image-test` on an idle machine.
package image
