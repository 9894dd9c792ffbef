// Package poolfs keeps files on a block device, for a pool without a file system. Files are sparse: they begin as
// zeros, and parts of them can become holes again. They have names in small trees of directories, and can be written,
// enlarged, renamed and removed. All that the package knows about the files is in memory, and in a log on the device.
// DESIGN.md argues why a crash at any moment leaves what was promised; docs/dev/FORMATS.md describes the bytes.
package poolfs
