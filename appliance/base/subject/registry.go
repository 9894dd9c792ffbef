// Package subject collects what the subjects add to a node: REST calls, handlers for the calls of other nodes (RPC),
// background loops and sources of tasks.
//
// Each source file of a subject registers what it implements, in one method. The subject's Register calls these
// methods, and the node knows only the list of subjects.
package subject

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Subject is a feature area of a node, or a part of one.
type Subject interface {
	// Register adds the subject's calls, loops and tasks. It starts nothing.
	Register(r *Registry)
}

// Registry has what subjects have registered, in that order. The zero value is empty. Once it is filled, it may be read
// concurrently.
type Registry struct {
	bindings []api.Binding
	guards   []api.Guard
	rpc      []cluster.Binding
	loops    []base.Loop
	sources  []task.Source
	outcomes map[string]task.Outcome
}

// Add registers some subjects.
func (r *Registry) Add(subjects ...Subject) {
	for _, s := range subjects {
		s.Register(r)
	}
}

// AddCalls adds handlers of REST calls.
func (r *Registry) AddCalls(bindings ...api.Binding) { r.bindings = append(r.bindings, bindings...) }

// AddGuards adds guards, which work out the harms of REST calls.
func (r *Registry) AddGuards(guards ...api.Guard) { r.guards = append(r.guards, guards...) }

// Guards returns the guards that were added.
func (r *Registry) Guards() []api.Guard { return r.guards }

// AddRPC adds handlers for the calls of other nodes. None is called before the node has started.
func (r *Registry) AddRPC(bindings ...cluster.Binding) { r.rpc = append(r.rpc, bindings...) }

// AddLoops adds background loops.
func (r *Registry) AddLoops(loops ...base.Loop) { r.loops = append(r.loops, loops...) }

// AddTasks adds a source to the list of tasks.
func (r *Registry) AddTasks(source task.Source) { r.sources = append(r.sources, source) }

// AddOutcome adds the function that tells how the tasks have ended whose keys have this first part.
func (r *Registry) AddOutcome(first string, outcome task.Outcome) {
	if r.outcomes == nil {
		r.outcomes = map[string]task.Outcome{}
	}

	r.outcomes[first] = outcome
}

// Outcome is the task.Outcome of all subjects.
func (r *Registry) Outcome(st *catalog.State, t task.Ref) task.Task {
	if outcome := r.outcomes[t.First()]; outcome != nil {
		return outcome(st, t)
	}

	return task.Task{}
}

// Bindings returns the handlers of all REST calls.
func (r *Registry) Bindings() []api.Binding { return r.bindings }

// RPCHandlers returns the handlers for the calls of other nodes, by the name of the method.
func (r *Registry) RPCHandlers() map[string]cluster.Handler { return cluster.HandlersOf(r.rpc...) }

// Loops returns all background loops.
func (r *Registry) Loops() []base.Loop { return r.loops }

// Tasks returns the present tasks of all sources. It is itself a task.Source.
func (r *Registry) Tasks(st *catalog.State) (all []task.Task) {
	for _, source := range r.sources {
		all = append(all, source(st)...)
	}

	return all
}
