package effects

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// randomFor gives a trial the same arguments for a seed, whichever trials have run before it.
func randomFor(t testing.TB, x trial) *rand.Rand {
	name := fnv.New64a()
	name.Write([]byte(x.name))

	return rand.New(rand.NewPCG(seed.Of(t), name.Sum64()))
}

var choice = regexp.MustCompile(`<[^<>]*>`)

// expand chooses one of each <a|b>, and replaces the variables.
func (s *site) expand(text string) string {
	text = choice.ReplaceAllStringFunc(text, func(list string) string {
		options := strings.Split(strings.Trim(list, "<>"), "|")

		return options[s.random.IntN(len(options))]
	})

	return os.Expand(text, s.valueOf)
}

func (s *site) valueOf(name string) string {
	switch name {
	case "leader":
		return s.status().Leader
	case "follower":
		return successorsOf(s.status().Leader)[0]
	case "invitation-access", "standby-token", "standby-digest":
		return s.credentialsOfStandby()[name]
	case "code":
		code, err := totp.GenerateCode(s.values["totp.key"], time.Now())
		s.Must(err)

		return code
	}

	value, exists := s.values[name]
	if !exists {
		s.T.Fatalf("expected a value for ${%s}, got none", name)
	}

	return value
}

// credentialsOfStandby returns what a standby makes of an invitation, for a trial that makes the standby's calls.
func (s *site) credentialsOfStandby() map[string]string {
	access, _, err := api.ParseInvitation(s.values["invitation.token"])
	s.Must(err)

	token := api.WithSecret(access, [32]byte{1})
	digest := sha256.Sum256([]byte(token))

	return map[string]string{"invitation-access": access, "standby-token": token,
		"standby-digest": base64.StdEncoding.EncodeToString(digest[:])}
}

// flatten stores each value of an answer under its path, as in points.0.name.
func flatten(values map[string]string, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, member := range value {
			flatten(values, path+"."+key, member)
		}
	case []any:
		for i, member := range value {
			flatten(values, fmt.Sprint(path, ".", i), member)
		}
	default:
		values[path] = fmt.Sprint(value)
	}
}

// call makes the call of a step, and returns its refusal, or nil.
func (s *site) call(x step, accepted []api.HarmKind) (refusal *api.Error) {
	key, prefix := api.NewRequest(), cmp.Or(x.options["keep"], "answer")

	s.Await("a final answer to "+x.String(), func(ctx context.Context) (bool, error) {
		status, text, err := s.send(ctx, x, key, accepted)
		if err != nil {
			return false, err
		}

		if status != http.StatusOK {
			var answer struct{ Error api.Error }
			err = json.Unmarshal([]byte(text), &answer)
			refusal = &answer.Error

			passing := []string{api.ReasonNotServed, api.ReasonBusy, api.ReasonChecking}
			isFinal := status != http.StatusServiceUnavailable && !slices.Contains(passing, refusal.Reason)

			return err == nil && isFinal, fmt.Errorf("%d %s", status, text)
		}

		var answer any
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&answer); err != nil {
			return false, err
		}

		s.carriedOut = append(s.carriedOut, keyedStep{x, key, accepted})
		refusal, key = nil, api.NewRequest()
		awaited := prefix + "." + x.options["until"]
		delete(s.values, awaited)
		flatten(s.values, prefix, answer)

		return !x.has("until") || cmp.Or(s.values[awaited], "false") != "false", fmt.Errorf("the answer is %s", text)
	})

	return refusal
}

// keyedStep is a call that has succeeded.
type keyedStep struct {
	step
	key      string
	accepted []api.HarmKind
}

// repeatLate repeats the calls of a trial, whose objects are gone by now. None may get status 500.
func (s *site) repeatLate() {
	for _, x := range s.carriedOut {
		if x.has("hands-over") { // Each call of a drill makes a leader fail.
			continue
		}

		status, text, _ := s.send(s.Ctx, x.step, x.key, x.accepted) // A trial may have stopped the standby.
		if status == http.StatusInternalServerError {
			s.T.Errorf("expected the first outcome or a refusal when %s is repeated, got %s", x.step, text)
		}
	}
}

func (s *site) send(ctx context.Context, x step, key string, accepted []api.HarmKind) (int, string, error) {
	client, address := s.admin, s.Nodes[0].Config.Address.API
	if x.has("standby") {
		client, address = s.standby.Client(), s.standby.Nodes[0].Config.Address.API
	} else if leader := s.Index(s.status().Leader); leader >= 0 {
		address = s.Nodes[leader].Config.Address.API
	}

	path, body, _ := strings.Cut(x.rest, " ")
	request, err := http.NewRequestWithContext(ctx, x.verb, "https://"+address+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}

	token := client.Token()
	if x.has("as") {
		token = s.valueOf(x.options["as"])
	}

	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Idempotency-Key", key)

	var kinds []string
	for _, kind := range accepted {
		kinds = append(kinds, string(kind))
	}

	request.Header.Set(api.AcceptHeader, strings.Join(kinds, ","))

	response, err := client.Transport().RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if response.Header.Get("Content-Type") == "application/octet-stream" { // No trial needs the values of a stream.
		text = []byte("{}")
	}

	return response.StatusCode, string(text), err
}
