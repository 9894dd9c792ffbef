// Package powerdisk provides disks for tests whose power can fail. A power failure loses any of the unflushed writes,
// like on a real disk with a volatile cache. The disks can also be made to fail and to hang. Programs use them through
// a file system of the kernel, so that the whole path from a write to the medium is the real one. DESIGN.md explains
// how. The package needs root, /dev/fuse and loop devices.
package powerdisk
