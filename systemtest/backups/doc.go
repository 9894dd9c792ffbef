// Package backups tests backups with real daemons, the command line, an S3 server with object lock, sshd and the kopia
// program. It tells three stories: the fire, the intruder, and the restore without pmsApp. It also has backups meet
// what else happens to volumes, and gives them bad input.
//
// The tests need root. To save time, all except TestRestoreWithKopiaAlone use a cheaper key derivation than a release.
package backups
