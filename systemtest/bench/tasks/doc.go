// Package tasks measures the kinds of background tasks (api.TaskKinds) on real daemons. BenchmarkTasks times each
// beside its floor, and TestFlushesOfTasksAreBounded counts its flushes. Other tests cut the power during a task. They
// need root. `make bench-tasks` runs the benchmark.
package tasks
