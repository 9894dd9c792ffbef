package api_test

import (
	"context"
	"fmt"
	"log"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func ExampleNewClient() {
	token, err := api.ReadToken("admin.token")
	if err != nil {
		log.Fatal(err)
	}
	c, err := api.NewClient([]string{"192.168.1.11:7443", "192.168.1.12:7443"}, token)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	v, err := c.CreateVolume(context.Background(), api.NewVolume{Name: "vm1", Size: 32 << 30, Replicas: 2})
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Println(v.ID)
}
