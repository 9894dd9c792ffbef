// Package ups asks the NUT server of an uninterruptible power supply for its status (RFC 9271). It reports when the
// power is about to end, and when the mains are back.
//
// client.go reads answers. session.go asks the server, and logs in so that the server waits for this node.
// judge.go and recovery.go decide what the answers mean, without clock or I/O. watch.go asks every few seconds, and
// reports what was decided.
package ups
