package iscsitest

import (
	"bytes"
	"embed"
	"io/fs"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

//go:embed testdata/sessions/*.bin
var recorded embed.FS

// Sessions returns what other initiators (libiscsi's test suite and QEMU) have sent in complete sessions without
// digests, beginning with the login. They were recorded by TestRecord in systemtest/rig/libiscsi, and are seeds for
// fuzzing.
func Sessions() (all [][]byte) {
	// The pattern is valid, and the files are embedded, so neither can fail.
	files, _ := fs.Glob(recorded, "testdata/sessions/*.bin")
	for _, f := range files {
		b, _ := recorded.ReadFile(f)
		all = append(all, b)
	}
	return all
}

// PDU is a PDU of a recorded session.
type PDU struct {
	iscsi.BHS
	CDB  []byte // of a SCSI command
	Data []byte
}

// PDUs splits a recorded session into its PDUs, up to the first that is incomplete.
func PDUs(session []byte) (all []PDU) {
	r := iscsi.NewReader(bytes.NewReader(session))
	r.SetMaxData(1 << 20)
	for {
		h, err := r.Next()
		if err != nil {
			return all
		}
		p := PDU{BHS: *h}
		if h.Opcode() == iscsi.OpSCSICommand {
			p.CDB, _, _ = iscsi.CDB(nil, h, r.AHS())
		}
		p.Data = make([]byte, r.Pending())
		if r.ReadData(p.Data) != nil {
			return all
		}
		all = append(all, p)
	}
}
