package block

import "testing"

func TestIsZeroFindsEachSingleByte(t *testing.T) {
	for length := range 130 {
		b := make([]byte, length)
		if !IsZero(b) {
			t.Errorf("%d zeros count as data, want them to count as zeros", length)
		}

		for i := range b {
			b[i] = 1
			if IsZero(b) {
				t.Errorf("%d bytes with a one at offset %d count as zeros, want them to count as data", length, i)
			}
			b[i] = 0
		}
	}

	if IsZero([]byte{7, 7, 7}) {
		t.Error("three equal bytes count as zeros, want them to count as data")
	}
}
