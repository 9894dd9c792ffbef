// Package stream detects sequential streams among the writes to a replica, and says which range ahead of each stream is
// due to be prepared. It does no I/O, and only speed and space depend on its answers (../DESIGN.md, "Streams").
package stream
