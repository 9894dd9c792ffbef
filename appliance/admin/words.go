package admin

import "github.com/pmsapp/pmsapp/internal/say"

// These are the short names that this package has for the functions of package say.

func names(all []string) string                    { return say.Names(all) }
func listed(all []string, last string) string      { return say.Listed(all, last) }
func plural(all []string, one, many string) string { return say.Plural(all, one, many) }
func capital(s string) string                      { return say.Capital(s) }
func inMiB(n int64) string                         { return say.FewBytes(n) }
