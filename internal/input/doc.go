// Package input has the one parser for each kind of value that people type: durations, sizes, rates, addresses,
// initiator names, and URLs with credentials. Flags, REST, the configuration file and the set-up all use it.
//
// Each parser follows the same rules:
//
//   - It takes what pmsApp prints, and what Proxmox and Linux write.
//   - A text that an earlier release accepted keeps its meaning. former_parsers_test.go has those parsers, and the
//     fuzz tests compare the results.
//   - It refuses a text with two plausible meanings, and its error names the cause and what to write.
//   - Callers store and send the parsed value, never the text, because nodes of older releases know only the
//     canonical form.
//
// The web interface has to read some values before it sends them (appliance/web/page/format.js).
// testdata/examples.json binds both implementations. TestUsersValuesHaveOneParser in internal/lint keeps further
// parsers out.
package input
