package api

import "strings"

// Reservation describes the SCSI reservation of a volume, and the keys that hosts have registered. Only hosts change
// them. They end with the volume's export or last map.
type Reservation struct {
	// Type is "write exclusive" or "exclusive access", which may be followed by ", registrants only" or ", all
	// registrants". It is "SCSI-2" after a RESERVE command, and absent if hosts have only registered keys.
	Type string `json:"type,omitempty"`
	// Holders names the hosts that hold the reservation. A host without a name is named by its initiator.
	Holders    []string       `json:"holders,omitempty"`
	Registered []Registration `json:"registered,omitempty"`
}

// ReservationSCSI2 is the type of a reservation that a RESERVE command has made.
const ReservationSCSI2 = "SCSI-2"

// Registration is a key that an initiator has registered for persistent reservations.
type Registration struct {
	Initiator string `json:"initiator"`
	Host      string `json:"host,omitempty"` // the name of the host that has this initiator, if one was added
	Key       string `json:"key"`            // hexadecimal, such as 0xa1
	// Paths says where the key is registered. An entry is the name of a node for its own portal, "removed node", or
	// "virtual address", which includes the home addresses.
	Paths []string `json:"paths"`
}

// StillReservedText says that a host which has lost access still holds the reservations of some volumes. It is empty if
// there are none.
func StillReservedText(volumes []string) string {
	if len(volumes) == 0 {
		return ""
	}

	return "The host that has lost access still holds the SCSI reservation of " + strings.Join(volumes, ", ") +
		", so others may be unable to write. Preempt or clear it from a host that has the volume, " +
		"for example with sg_persist."
}
