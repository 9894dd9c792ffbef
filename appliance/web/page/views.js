// The views of the page, and their addresses. A view is a function that returns what is shown.
import { later } from './loader.js'
import { overview } from './overview.js'

/**
 * views has the views in the order of the menu: [address, name, view]. A fourth element is the view of a single item,
 * whose name follows in the address.
 */
export const views = [
  ['', 'Overview', overview],
  ['volumes', 'Volumes', later('volumes'), later('volume')],
  ['shares', 'Shares', later('shares'), later('share')],
  ['snapshots', 'Snapshots', later('allSnapshots')],
  ['schedules', 'Schedules', later('schedules'), later('schedule')],
  ['backups', 'Backups', later('backups'), later('repository')],
  ['hosts', 'Hosts', later('hosts')],
  ['nodes', 'Nodes and pools', later('nodes'), later('pool')],
  ['repairs', 'Repairs', later('repairs'), later('repair')],
  ['events', 'Events', later('events')],
  ['tasks', 'Tasks', later('tasks')],
  ['settings', 'Settings', later('settings')],
  ['start', 'First steps', later('start')],
]
