package notify

import (
	"crypto/tls"
	"encoding/pem"
	"net"
	"net/http/httptest"
	"net/textproto"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// firstLogin plays a mail server that offers some methods of login, and returns the one that its client tries.
func firstLogin(listener net.Listener, offered string) string {
	conn, err := listener.Accept()
	if err != nil {
		return err.Error()
	}
	defer conn.Close()

	dialogue := textproto.NewConn(conn)
	for answer := "220 mail.example.com"; ; answer = "250-mail.example.com\r\n250 AUTH " + offered {
		_ = dialogue.PrintfLine("%s", answer) // The next read reports a broken connection.

		line, err := dialogue.ReadLine()
		if err != nil {
			return err.Error()
		}

		if rest, isLogin := strings.CutPrefix(line, "AUTH "); isLogin {
			return strings.Fields(rest)[0]
		}
	}
}

func TestMailUsesSCRAMOnlyIfNothingElseIsOffered(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()

	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	r := catalog.Receiver{Form: "mail", URL: catalog.Secret("smtps://" + listener.Addr().String()),
		To: "ops@example.com", User: "ops",
		Secret: []byte("secret"),
		CA:     pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw})}

	for offered, want := range map[string]string{
		"SCRAM-SHA-256 SCRAM-SHA-1 CRAM-MD5 PLAIN LOGIN": "PLAIN",
		"SCRAM-SHA-1 LOGIN":         "LOGIN",
		"SCRAM-SHA-1 SCRAM-SHA-256": "SCRAM-SHA-256",
	} {
		tried := make(chan string, 1)
		go func() { tried <- firstLogin(listener, offered) }()

		err := Send(t.Context(), r, delivered())
		if got := <-tried; got != want {
			t.Errorf("of %s: expected %s, got %s and %v", offered, want, got, err)
		}
	}
}
