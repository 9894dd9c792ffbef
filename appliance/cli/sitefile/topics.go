package sitefile

import "slices"

// This file says which steps depend on each other. A step cannot be judged against the present state if an earlier one
// touches a topic on which it depends. A topic is the id of an object, or one of the texts below.

const newVolumeTopic = "a new volume"

func kindTopic(name string) string    { return "kind " + name }
func settingTopic(key string) string  { return "setting " + key }
func accessTopic(name string) string  { return "access to " + name }
func replicaTopic(name string) string { return "replicas of " + name }
func lunTopic(host string) string     { return "LUNs of " + host }

func (s *Step) isStorage() bool { return s.Kind == "volume" || s.Kind == "share" }

func (s *Step) sets(field string) bool {
	_, isSent := s.values[field]

	return isSent
}

// growth returns the bytes that a step provisions in one pool at most.
func (s *Step) growth() int64 {
	switch {
	case !s.isStorage():
		return 0
	case s.sets("size"):
		return numberIn(s.values["size"]) - numberIn(s.present["size"])
	case s.sets("replicas"):
		return numberIn(s.present["size"])
	}

	return 0
}

// touches returns the topics that a step changes.
func (s *Step) touches() []string {
	all := []string{kindTopic(s.Kind)}

	if s.Result != Changed {
		all = append(all, s.path.id())
	}
	if s.call.admitsHosts {
		all = append(all, s.path[:2].id())
	}

	switch s.Kind {
	case "settings":
		for field := range s.values {
			all = append(all, settingTopic(field))
		}
	case "volume", "share":
		if s.Result == Created {
			all = append(all, newVolumeTopic)
		} else if s.sets("replicas") {
			all = append(all, replicaTopic(s.path[1]))
		}
	case "export":
		all = append(all, accessTopic(s.path[1]))
		for _, host := range entriesOf(s.present["hosts"]) {
			all = append(all, lunTopic(host))
		}
	case "map":
		if s.Result == Removed {
			all = append(all, accessTopic(s.path[1]), lunTopic(s.path[3]))
		}
	case "share-rule":
		all = append(all, accessTopic(s.path[1]))
	}

	return all
}

// dependsOn returns the topics that decide how the leader answers a step.
func (s *Step) dependsOn() (all []string) {
	for _, needed := range slices.Concat(s.needs, s.mayHaveData) {
		all = append(all, needed.id())
	}

	addIf := func(condition bool, topics ...string) {
		if condition {
			all = append(all, topics...)
		}
	}

	switch isRemoval := s.Result == Removed; s.Kind {
	case "volume", "share":
		addIf(s.growth() > 0, settingTopic("over_subscription"), kindTopic("pool"))
		addIf(s.sets("server") || s.sets("class"), replicaTopic(s.path[1]))
	case "export":
		addIf(!isRemoval, accessTopic(s.path[1]))
	case "map":
		addIf(!isRemoval, accessTopic(s.path[1]))
		addIf(s.sets("lun"), lunTopic(s.path[3]))
	case "share-rule":
		all = append(all, accessTopic(s.path[1]))
	case "host":
		addIf(isRemoval, lunTopic(s.path[1]))
	case "node": // What a room protects depends on the rooms of the other nodes.
		addIf(s.sets("room"), kindTopic(s.Kind))
	case "host-timeouts":
		all = append(all, kindTopic("timeouts"))
	case "schedule":
		all = append(all, kindTopic(s.Kind), settingTopic("lock_days"))
		addIf(s.sets("volumes"), newVolumeTopic)
	case "receiver":
		addIf(isRemoval, kindTopic(s.Kind))
	case "user":
		addIf(s.present["role"] == "admin", kindTopic(s.Kind))
	}

	return all
}

// awaitsInitiator tells whether a host gets an initiator that another host has now, and is to lose.
func (p *planner) awaitsInitiator(o object) bool {
	if o.name != "host" {
		return false
	}

	for _, iqn := range entriesOf(o.values["iqns"]) {
		holder, isHeld := p.initiators[iqn]
		if !isHeld || holder.path[1] == o.path[1] {
			continue
		}

		if p.isRemoved(holder) || !slices.Contains(p.listAfter(holder.path, "iqns"), iqn) {
			return true
		}
	}

	return false
}

// lunHolder returns the other volume that keeps the LUN number which a mapping asks for, or "". The leader cannot tell
// that while the mapping's own volume does not exist.
func (p *planner) lunHolder(o object) string {
	if o.name != "map" {
		return ""
	}

	holder, isHeld := p.luns[[2]string{o.path[3], o.values["lun"]}]
	if !isHeld || holder.path[1] == o.path[1] || p.isRemoved(holder) {
		return ""
	}

	return holder.path[1]
}
