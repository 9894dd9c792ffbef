package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Cookie is the name of the cookie that has the user's token. Because of the prefix __Host-, browsers accept it only
// over TLS, and send it only to this host.
const Cookie = "__Host-pmsapp"

// maxLogin is the largest body of a login, in bytes.
const maxLogin = 4096

// serveSession handles requests to /session. GET says who is logged in, POST logs a user in with a token or with a name
// and a password, and DELETE logs the user out.
func (s *Server) serveSession(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if !isSameOrigin(r) {
		refuseCrossOrigin(w)
		return
	}
	var token string
	if c, err := r.Cookie(Cookie); err == nil {
		token = c.Value
	}
	switch r.Method {
	case http.MethodGet:
		s.callAPI(r, http.MethodGet, loginPath, token, nil).sendTo(w)
	case http.MethodPost:
		s.logIn(w, api.AsLogin(r))
	case http.MethodDelete:
		s.logOut(w, r, token)
	default:
		w.Header().Set("Allow", "GET, POST, DELETE")
		w.WriteHeader(http.StatusMethodNotAllowed)
	}
}

// loginBody is the body of POST /session.
type loginBody struct {
	Token string `json:"token"`
	api.Enrolment
	New     string `json:"new"`     // a new password
	Unenrol bool   `json:"unenrol"` // remove the second factor
}

// call returns the call of the REST API that turns the password into a session, with the change that the body asks for.
func (in loginBody) call() (path string, body any) {
	switch {
	case in.New != "":
		return loginPath + "/password", api.OwnPassword{Login: in.Login, New: in.New}
	case in.Key != "":
		return loginPath + "/second-factor", in.Enrolment
	case in.Unenrol:
		return loginPath + "/second-factor/remove", in.Login
	}
	return loginPath, in.Login
}

// loginAnswer is the answer to a login by which a user has set up a second factor. Scripts never see the token.
type loginAnswer struct {
	api.Self
	RecoveryCodes []string `json:"recovery_codes"`
}

// logIn logs a user in with a token, or with a name and a password. The same call can change the user's password or
// second factor, because that ends the former session.
func (s *Server) logIn(w http.ResponseWriter, r *http.Request) {
	var in loginBody
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxLogin)).Decode(&in); err != nil {
		api.Refuse(w, api.Errorf(api.ErrInvalid, "", "the body is not what a login takes"))
		return
	}
	var made api.Enrolled
	if in.Token != "" {
		made.Token = strings.TrimSpace(in.Token)
	} else {
		path, body := in.call()
		response := s.callAPI(r, http.MethodPost, path, "", body)
		if response.status != http.StatusOK || json.Unmarshal(response.Bytes(), &made) != nil {
			response.sendTo(w)
			return
		}
	}
	if made.RecoveryCodes != nil { // no further call may fail, because the codes are shown only now
		setCookie(w, made.Token, 0)
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(loginAnswer{made.Self, made.RecoveryCodes})
		return
	}
	response := s.callAPI(r, http.MethodGet, loginPath, made.Token, nil)
	if response.status == http.StatusOK {
		setCookie(w, made.Token, 0)
	}
	response.sendTo(w)
}

const (
	loginPath = "/v1/login"
	// logoutTimeout is how long logOut tries to end a session while there is no leader, as during a failover.
	// logoutRetryPause is the pause between two attempts.
	logoutTimeout    = 15 * time.Second
	logoutRetryPause = 500 * time.Millisecond
)

// logOut revokes a session, and deletes the browser's cookie. If the session has already ended, or the token does not
// belong to a session, only the cookie is deleted. If no leader can revoke the session, the response is an error,
// because anyone with a copy of the cookie could keep using it.
func (s *Server) logOut(w http.ResponseWriter, r *http.Request, token string) {
	setCookie(w, "", -1)
	// Detach from the request's context, so that the session is revoked even if the user closes the page meanwhile.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), logoutTimeout)
	defer cancel()
	r = r.WithContext(ctx)
	for {
		response := s.callAPI(r, http.MethodDelete, loginPath, token, nil)
		if response.status < http.StatusInternalServerError {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		select {
		case <-time.After(logoutRetryPause):
		case <-ctx.Done():
			api.Refuse(w, api.Errorf(api.ErrNoLeader, "log in when a node leads again, and end all your sessions",
				"this browser is logged out, but the session itself could not be ended, since there is no leader: "+
					"whoever has a copy of its cookie can use it for up to 12 hours"))
			return
		}
	}
}

// callAPI calls the REST API on behalf of the sender of r, and returns the response. token may be empty.
func (s *Server) callAPI(r *http.Request, method, path, token string, body any) *bufferedResponse {
	response := &bufferedResponse{header: http.Header{}}
	b, err := json.Marshal(body)
	if err != nil {
		api.Refuse(response, err)
		return response
	}
	q := r.Clone(r.Context())
	q.Method, q.URL.Path, q.URL.RawPath, q.URL.RawQuery = method, path, "", ""
	q.Body, q.ContentLength = io.NopCloser(bytes.NewReader(b)), int64(len(b))
	// The browser's key lets it repeat a login during a failover, although the first try has used the code up.
	q.Header = http.Header{"Idempotency-Key": {cmp.Or(r.Header.Get("Idempotency-Key"), api.NewRequest())}}
	if token != "" {
		q.Header.Set("Authorization", "Bearer "+token)
	}
	s.api.ServeHTTP(response, q)
	return response
}

// bufferedResponse buffers a response of the REST API instead of sending it.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (a *bufferedResponse) Header() http.Header    { return a.header }
func (a *bufferedResponse) WriteHeader(status int) { a.status = status }

// sendTo sends the response to the browser.
func (a *bufferedResponse) sendTo(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(a.status)
	w.Write(a.Bytes())
}

// SetLoginCookie logs a browser in with a token. The login lasts until the browser is closed.
func SetLoginCookie(w http.ResponseWriter, token string) { setCookie(w, token, 0) }

// setCookie sets the cookie. If the parameter age is 0, the cookie lasts until the browser is closed. If it is -1, the
// browser deletes the cookie.
func setCookie(w http.ResponseWriter, token string, age int) {
	http.SetCookie(w, &http.Cookie{Name: Cookie, Value: token, Path: "/", MaxAge: age, Secure: true, HttpOnly: true,
		SameSite: http.SameSiteStrictMode})
}

// forwardToAPI forwards a request to the REST API. If the request has no token of its own, the one in the cookie is
// used. In that case a cross-site change is refused (CSRF), because the browser adds the cookie without the user's
// knowledge.
func (s *Server) forwardToAPI(w http.ResponseWriter, r *http.Request) {
	if c, err := r.Cookie(Cookie); err == nil && r.Header.Get("Authorization") == "" {
		if !isSameOrigin(r) {
			refuseCrossOrigin(w)
			return
		}
		r.Header.Set("Authorization", "Bearer "+c.Value)
		serveCompressed(s.api, w, api.FromPage(r))
		return
	}
	s.api.ServeHTTP(w, r)
}

// isSameOrigin reports whether a request comes from our own web interface, or from a client that is not a browser. It
// is always true for requests that change nothing.
func isSameOrigin(r *http.Request) bool { return new(http.CrossOriginProtection).Check(r) == nil }

// refuseCrossOrigin refuses a request that a page of another site has made.
func refuseCrossOrigin(w http.ResponseWriter) {
	api.Refuse(w, api.Errorf(api.ErrInvalid, "open the node's own web interface",
		"another site's page has asked for this"))
}
