// Package site measures what the daily work of a real site costs: large thin volumes with many snapshots, aged pools on
// whole disks, and a share with many files. It counts bytes, flushes, processor time and memory, and relates them to
// what the guests did. It needs root. `make bench-site` runs it at full size, and CI runs a small form.
package site
