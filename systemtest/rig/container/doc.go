// Package container starts machines for tests. They are containers (systemd-nspawn) with their own systemd, on a
// network of the test that has no way out. A machine keeps its system disk when it is restarted, and its power can be
// cut.
package container
