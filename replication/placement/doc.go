// Package placement answers one question: where may a new replica of a volume go?
//
// Options lists all pools, each with the obstacle that rules it out, if any, and Choose chooses among them. The
// controller places replicas with these two functions. Predict and ChooseOnSameNode use them to predict what the
// controller is going to do, so that a CLI command never counts on a move that the controller will not make.
// EncryptionRule limits the use of unencrypted pools, also for moves within a node. RoomRule keeps the replicas of a
// volume in different rooms.
//
// The package has no clock and does no I/O.
package placement
