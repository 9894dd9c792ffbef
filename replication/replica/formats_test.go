package replica

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// allowOnly returns a Config.MayWrite that allows the formats of the given versions.
func allowOnly(versions ...int) allowedFormats {
	return func(version int) bool { return slices.Contains(versions, version) }
}

// allowGrainsIf returns a Config.MayWrite that allows what mayRecordGrains asks for, while isAllowed is true.
func allowGrainsIf(isAllowed *atomic.Bool) allowedFormats {
	return func(version int) bool { return isAllowed.Load() && version == catalog.DigestsSince }
}

// allowScrambling lets the pool scramble its undo logs, and skips the test on a processor where it would not.
func allowScrambling(t *testing.T, p *pool) {
	if !hasAES {
		t.Skip("logs are scrambled only by processors with instructions for AES")
	}

	p.recorder.Wait() // The fence reads the formats in the background.
	p.formats = allowOnly(catalog.ScrambledLogsSince)
}

func TestEachFormatWaitsForItsVersion(t *testing.T) {
	formats := map[int]func(allowedFormats) bool{
		20: allowedFormats.mayRecordGrains,
		22: allowedFormats.mayWriteCopies,
		27: allowedFormats.mayHashBlocks,
		28: allowedFormats.mayGrowChecksumLogs,
	}
	if hasAES {
		formats[25] = allowedFormats.mayScrambleLogs
	}

	for since, isAllowed := range formats {
		if isAllowed(nil) {
			t.Errorf("the format of version %d is allowed without Config.MayWrite, want it forbidden", since)
		}

		for _, upgraded := range []int{since - 1, since} {
			got := isAllowed(func(version int) bool { return version <= upgraded })
			if want := upgraded == since; got != want {
				t.Errorf("the format of version %d at version %d: allowed %v, want %v", since, upgraded, got, want)
			}
		}
	}
}
