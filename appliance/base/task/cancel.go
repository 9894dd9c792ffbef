package task

import "github.com/pmsapp/pmsapp/appliance/api"

// afterCancel says what a cancel of the task leaves. It is empty if the task cannot be cancelled.
func (t Task) afterCancel() string {
	if t.Stop == nil {
		return ""
	}

	switch t.Kind {
	case api.TaskMove:
		return "The replica stays where it was, and its partial copy is deleted."
	case api.TaskScrub, api.TaskBackupCheck:
		return "What was found so far stays known, and the rest is not checked."
	case api.TaskFlatten:
		return "The clone keeps what was copied, and still needs its source."
	case api.TaskBackup:
		return "Backups that are complete stay, and the others are not made."
	case api.TaskBackupRestore:
		return "The unfinished volume is deleted, and the backup stays."
	case api.TaskDrain, api.TaskReplace:
		return "Nothing is removed. Moved replicas stay where they are, and moves that have begun may go on."
	case api.TaskMaintenance:
		return "The node is in service again."
	case api.TaskJoin:
		return "Its join token is no longer valid."
	case api.TaskUpdate:
		return "Nodes that are updated keep their release, and no further node begins."
	}

	return "What the task has done so far stays."
}
