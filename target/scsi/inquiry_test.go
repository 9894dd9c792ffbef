package scsi_test

import (
	"encoding/binary"
	"testing"
)

func TestOnlyASolidStateUnitReportsThatItDoesNotRotate(t *testing.T) {
	r := newRig(t)

	for is, want := range map[bool]uint16{true: 1, false: 0} {
		r.lu.SetSolidState(is)

		page := r.good(r.do(cdb(0x12, 1, 0xb1, 0, 64), nil, 64))
		if got := binary.BigEndian.Uint16(page[4:]); got != want {
			t.Errorf("solid state %v: expected the rotation rate %d, got %d", is, want, got)
		}
	}
}
