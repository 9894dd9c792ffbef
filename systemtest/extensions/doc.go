// Package extensions tests a program that has only the core: no backups, no standby and no imports.
package extensions
