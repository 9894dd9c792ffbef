package api

import (
	"context"
	_ "embed"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/pmsapp/pmsapp/internal/version"
)

var getOpenAPI = download(row{
	pattern: "GET /v1/openapi.json", at: anywhere, may: reader, names: "*",
	does: "describes this interface as OpenAPI 3.1 has it",
}, "application/json")

// openAPILines is the OpenAPI document without the program's version. Each line has a JSON value, after the keys that
// lead to it. So a call or a type is one line, and branches seldom conflict in the file. TestEmbeddedOpenAPIIsCurrent
// generates it from the declarations of the calls and from the comments of their types.
//
//go:embed openapi.txt
var openAPILines string

// openAPIDocument returns the OpenAPI document as JSON.
func openAPIDocument(context.Context) ([]byte, error) {
	document := map[string]any{"info": map[string]any{"version": version.Short()}}

	for line := range strings.Lines(openAPILines) {
		start := valueStart.FindStringIndex(line)[0]
		setMember(document, strings.Fields(line[:start]), json.RawMessage(line[start:]))
	}

	return json.Marshal(document)
}

// valueStart finds the blank before the value of a line. Keys have no blanks, and begin with a letter or a slash.
var valueStart = regexp.MustCompile(` [{\["]`)

// setMember puts a value into nested objects, and creates those that are missing.
func setMember(object map[string]any, keys []string, value any) {
	last := len(keys) - 1
	for _, key := range keys[:last] {
		if object[key] == nil {
			object[key] = map[string]any{}
		}
		object = object[key].(map[string]any)
	}

	object[keys[last]] = value
}
