package cli

import (
	"context"
	"errors"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// CSI runs the driver for Kubernetes until ctx ends. Package main injects this function into Run, so that the driver
// and gRPC are linked only into the program, and not into the tests and tools that import this package.
type CSI func(ctx context.Context, d CSIDriver) error

// CSIDriver configures the CSI driver for Kubernetes, either as the controller service or as the node service.
type CSIDriver struct {
	Socket  string      // the socket on which the driver listens, as in unix:///csi/csi.sock
	Cluster *api.Client // the API client of the controller service; nil selects the node service
	Node    string      // the name of the Kubernetes node
	Server  string      // an address of pmsApp's cluster
	Enter   int         // the PID whose mount namespace the node service enters; 0: it stays in its own
	Log     io.Writer
}

type csiCmds struct {
	Controller csiControllerCmd `cmd:"" help:"Create volumes for Kubernetes, and control which of its nodes may use them."`
	Node       csiNodeCmd       `cmd:"" help:"Give volumes to the containers of this Kubernetes node."`
}

// csiSocket is the flag --socket, which the CSI controller service and the CSI node service share.
type csiSocket struct {
	Socket string `help:"The Unix socket at which the driver is reached." default:"unix:///csi/csi.sock" env:"CSI_ENDPOINT" placeholder:"unix://PATH"`
}

type csiControllerCmd struct{ csiSocket }

func (*csiControllerCmd) examples() []example {
	return []example{
		{"Run the controller, with the virtual address and the token of a plugin:",
			"pmsapp csi controller --api 192.168.1.10:7443 --token-file FILE"},
	}
}

func (c *csiControllerCmd) Run(e *env) error {
	if len(e.API) == 0 || e.TokenFile == "" {
		return errors.New("the driver needs --api with the cluster's virtual address, and --token-file with a token " +
			"that pmsapp token add k8s --role plugin --prefix k8s- has made")
	}
	token, err := api.ReadToken(e.TokenFile)
	if err != nil {
		return err
	}
	client, err := api.NewClient(e.API, token)
	if err != nil {
		return err
	}
	defer client.Close()
	client.Accept = api.HarmKinds() // Fencing must not wait, also if the token has another role than plugin.
	return e.CSI(e.ctx, CSIDriver{Socket: c.Socket, Cluster: client, Log: e.Err})
}

type csiNodeCmd struct {
	csiSocket
	Name  string `help:"The node's name in Kubernetes." env:"NODE_NAME" required:"" placeholder:"NAME"`
	Enter int    `help:"Use the commands, devices and mounts that the process with this id sees: 1 stands for the host, if the driver runs in a container." placeholder:"PID"`
}

func (*csiNodeCmd) examples() []example {
	return []example{
		{"Run the part for a node, which needs no token:", "pmsapp csi node --name worker1 --api 192.168.1.10:7443"},
	}
}

func (c *csiNodeCmd) Run(e *env) error {
	if len(e.API) == 0 {
		return errors.New("the driver needs --api with the cluster's virtual address")
	}
	return e.CSI(e.ctx, CSIDriver{Socket: c.Socket, Node: c.Name, Server: e.API[0], Enter: c.Enter, Log: e.Err})
}
