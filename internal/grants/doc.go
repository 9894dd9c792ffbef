// Package grants describes who may use a volume, and compares the access that two states of the catalog give. It does
// no I/O and keeps no state. DESIGN.md says who does what with the difference.
//
// site.go and volume.go have the access as admins have stated it. login.go and share_rules.go say whom that admits.
// grant.go names its parts, which owners.go and setup.go list. difference.go compares two states, and revocations.go
// reads what was revoked.
package grants
