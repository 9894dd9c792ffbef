//go:build !linux

package block

// Only the Go client is built for other systems than Linux. There the arena is empty, and all buffers come from Get.

func mapHugePages(int) []byte { return nil }

func releasePages([]byte) error { return nil }
