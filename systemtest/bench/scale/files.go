package main

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// takeOverFiles measures how long an NFS client waits for its next answer when the leader is killed. It does so with
// an empty share, and again when the share has many files. The client itself makes these files, one call for each, and
// they are empty.
func takeOverFiles(ctx context.Context) error {
	c, stop, err := start(ctx)
	if err != nil {
		return err
	}
	defer stop()
	if _, err := c.Client().CreateShare(ctx, api.NewVolume{Name: "files", Size: 1 << 30, Replicas: 2}); err != nil {
		return err
	}
	if _, err := c.Client().SetShareRule(ctx, "files",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)}); err !=
		nil {
		return err
	}
	client := load.NFSClient(c)
	defer client.Close()
	root, _, err := client.Mount(ctx, "/files")
	if err != nil {
		return err
	}
	asked := func(ctx context.Context) error { _, err := client.Getattr(ctx, root); return err }
	few, err := kill(ctx, c, asked)
	if err != nil {
		return err
	}
	resident(c, "with no file")
	began := time.Now()
	if err := load.MakeFiles(ctx, c, root, *files); err != nil {
		return err
	}
	took := time.Since(began)
	fmt.Printf("%d files made in %.0f s, %.0f a second\n", *files, took.Seconds(), float64(*files)/took.Seconds())
	resident(c, "with all files")
	many, err := kill(ctx, c, asked)
	if err != nil {
		return err
	}
	resident(c, "after the take-overs")
	a, b := median(few), median(many)
	fmt.Printf("from the leader's death until a client's GETATTR is answered: no file %v, median %v; %d files %v, "+
		"median %v: %v more (target: under 1 s)\n",
		few, a, *files, many, b, b-a)
	return nil
}

// resident prints the memory of each node.
func resident(c *local.Cluster, when string) {
	fmt.Printf("resident %s:", when)
	for _, n := range c.Nodes {
		fmt.Printf(" %s %.0f MiB", n.Name, status(n.PID(), "VmRSS"))
	}
	fmt.Println()
}
