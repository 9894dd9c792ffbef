package notify

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// Health is the state of the cluster at one moment, as package health has judged it.
type Health struct {
	Warnings []warning.Warning  // similar ones are not merged yet
	Problems []*warning.Problem // the most urgent first
	Status   api.Status
	Words    Words
}

// Words puts the state of the cluster into the words of the headline. health.Facts implements it, and documents the
// methods.
type Words interface {
	events.Names
	Summary(warning.Warning) string
	GoodNews(warning.Warning) string
	Impact([]warning.Warning) string
	EffectOf(*warning.Problem, []warning.Warning) string
	GuestsOf(*warning.Problem, []warning.Warning) []string
	GuestsOn(node, path string) []string
	SpaceLines() []string
	WearLines() []string
	UpdateLines() []string
}
