package cli

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestCheckNoClusterRuns: a cluster is not recreated from a backup while one of its nodes runs. A node of another
// cluster may have got the address of a node.
func TestCheckNoClusterRuns(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	node := ids.NewNode()
	own := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: node.String()},
		NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, own, own, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(nil)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	s.StartTLS()
	defer s.Close()
	check := func(id ids.Node) error {
		st := catalog.Empty()
		st.Nodes = map[ids.Node]catalog.Node{id: {ID: id, Name: "node1", Address: s.Listener.Addr().String()}}
		return initCmd{}.checkFormerCluster(&env{globals: &globals{}, ctx: t.Context()}, config.Config{},
			&bootstrap.Backup{State: st})
	}
	err = check(node)
	if err == nil || !strings.Contains(err.Error(), "node1 (127.0.0.1:") {
		t.Errorf("while a node runs: %v", err)
	}
	if err := check(ids.NewNode()); err != nil {
		t.Errorf("another cluster has its address: %v", err)
	}
	s.Close()
	if err := check(node); err != nil {
		t.Errorf("when it is stopped: %v", err)
	}
}
