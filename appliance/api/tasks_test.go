package api

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

// twoLists is a back end with a task of a plugin's volume, one of another volume, and a backup.
type twoLists struct{ TasksBackend }

func (twoLists) Tasks(context.Context) ([]Task, error) {
	return []Task{{ID: "a", Volume: "csi-1"}, {ID: "b", Volume: "vm-1"}}, nil
}

func (l twoLists) AllTasks(ctx context.Context) ([]Task, error) {
	all, err := l.Tasks(ctx)
	return append(all, Task{ID: "c", Volume: "csi-1", Repository: "offsite"}, Task{ID: "d", Node: "node1"}), err
}

// TestWhoSeesWhichTasks: every user may see all tasks. A plugin learns nothing of repositories and nodes by them.
func TestWhoSeesWhichTasks(t *testing.T) {
	s := NewServer(&fake{leading: true, TasksBackend: twoLists{}, fakeUsers: fakeUsers{tokens: callers()}},
		func() [32]byte { return [32]byte{} }, slog.New(slog.DiscardHandler))
	for _, c := range []struct {
		token, query string
		status       int
		ids          string
	}{
		{"reader", "", http.StatusOK, "ab"},
		{"reader", "all=0", http.StatusOK, "ab"},
		{"reader", "all=1", http.StatusOK, "abcd"},
		{"reader", "all=1&prefix=csi-", http.StatusOK, "ac"},
		{"reader", "all=1&after=b&limit=1", http.StatusOK, "c"},
		{"reader", "all=perhaps", http.StatusBadRequest, ""},
		{"plugin", "prefix=csi-", http.StatusOK, "a"},
		{"plugin", "all=1", http.StatusForbidden, ""},
		{"plugin", "all=1&prefix=csi-", http.StatusForbidden, ""},
	} {
		r, w := httptest.NewRequest(http.MethodGet, "/v1/tasks?"+c.query, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+c.token)
		s.ServeHTTP(w, r)
		var all []Task
		json.Unmarshal(w.Body.Bytes(), &all) // An error is no list.
		ids := ""
		for _, x := range all {
			ids += x.ID
		}
		if w.Code != c.status || ids != c.ids {
			t.Errorf("%s, ?%s: %d %s", c.token, c.query, w.Code, w.Body)
		}
	}
}
