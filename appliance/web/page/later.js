// @ts-check
// All views but the overview, and the warnings with their remedies. The page loads them after the overview, or as soon as
// it needs one.
export { warnings } from './remedies.js'
export { volumes } from './volumelist.js'
export { volume } from './volumes.js'
export { allSnapshots } from './snapshotlist.js'
export { shares, share } from './shares.js'
export { schedules, schedule } from './schedules.js'
export { hosts } from './hosts.js'
export { nodes } from './nodes.js'
export { pool } from './pool.js'
export { repair, repairs } from './repairs.js'
export { backups, repository } from './backups.js'
export { events } from './events.js'
export { tasks } from './tasks.js'
export { settings } from './settings.js'
export { start } from './start.js'
