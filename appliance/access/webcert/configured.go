package webcert

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// ErrConfigured is returned if the files of api.certificate and api.key cannot be used.
var ErrConfigured = errors.New("api.certificate cannot be used")

// Load reads the certificate that the configuration names. For a PFX file, api.key names a file that contains the
// password. If the PFX file has no password, api.key names the PFX file itself. The error is ErrConfigured.
func Load(a config.API) (pair tls.Certificate, err error) {
	s, err := readFiles(a)
	if err == nil {
		pair, err = s.parse()
	}
	switch {
	case errors.Is(err, errEncryptedKey):
		err = fmt.Errorf("%w, and the node cannot ask for its password: openssl pkey -in %s -out api.key writes it "+
			"without", err, a.Key)
	case errors.Is(err, errPassword):
		err = fmt.Errorf("%w: api.key must name a file that has the right one, in a single line", err)
	}
	if err != nil {
		return pair, fmt.Errorf("%w: %w", ErrConfigured, err)
	}
	return pair, nil
}

func readFiles(a config.API) (s source, err error) {
	s = source{certificateName: a.Certificate, keyName: a.Key}
	if s.certificate, err = textfile.Read(a.Certificate); err != nil {
		return s, err
	}
	if s.key, err = textfile.Read(a.Key); err != nil {
		return s, fmt.Errorf("the key: %w", err)
	}
	if a.Key != a.Certificate { // The password is used only for a PFX file.
		s.password = strings.TrimRight(textfile.ToUTF8(s.key), "\n")
	}
	return s, nil
}
