// Package pages makes the manual pages and the shell completion of a Debian package. It makes them from the program's
// own tree of commands and from the documented configuration file, so that they always agree with these.
package pages
