package scsi

import gotgt "github.com/gostor/gotgt/pkg/scsi"

// InquiryChanged tells hosts that the INQUIRY data has changed.
func (lu *LU) InquiryChanged() {
	lu.mu.Lock()
	defer lu.mu.Unlock()
	lu.raiseAttention(nil, uint16(gotgt.ASC_INQUIRY_DATA_HAS_CHANGED))
}
