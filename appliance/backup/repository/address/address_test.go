package address

import (
	"errors"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/fault"
)

var good = map[string]Address{
	"s3://S3.example.com/bucket": {Kind: S3, Host: "s3.example.com", Bucket: "bucket"},
	"s3://s3.example.com/b-1//a/b c/?region=eu-1": {Kind: S3, Host: "s3.example.com", Bucket: "b-1",
		Path: "a/b c", Region: "eu-1"},
	"s3+http://[::1]:9000/bucket/x": {Kind: S3, Host: "::1", Port: 9000, Bucket: "bucket",
		Path: "x", NoTLS: true},
	"sftp://backup@nas.lan/backups/": {Kind: SFTP, Host: "nas.lan", User: "backup", Path: "/backups"},
	"sftp://a@b.lan@192.0.2.1:2222/~/office": {Kind: SFTP, Host: "192.0.2.1", Port: 2222,
		User: "a@b.lan", Path: "office"},
	"/mnt//usb 1/": {Kind: Directory, Path: "/mnt/usb 1"},
}

var bad = []string{"", "backups", "./backups", "/", "/mnt/../etc", "/mnt/a\nb", " /mnt", "nas.lan:/backups",
	"https://s3.example.com/bucket", "s3://bucket", "s3:///bucket", "s3://key:SECRET@s3.example.com/bucket",
	"s3://key:SECRET/x@s3.example.com/bucket", "s3://h/bucket?secret=SECRET", "s3://h/bucket?region=", "s3://h/b",
	"s3://h:0/bucket", "s3://h:70000/bucket", "s3://h/bucket/%2e%2e/x", "s3://h/bucket/a#b", "s3://-h/bucket",
	"sftp://nas.lan/backups", "sftp://u:SECRET@nas.lan/backups", "sftp://u@nas.lan", "sftp://u@nas.lan/~/",
	"sftp://-oProxy@nas.lan/x", "sftp://u@nas.lan/x?y", "/" + strings.Repeat("a", MaxLen)}

func TestParse(t *testing.T) {
	for s, want := range good {
		if got, err := Parse(s); got != want || err != nil {
			t.Errorf("%s: %+v, %v", s, got, err)
		}
	}
	for _, s := range bad {
		if _, err := Parse(s); !errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v", s, err)
		}
	}
}

// FuzzParse checks that what is stored of an address means the same.
func FuzzParse(f *testing.F) {
	for s := range good {
		f.Add(s)
	}
	for _, s := range bad {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		a, err := Parse(s)
		if err != nil {
			return
		}
		if again, err := Parse(a.String()); again != a || err != nil {
			t.Fatalf("%q is %+v, but %q is %+v: %v", s, a, a.String(), again, err)
		}
	})
}

// TestForeignForms: an address as other programs write it gets a hint that says how to write it here.
func TestForeignForms(t *testing.T) {
	for s, wantText := range map[string]string{"https://s3.example/bucket": "s3://", "s3:http://minio/b": "s3+http://",
		"me@nas:backups": "sftp://USER@HOST/~/", "sftp:me@nas:/backups": "sftp://USER@HOST/~/", "nas:/export": "mount",
		`\\nas\backups`: "mount", "smb://nas/backups": "mount"} {
		_, err := Parse(s)
		if _, hint := fault.Of(err); !errors.Is(err, ErrInvalid) || !strings.Contains(hint, wantText) ||
			strings.Contains(hint, "or the whole path") {
			t.Errorf("%s: %v; %s", s, err, hint)
		}
	}
}

func TestAddressWithAPasswordIsRefusedWithoutRepeatingIt(t *testing.T) {
	for _, password := range []string{"horse", "horseü", "horse 1", "horse#1", "horse?1", "horse/1", "horse%s"} {
		for _, scheme := range []string{"s3", "s3+http", "sftp"} {
			_, err := Parse(scheme + "://anna:" + password + "@nas.lan/backups")
			if err == nil || !strings.Contains(err.Error(), "a password") || strings.Contains(err.Error(), "horse") {
				t.Errorf("%s with %q: got %v, want an error that names the cause, but not the password", scheme,
					password, err)
			}
		}
	}
}
