//go:build !race

package sockread

const raceDetector = false
