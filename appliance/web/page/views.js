// The views of the page, and their addresses. A view is a function that returns what is shown.
import { later } from './view_loader.js'

/**
 * views has the views in the order of the menu: [address, name, view]. A fourth element is the view of a single item,
 * whose name follows in the address.
 */
export const views = [
  ['', 'Overview', later('overview.js', 'overview')],
  ['volumes', 'Volumes', later('volume_list.js', 'volumes'), later('volumes.js', 'volume')],
  ['shares', 'Shares', later('share_list.js', 'shares'), later('shares.js', 'share')],
  ['protection', 'Protection', later('protection.js', 'protection')],
  ['snapshots', 'Snapshots', later('snapshot_list.js', 'allSnapshots')],
  ['schedules', 'Protection', later('protection.js', 'protection'), later('schedules.js', 'schedule')],
  ['backups', 'Backups', later('repository_views.js', 'backups'), later('repository_views.js', 'repository')],
  ['standby', 'Standby site', later('standby.js', 'standby')],
  ['hosts', 'Hosts', later('hosts.js', 'hosts')],
  ['nodes', 'Nodes and pools', later('nodes.js', 'nodes'), later('node.js', 'node')],
  ['repairs', 'Maintenance', later('maintenance_view.js', 'repairs'), later('maintenance_view.js', 'repair')],
  ['events', 'Events', later('tasks.js', 'events')],
  ['tasks', 'Events', later('tasks.js', 'tasks')],
  ['settings', 'Settings', later('settings.js', 'settings')],
  ['start', 'First steps', later('start.js', 'welcome')],
]

/** under maps each view that is not in the menu to the menu item that is marked for it. */
export const under = new Map([['snapshots', 'protection'], ['schedules', 'protection'],
  ['standby', 'protection'], ['tasks', 'events'], ['start', '']])
