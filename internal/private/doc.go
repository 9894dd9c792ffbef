// Package private has types for values that not every reader of a message may see: the secret parts of a URL, and the
// names of the files in shares. However such a value is formatted, logged or encoded, it is hidden. So a new message
// cannot forget that. docs/adr/private-values.md says who sees what.
package private
