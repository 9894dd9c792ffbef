// Package effects judges each changing call of the API by its effect. DESIGN.md says how, and how to add a call.
package effects
