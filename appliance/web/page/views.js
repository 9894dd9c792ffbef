// The views of the page, and their addresses. A view is a function that returns what is shown.
import { overview } from './overview.js'
import { volumes } from './volumelist.js'
import { volume } from './volumes.js'
import { allSnapshots } from './snapshotlist.js'
import { shares, share } from './shares.js'
import { schedules, schedule } from './schedules.js'
import { hosts } from './hosts.js'
import { nodes } from './nodes.js'
import { pool } from './pool.js'
import { repair, repairs } from './repairs.js'
import { backups, repository } from './backups.js'
import { events } from './events.js'
import { tasks } from './tasks.js'
import { settings } from './settings.js'
import { start } from './start.js'

/**
 * views has the views in the order of the menu: [address, name, view]. A fourth element is the view of a single item,
 * whose name follows in the address.
 */
export const views = [
  ['', 'Overview', overview],
  ['volumes', 'Volumes', volumes, volume],
  ['shares', 'Shares', shares, share],
  ['snapshots', 'Snapshots', allSnapshots],
  ['schedules', 'Schedules', schedules, schedule],
  ['backups', 'Backups', backups, repository],
  ['hosts', 'Hosts', hosts],
  ['nodes', 'Nodes and pools', nodes, pool],
  ['repairs', 'Repairs', repairs, repair],
  ['events', 'Events', events],
  ['tasks', 'Tasks', tasks],
  ['settings', 'Settings', settings],
  ['start', 'First steps', start],
]
