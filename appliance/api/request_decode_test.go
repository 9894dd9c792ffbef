package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/input"
)

// plainNumbers are the keys of requests that count things, or that only programs send.
var plainNumbers = strings.Fields(`replicas checksum lun logical_block iscsi_ms nfs_ms writes anon_uid anon_gid inode
	offset end data_bytes reserve_percent verify_data port if_version
	keep_last keep_hourly keep_daily keep_weekly keep_monthly keep_yearly`)

// printedAmounts has for each unit what pmsApp prints, and the number that it stands for.
var printedAmounts = map[input.Unit]map[string]int64{
	input.Seconds:        {"2 min": 120, "1h30m0s": 5400, "3 days": 259200},
	input.Days:           {"1 day": 1, "30 days": 30},
	input.Bytes:          {"32G": 32 << 30, "1.5 GiB": 3 << 29, "1000 bytes": 1000},
	input.BytesPerSecond: {"1.5 MiB/s": 3 << 19, "20 Mbit/s": 2500000, "none": 0},
	input.MiBPerSecond:   {"50 MiB/s": 50},
}

func TestEachAmountInARequestTakesWhatTheProgramPrints(t *testing.T) {
	amounts := 0

	for _, endpoint := range allEndpoints() {
		for f := range fieldsOf(endpoint.body) {
			key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if !isWholeNumber(f.Type) || slices.Contains(plainNumbers, key) {
				continue
			}

			if unitOf(key) == "" {
				t.Errorf("%s has the number %s, want a key with a unit, or an entry in plainNumbers",
					endpoint.body, key)
			}

			amounts++

			for text, want := range printedAmounts[unitOf(key)] {
				got, asNumber := reflect.New(endpoint.body).Interface(), reflect.New(endpoint.body).Interface()

				err := cmp.Or(decode(fmt.Appendf(nil, `{%q: %q}`, key, text), got),
					json.Unmarshal(fmt.Appendf(nil, `{%q: %d}`, key, want), asNumber))
				if err != nil || !reflect.DeepEqual(got, asNumber) {
					t.Errorf("%s %q: got %+v and the error %v, want %d", key, text, got, err, want)
				}
			}
		}
	}

	t.Logf("the requests have %d amounts", amounts)
}

func TestTextWithAUnitLeavesTheOtherKeysAsTheyAre(t *testing.T) {
	var got NewVolume

	err := decode([]byte(`{"name":"32G","size":"32G","replicas":null,"export":{"initiators":null}}`), &got)
	if err != nil || got.Name != "32G" || got.Size != 32<<30 || !got.Export.Initiators.Lost() {
		t.Errorf("got %+v and the error %v, want only the size converted", got, err)
	}
}

func TestWrongValueInARequestIsRefusedInTheWordsOfJSON(t *testing.T) {
	for body, want := range map[string]string{
		`{"size":"2,000 GB"}`:      "ambiguous",
		`{"size":""}`:              "is not a size",
		`{"size":1.5}`:             "size must be a whole number, not number",
		`{"size":"1G","nmae":"x"}`: "unknown field",
		`{"replicas":"2"}`:         "replicas must be a whole number, not string",
		`{"name":1}`:               "name must be a string",
	} {
		err := decode([]byte(body), &NewVolume{})
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}

func TestFileThatIsNotInBase64IsRefusedWithThatReason(t *testing.T) {
	for body, want := range map[string]string{
		`{"certificate":"-----BEGIN CERTIFICATE-----"}`: "certificate must be a string in base64",
		`{"certificate":"YQ==","private_key":1}`:        "private_key must be a string in base64",
	} {
		err := decode([]byte(body), &NewWebCertificate{})
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}

func TestWrongTypeInAListNamesTheField(t *testing.T) {
	for body, want := range map[string]string{
		`{"export":{"initiators":"iqn.a"}}`: "initiators",
		`{"export":{"addresses":[1]}}`:      "addresses",
		`{"nodes":["a",1]}`:                 "nodes",
	} {
		err := decode([]byte(body), &NewVolume{})
		if refusal, ok := errors.AsType[*Error](err); !ok || refusal.Field != want {
			t.Errorf("%s: expected an error about the field %s, got %#v", body, want, err)
		}
	}
}

func TestSecondsInAQueryMayBeADuration(t *testing.T) {
	got, err := queryNumber("every_seconds", "15 min")
	if err != nil || got != 900 {
		t.Errorf("got %d and the error %v, want 900", got, err)
	}
}
