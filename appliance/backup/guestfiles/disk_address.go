package guestfiles

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/pmsapp/pmsapp/internal/input"
)

// disk is a raw disk: a file, a block device, or an export of an NBD or iSCSI server.
type disk struct {
	protocol string // "file", "nbd" or "iscsi"
	path     string // the image, or the Unix socket of an NBD server; empty for a server on the network
	server   string // HOST:PORT
	export   string // for iSCSI it is TARGET/LUN
}

// errDiskLogin does not repeat the address, because it may end up in a log.
var errDiskLogin = errors.New("the address of a disk cannot have a user or a password")

// parseDisk parses a path, or a URL in the form that QEMU takes.
func parseDisk(address string) (disk, error) {
	if !strings.Contains(address, "://") {
		return disk{protocol: "file", path: address}, nil
	}
	u, err := input.URL(address)
	if err == nil && u.User != nil {
		return disk{}, errDiskLogin
	}
	if err == nil {
		export, socket := strings.TrimPrefix(u.Path, "/"), u.Query().Get("socket")
		server := func(port string) string { return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)) }
		switch {
		case u.Scheme == "nbd+unix" && u.Host == "" && socket != "":
			return disk{protocol: "nbd", path: socket, export: export}, nil
		case u.Scheme == "nbd" && u.Hostname() != "":
			return disk{protocol: "nbd", server: server("10809"), export: export}, nil
		case u.Scheme == "iscsi" && u.Hostname() != "" && strings.Count(export, "/") == 1:
			return disk{protocol: "iscsi", server: server("3260"), export: export}, nil
		}
	}
	if input.MayHavePassword(address) {
		return disk{}, errDiskLogin
	}
	return disk{}, fmt.Errorf("%q is not the address of a disk: give the path of a raw image, nbd://HOST/EXPORT, "+
		"nbd+unix:///EXPORT?socket=PATH or iscsi://HOST/TARGET/LUN", address)
}

// check returns an error if the disk's path is missing, or has the wrong type.
func (d disk) check() error {
	if d.path == "" {
		return nil
	}
	info, err := os.Stat(d.path)
	switch {
	case err != nil:
		return err
	case d.protocol == "nbd" && info.Mode().Type() != os.ModeSocket:
		return fmt.Errorf("%s is not a socket", d.path)
	case d.protocol == "file" && !info.Mode().IsRegular() && info.Mode().Type() != os.ModeDevice:
		return fmt.Errorf("%s is neither an image nor a block device", d.path)
	}
	return nil
}

// addArguments returns the arguments of guestfish's command add-drive. inside is where guestfish finds the disk's path.
// The format is never guessed, because a guest could begin its disk with a qcow2 header that names a file of the host.
func (d disk) addArguments(inside string) []string {
	name, server := d.export, "tcp:"+d.server
	if d.path != "" {
		server = "unix:" + inside
	}
	options := []string{"protocol:" + d.protocol, "server:" + server}
	if d.protocol == "file" {
		name, options = inside, nil
	}
	return append([]string{name, "format:raw", "readonly:true"}, options...)
}
