package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/pmsapp/pmsapp/internal/version"
)

// schemas is the prefix of the references to type schemas in an OpenAPI document.
const schemas = "#/components/schemas/"

// openAPI describes the table of calls as an OpenAPI 3.1 document (https://spec.openapis.org/oas/v3.1.1). It takes the
// schemas from the Go types of the calls, and the descriptions from the comments of those types.
func (s *Server) openAPI() ([]byte, error) {
	types := huma.NewMapRegistry(schemas, huma.DefaultSchemaNamer)
	docs, err := comments()
	if err != nil {
		return nil, err
	}
	enumerations, err := readEnumerations()
	if err != nil {
		return nil, err
	}
	doc := &huma.OpenAPI{OpenAPI: "3.1.0", Paths: map[string]*huma.PathItem{},
		Info: &huma.Info{Title: "pmsApp", Version: version.Short(), Description: "Any node answers any call. A call " +
			"that changes something carries an Idempotency-Key, and takes effect once, however often it is repeated " +
			"with the same key. Repeat it with the same key if the answer was lost, or if the error was no-leader."},
		Components: &huma.Components{Schemas: types, SecuritySchemes: map[string]*huma.SecurityScheme{
			"token": {Type: "http", Scheme: "bearer"}}},
		Security: []map[string][]string{{"token": {}}}}
	taken := map[string]bool{} // names of the schemas of bodies that clients send
	for _, c := range s.calls {
		if c.body != nil {
			taken[strings.TrimPrefix(types.Schema(c.body, true, "").Ref, schemas)] = true
		}
		doc.AddOperation(c.operation(types, docs, enumerations))
	}
	for name, schema := range types.Map() {
		if !taken[name] {
			schema.AdditionalProperties = nil // a newer node may answer with more keys
		}
		for key, p := range schema.Properties {
			enumerations.addTo(p, name+"."+key)
			if p.Type == "" && p.Ref == "" { // a json.RawMessage: the arguments of a kind, or the body of a remedy
				p.Type = huma.TypeObject
			}
		}
		docs.describe(schema, types.TypeFromRef(schemas+name))
	}
	addTaskKeys(types.Map())

	return json.Marshal(doc)
}

// addTaskKeys describes the keys that WithTasks adds to the answers of the calls that begin long work.
func addTaskKeys(all map[string]*huma.Schema) {
	for _, name := range []string{"BackupJob", "BackupList", "BackupRestore", "DiskEncryption", "Done", "Drained",
		"Emptying", "Encryption", "Keys", "PairPlan", "PromotionPlan", "Rebalance", "RollbackResult", "Scrubbing",
		"SiteRestore", "Volume"} {
		if all[name].Properties == nil {
			all[name].Properties = map[string]*huma.Schema{}
		}

		all[name].Properties["task"] = &huma.Schema{Type: huma.TypeString,
			Description: "the id of the task that the call has begun, if it has begun one"}
		all[name].Properties["tasks"] = &huma.Schema{Type: huma.TypeArray, Items: &huma.Schema{Type: huma.TypeString},
			Description: "the ids of the tasks, if the call has begun several"}
	}
}

var (
	inPath = regexp.MustCompile(`\{(\w+)\}`)
	noWord = regexp.MustCompile(`\W+`)
)

// operation builds the OpenAPI operation for one call, with its parameters, request body and responses.
func (c call) operation(types huma.Registry, docs sourceComments, enumerations enumerators) *huma.Operation {
	method, path, _ := strings.Cut(c.pattern, " ")
	_, id, versioned := strings.Cut(path, "/v1/")
	if !versioned {
		id = path
	}
	id = strings.Trim(noWord.ReplaceAllString(id, "-"), "-")
	subject, _, _ := strings.Cut(id, "-")
	o := &huma.Operation{Method: method, Path: path, OperationID: strings.ToLower(method) + "-" + id, Summary: c.does,
		Tags: []string{subject}, Extensions: map[string]any{"x-role": c.may.String()}}
	for _, key := range inPath.FindAllStringSubmatch(path, -1) {
		o.Parameters = append(o.Parameters, &huma.Param{Name: key[1], In: "path", Required: true,
			Schema: &huma.Schema{Type: huma.TypeString}})
	}
	if c.query != nil {
		for f := range fieldsOf(c.query) {
			schema := huma.SchemaFromField(types, f, "")
			schema.Nullable = false
			enumerations.addTo(schema, c.query.Name()+"?"+f.Tag.Get("query"))
			o.Parameters = append(o.Parameters, &huma.Param{Name: f.Tag.Get("query"), In: "query",
				Description: docs.of(c.query, f), Schema: schema})
		}
	}
	if method != http.MethodGet {
		o.Parameters = append(o.Parameters, &huma.Param{Name: "Idempotency-Key", In: "header", Required: true,
			Description: "random characters; the same when the call is repeated",
			Schema:      &huma.Schema{Type: huma.TypeString, MinLength: new(16), MaxLength: new(64)}})
		o.Parameters = append(o.Parameters, &huma.Param{Name: AcceptHeader, In: "header",
			Description: "the kinds of harm that the call accepts, with commas between them",
			Schema:      &huma.Schema{Type: huma.TypeString}})
	}
	if c.body != nil {
		o.RequestBody = &huma.RequestBody{Required: true, Content: jsonOf(types.Schema(c.body, true, ""))}
	}
	if c.takesBytes {
		o.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{
			"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString}}}}
	}
	answer := map[string]*huma.MediaType{c.media: {Schema: &huma.Schema{Type: huma.TypeString}}}
	if c.answer != nil {
		answer = jsonOf(types.Schema(c.answer, true, ""))
	}
	o.Responses = map[string]*huma.Response{
		"200": {Description: "the call was carried out", Content: answer},
		"default": {Description: "the call failed, or its outcome is not known",
			Content: jsonOf(types.Schema(reflect.TypeFor[envelope](), true, ""))}}
	return o
}

func jsonOf(schema *huma.Schema) map[string]*huma.MediaType {
	return map[string]*huma.MediaType{"application/json": {Schema: schema}}
}

// describe sets the descriptions of a type's schema and of its properties to the comments in the source.
func (s sourceComments) describe(schema *huma.Schema, t reflect.Type) {
	schema.Description = s[t.Name()]
	for f := range fieldsOf(t) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if property := schema.Properties[key]; property != nil {
			property.Description = s.of(t, f)
			if f.Type.Kind() == reflect.Uint32 { // an int32 is too small for a uint32
				property.Format = "int64"
			}
		}
	}
}

// The method `of` returns the source comment of the field f, which belongs to t or to a struct that t embeds.
func (s sourceComments) of(t reflect.Type, f reflect.StructField) string {
	for _, i := range f.Index[:len(f.Index)-1] {
		t = t.Field(i).Type
	}
	return s[fmt.Sprintf("%s.%s", t.Name(), f.Name)]
}
