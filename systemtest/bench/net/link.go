package main

import (
	"encoding/binary"
	"time"
)

// link describes the cables of the network. Each machine has one, which leads to the switch. Both directions have the
// whole rate.
type link struct {
	Rate  float64       // in bits per second
	Delay time.Duration // from any machine to any other one, besides the time that the bits take to pass a cable
	Cut   [2]string     // the addresses of two machines between which the switch drops all packets
}

// cableState says until when the two directions of a machine's cable are occupied, as times since the switch was
// started.
type cableState struct {
	sending, receiving time.Duration
}

// pass returns when the last byte of a packet arrives that is sent at now. The switch passes on the bits as they come
// in, but a packet waits while earlier ones occupy the sender's or the receiver's cable. So packets reach a machine in
// the order of the calls.
func (l link) pass(from, to *cableState, now time.Duration, bytes int) time.Duration {
	takes := time.Duration(float64(bytes) * 8 / l.Rate * float64(time.Second))
	begins := max(now, from.sending)
	from.sending = begins + takes
	to.receiving = max(begins+l.Delay, to.receiving) + takes
	return to.receiving
}

const (
	// offload is the size of the header (struct virtio_net_hdr) that the kernel puts in front of each packet.
	offload = 10
	// frame is what Ethernet adds to each packet: preamble, header, checksum, and the gap between frames.
	frame = 8 + 14 + 4 + 12
)

// onWire returns how many bytes a packet takes on a cable. The kernel hands over many TCP segments as one large packet
// with one header. On a cable each segment has that header, and a frame, of its own.
func onWire(data []byte) int {
	// These fields are in the byte order of the machine: gso_size, the number of bytes of each segment, or 0 if the
	// packet is sent as it is; and csum_start, where the TCP header begins.
	segment, tcp := int(binary.NativeEndian.Uint16(data[4:])), int(binary.NativeEndian.Uint16(data[6:]))
	packet := data[offload:]
	const length = 12 // the offset of the length of the TCP header, which is in the upper four bits, in words
	if segment == 0 || tcp+length >= len(packet) {
		return len(packet) + frame
	}
	headers := tcp + int(packet[tcp+length]>>4)*4
	segments := (len(packet) - headers + segment - 1) / segment
	return len(packet) - headers + segments*(headers+frame)
}
