package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These limits bound what connectors can put into the catalog.
const (
	MaxConnectors      = 8
	MaxConnectorName   = 48   // in bytes; the name of its token is longer
	MaxConnectorFaults = 64   // of one connector
	MaxConnectorGuests = 2048 // of one connector; a guest counts once for each of its volumes
	MaxConnectorText   = 400  // in bytes, for each text of a report
)

// ErrNoConnector is returned when a command names a connector that does not exist.
var ErrNoConnector = fault.New(fault.NotFound, "no such connector", "pmsapp connector list shows them")

// Connector is the latest report of a program that starts the guests of hypervisor hosts after a power cut
// (docs/adr/vsphere-connector.md). Its slices and its map are never changed in place.
type Connector struct {
	// Reported is the leader's time at the latest stored report, or when the connector was added.
	Reported time.Time        `json:"Reported"`
	Faults   []ConnectorFault `json:"Faults,omitempty"`
	// Guests has the sorted names of the guests that have files on each volume.
	Guests map[ids.Volume][]string `json:"Guests,omitempty"`
}

// ConnectorFault says why a connector could not start the guests of a host.
type ConnectorFault struct {
	Host   string `json:"Host"`
	Cause  string `json:"Cause"` // as in api.ConnectorFault
	Detail string `json:"Detail,omitempty"`
}

type (
	// AddConnector makes the cluster expect the reports of a connector. One that exists keeps its latest report.
	AddConnector struct {
		Name  string    `json:"Name"`
		Added time.Time `json:"Added"`
	}
	// ReportConnector replaces the report of a connector that exists.
	ReportConnector struct {
		Name   string    `json:"Name"`
		Report Connector `json:"Report"`
	}
	// RemoveConnector removes a connector, and revokes its token.
	RemoveConnector struct {
		Name string `json:"Name"`
	}
)

// ConnectorToken returns the name of the API token with which a connector reports.
func ConnectorToken(connector string) string { return "connector-" + connector }

// GuestsOn returns the sorted names of the guests that any connector has reported on a volume.
func (s *State) GuestsOn(v ids.Volume) (names []string) {
	for _, c := range s.Connectors {
		names = append(names, c.Guests[v]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (b AddConnector) apply(s *State, _ Command) (Result, error) {
	switch _, exists := s.Connectors[b.Name]; {
	case b.Name == "" || len(b.Name) > MaxConnectorName:
		return Result{}, invalid("the name of a connector has 1 to %d characters", MaxConnectorName)
	case exists:
	case len(s.Connectors) >= MaxConnectors:
		return Result{}, fmt.Errorf("%w connectors: at most %d are allowed", ErrLimit, MaxConnectors)
	default:
		s.setConnector(b.Name, Connector{Reported: b.Added})
	}
	return Result{}, nil
}

func (b ReportConnector) apply(s *State, _ Command) (Result, error) {
	if _, exists := s.Connectors[b.Name]; !exists {
		return Result{}, ErrNoConnector
	}
	if !b.Report.isWithinLimits() {
		return Result{}, invalid("the report of the connector is too large")
	}
	s.setConnector(b.Name, b.Report)
	return Result{}, nil
}

func (b RemoveConnector) apply(s *State, _ Command) (Result, error) {
	if _, exists := s.Connectors[b.Name]; !exists {
		return Result{}, ErrNoConnector
	}
	s.Connectors = maps.Clone(s.Connectors)
	if delete(s.Connectors, b.Name); len(s.Connectors) == 0 {
		s.Connectors = nil
	}
	s.APITokens = slices.DeleteFunc(slices.Clone(s.APITokens), func(t APIToken) bool {
		return t.Name == ConnectorToken(b.Name)
	})
	return Result{}, nil
}

func (s *State) setConnector(name string, c Connector) {
	all := map[string]Connector{}
	maps.Copy(all, s.Connectors)
	all[name] = c
	s.Connectors = all
}

func (c Connector) isWithinLimits() bool {
	texts := slices.Concat(slices.Collect(maps.Values(c.Guests))...)
	if len(texts) > MaxConnectorGuests || len(c.Guests) > MaxConnectorGuests || len(c.Faults) > MaxConnectorFaults {
		return false
	}
	for _, f := range c.Faults {
		texts = append(texts, f.Host, f.Cause, f.Detail)
	}
	return !slices.ContainsFunc(texts, func(t string) bool { return len(t) > MaxConnectorText })
}
