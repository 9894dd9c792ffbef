// Package limits runs the limits that the manual states, each at its value and one above it. The nodes get only the
// memory that the manual asks for. internal/lint/limits_table_test.go says which test runs which limit.
//
// The tests run one at a time, because each keeps the processors busy.
package limits
