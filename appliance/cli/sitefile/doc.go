// Package sitefile reads and writes the YAML file in which admins keep the configuration of a site, compares it with a
// cluster, and makes the calls that bring the cluster in line with it.
//
// kind.go says what an object of the file is, and kinds*.go list the kinds with their keys and calls. The settings of
// volumes, hosts and the cluster come from the table in package settings. read*.go and write.go have the format, and
// plan*.go compare. rehearse.go has the steps judged, and apply.go carries them out. DESIGN.md has the rules.
package sitefile
