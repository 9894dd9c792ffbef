package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// replicaRaiseCmd gives all volumes and shares a minimum number of replicas.
type replicaRaiseCmd struct {
	To            int  `help:"How many replicas each is to have at least: 2 or 3." enum:"2,3" default:"2" placeholder:"N"`
	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
}

// raised is what `volume replica raise` prints with --json.
type raised struct {
	Volumes []string `json:"volumes"` // those that have got a replica
	Failed  []string `json:"failed,omitempty"`
}

// Run goes on after a volume that is refused, because a smaller one may still fit. Each call names the number of
// replicas that it leads to, so a repeated command adds none too many.
func (cmd replicaRaiseCmd) Run(e *env, c *api.Client) error {
	status, err := e.lastKnownStatus(c)
	if err != nil {
		return err
	}

	result := raised{Volumes: []string{}}
	for _, v := range status.Volumes {
		added, err := cmd.raise(e, c, v)
		if added {
			result.Volumes = append(result.Volumes, v.Name)
		}

		if err != nil && !errors.Is(err, api.ErrConflict) {
			return fmt.Errorf("%s: %w; repeat the command for the rest", v.Name, err)
		}
		if err != nil {
			result.Failed = append(result.Failed, v.Name)
			e.note("%s: %v", v.Name, err)
		}
	}

	return cmd.report(e, result)
}

// raise adds the replicas that a volume lacks.
func (cmd replicaRaiseCmd) raise(e *env, c *api.Client, v api.Volume) (added bool, err error) {
	for count := stayingReplicas(v); count < cmd.To; count++ {
		request := api.NewReplica{Replicas: count + 1, OverSubscribe: cmd.OverSubscribe}
		if _, err := c.AddReplica(e.ctx, v.ID, request); err != nil {
			return added, err
		}

		added = true
	}

	return added, nil
}

func (cmd replicaRaiseCmd) report(e *env, result raised) error {
	err := e.show(result, func(w io.Writer) {
		if len(result.Volumes) > 0 {
			fmt.Fprintf(w, "New replicas are being filled for %s. pmsapp cluster wait returns when they are in sync.\n",
				plural(len(result.Volumes), "volume"))
		} else if len(result.Failed) == 0 {
			fmt.Fprintf(w, "All volumes and shares have at least %d replicas. Nothing was changed.\n", cmd.To)
		}
	})
	if err == nil && len(result.Failed) > 0 {
		return fmt.Errorf("too few replicas remain for %s: remove the causes above, and repeat the command",
			plural(len(result.Failed), "volume"))
	}

	return err
}

// stayingReplicas counts the replicas of a volume that are not about to leave it.
func stayingReplicas(v api.Volume) (count int) {
	for _, r := range v.Replicas {
		if r.Leaves == "" {
			count++
		}
	}

	return count
}
