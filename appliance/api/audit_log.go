package api

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/private"
)

// loggedKeys returns the keys of request bodies that the audit log may show. None of them ever has a secret as its
// value.
func loggedKeys() []string {
	return []string{"name", "user", "volume", "host", "node", "path", "pool", "replica", "by", "instead", "to", "size",
		"role", "client", "clients", "delete", "delete_for_good", "lock_days", "addresses", "read_only",
		"quota", "hosts", "over_subscription", "from_file", "trash", "repository", "backup_to", "destinations"}
}

// AuditEntry is what the event log records about a call. It has no secrets.
type AuditEntry struct {
	Did  string // what the call did, for people
	Call string // "POST /v1/volumes, name vm1"
	Err  error  // the error of a call that was recorded in advance, and then failed
}

// auditEntry returns the audit entry for an API call. If the call identifies a volume by its id, the function in the
// parameter name translates the id into the volume's name. The preferred templates are tried first.
func (c call) auditEntry(r *http.Request, body []byte, name func(id string) string, preferred ...string) AuditEntry {
	return c.describeCall(r, body, name, preferred, nil)
}

// eventEntry is auditEntry for the event log, which all roles and the receivers read. It has no names of files.
func (c call) eventEntry(r *http.Request, body []byte, name func(id string) string, preferred ...string) AuditEntry {
	return c.describeCall(r, body, name, preferred, c.fileNameKeys())
}

// describeCall describes a call without the values of the hidden keys.
func (c call) describeCall(r *http.Request, body []byte, name func(id string) string, preferred,
	hidden []string) AuditEntry {
	hide := func(fields map[string]any) {
		for _, key := range hidden {
			if fields[key] != nil && fields[key] != "" {
				fields[key] = private.Hidden
			}
		}
	}

	var fields map[string]any
	if c.body == nil || json.Unmarshal(body, &fields) != nil || fields == nil { // treat it as an empty body
		fields = map[string]any{}
	}
	text := r.Method + " " + r.URL.Path
	for key, value := range fields {
		fields[strings.ToLower(key)] = value
	}
	c.useDecodedValues(fields, body)
	if c.pattern == SetCatalogCopiesEndpoint.pattern {
		delete(fields, "user") // Some servers take a token in its place, as Nextcloud does for a shared folder.
	}
	hide(fields)
	text += describeKeys(fields, loggedKeys()) + describeDestinations(fields) + c.describeGrants(fields)
	if c.query != nil {
		for f := range fieldsOf(c.query) {
			fields[f.Tag.Get("query")] = r.URL.Query().Get(f.Tag.Get("query"))
		}
	}
	hide(fields)
	value := func(key string) string {
		v := r.PathValue(key)
		if inBody, ok := strings.CutPrefix(key, "."); ok {
			v = auditValue(inBody, fields[inBody])
		}
		if _, err := ids.Parse(v); (err == nil && key != "session") || key == "id" {
			return name(v)
		}
		return v
	}
	for _, wording := range slices.Concat(preferred, c.wordsOfKeys(fields), c.audit) {
		if did, fits := fillAuditText(wording, value); fits {
			return AuditEntry{Did: did, Call: text}
		}
	}
	// A value is missing, so the call is likely to fail.
	return AuditEntry{Did: "made a call that " + c.does, Call: text}
}

// useDecodedValues gives the keys of a body the values that the call itself reads. A body may have a key twice, or in
// two spellings, and a caller must not be able to show the audit log one value and the call another.
func (c call) useDecodedValues(fields map[string]any, body []byte) {
	if c.body == nil {
		return
	}
	in, sent := reflect.New(c.body), slices.Collect(maps.Keys(fields))
	if decode(body, in.Interface()) != nil { // the call refuses this body
		return
	}
	for f := range fieldsOf(c.body) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		field, err := in.Elem().FieldByIndexErr(f.Index)
		if err != nil || !slices.ContainsFunc(sent, func(s string) bool { return strings.EqualFold(s, key) }) {
			continue
		}
		var value any
		if b, err := json.Marshal(field.Interface()); err == nil && json.Unmarshal(b, &value) == nil {
			fields[key] = value
		}
	}
}

// wordsOfKeys returns one audit template that joins the templates (struct tag `did`) of all keys that are present in a
// request's body. The result is nil if none of these keys has a template.
func (c call) wordsOfKeys(fields map[string]any) []string {
	if c.body == nil {
		return nil
	}
	var all []string
	for f := range fieldsOf(c.body) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if wording := f.Tag.Get("did"); wording != "" && fields[key] != nil {
			all = append(all, wording)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return []string{humanize.Listed(slices.Compact(all), "and")}
}

// fillAuditText fills in the placeholders of one template (see row.audit). The result `fits` is false if a placeholder
// has no value, or if the template's condition is not met.
func fillAuditText(wording string, value func(key string) string) (text string, fits bool) {
	if strings.HasPrefix(wording, ".") {
		var condition string
		condition, wording, _ = strings.Cut(wording, ": ")
		key, want, _ := strings.Cut(condition, "=")
		if yes, err := yesOrNo(value(key)); err != nil || fmt.Sprint(yes) != want {
			return "", false
		}
	}
	for {
		before, rest, found := strings.Cut(wording, "{")
		if text += before; !found {
			return text, true
		}
		var key string
		key, wording, _ = strings.Cut(rest, "}")
		v := value(key)
		if v == "" {
			return "", false
		}
		text += fmt.Sprintf("%.200s", v)
	}
}

// auditValue formats v, the value of a request's key, for an audit entry. It returns "" if v is nil or an empty list.
func auditValue(key string, v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case float64:
		if key == "size" {
			return humanize.FewBytes(int64(v))
		}
	case []any:
		if len(v) == 0 {
			return ""
		}
		names := make([]string, len(v))
		for i := range v {
			names[i] = fmt.Sprint(v[i])
		}
		return humanize.Names(names)
	}
	return fmt.Sprint(v)
}

// volumeNames returns a function that translates a volume's id into its name, also for volumes in the trash. For an
// unknown id, the function returns the id itself.
func (s *Server) volumeNames(ctx context.Context) func(id string) string {
	return func(id string) string {
		if v, err := s.node.Volume(ctx, id); err == nil && v.ID == id {
			return v.Name
		}
		trash, _ := s.node.Trash(ctx) // after an error the event shows the id
		for _, t := range trash {
			if t.ID == id {
				return t.Name
			}
		}
		return id
	}
}

// textsIfShare returns the call's templates for shares if its volume is a share.
func (s *Server) textsIfShare(ctx context.Context, c call, r *http.Request) []string {
	if c.auditOfShare == nil {
		return nil
	}

	if v, err := s.node.Volume(ctx, r.PathValue("name")); err != nil || !v.Share {
		return nil
	}

	return c.auditOfShare
}
