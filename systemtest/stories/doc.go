// Package stories tests what happens at a small site in the course of a year: a pool fills, a disk dies, a node dies,
// a cable is pulled, and both hosts are restarted. Each story uses the commands of the manual, while QEMU guests write.
// The site has snapshots, a clone, a schedule and a volume in the trash, and its leader is killed in each step.
//
// A story fails if a command fails, if a guest gets an error or reads anything but what it has written last, or if a
// volume, a snapshot or a copy is missing at the end.
//
// A command that is refused because the killed leader is offline is repeated. At the end the clone must still share its
// data. `make stories` runs two of the stories, chosen by TURN, and go test runs all. They need root.
package stories
