// @ts-check
// The pages and tabs that the search finds, with their controls and the calls of those.

/**
 * @typedef {object} Place
 * @property {string} name
 * @property {string} href
 * @property {string} [keywords]
 * @property {string} [call]  that a user needs to see it
 * @property {boolean} [hasHostSettings]  the name of a host finds its buttons, too
 * @property {Record<string, string>} [buttons]  are always there, so the search presses them
 * @property {Record<string, string>} [actions]  need a row or a certain state, so the search only opens their page
 */

/** @type {Place[]} */
export const places = [
  { name: 'Overview', href: '#/', keywords: 'dashboard check health status capacity needs attention history' },
  { name: 'Volumes', href: '#/volumes', keywords: 'guests luns iscsi trash undelete clone grow',
    buttons: { 'Create a volume': 'POST /v1/volumes', 'Upload a disk image': 'POST /v1/imports' },
    actions: { 'Restore from the trash': 'POST /v1/trash/{name}/restore', 'Purge': 'DELETE /v1/trash/{name}',
      'Raise replicas': 'POST /v1/volumes/{name}/replicas' } },
  { name: 'Shares', href: '#/shares', keywords: 'nfs files',
    buttons: { 'Create a share': 'POST /v1/shares' },
    actions: { 'Switch NFS on': 'POST /v1/nfs' } },
  { name: 'Protection', href: '#/protection', keywords: 'checklist schedules retention',
    buttons: { 'Create a schedule': 'POST /v1/schedules' },
    actions: { 'Dismiss': 'POST /v1/protection/{item}/declined' } },
  { name: 'Snapshots', href: '#/snapshots', keywords: 'clone roll back rollback change how long kept' },
  { name: 'Backups', href: '#/backups', keywords: 'repositories jobs restore' },
  { name: 'Standby site', href: '#/standby', keywords: 'disaster recovery points watch',
    actions: { 'Test clone': 'POST /v1/clones', 'Speed limit, addresses and retention': 'POST /v1/standby/settings',
      'Delete a recovery point': 'DELETE /v1/standby/points/{name}', 'End the pair': 'DELETE /v1/standby',
      'Apply the retention now': 'POST /v1/standby/settings', 'Confirm this site': 'POST /v1/standby/confirm' } },
  { name: 'Hosts', href: '#/hosts', keywords: 'initiators sessions chap secret authentication iqn',
    buttons: { 'Add a host': 'POST /v1/hosts', 'Connect a Proxmox cluster': 'POST /v1/access' } },
  { name: 'Address groups', href: '#/hosts?tab=address-groups',
    buttons: { 'Set the addresses of a machine': 'POST /v1/address-groups/{name}/members/{member}' } },
  { name: 'Hosts and the leader', href: '#/hosts?tab=paths', keywords: 'paths affinity portals which address',
    actions: { 'Switch automatic leader placement': 'POST /v1/leader/beside', 'Change the node of a host': 'POST /v1/hosts/{name}/beside',
      'Check that all portals show the same disks': 'GET /v1/luns/verify' } },
  { name: 'Nodes and pools', href: '#/nodes', keywords: 'disks health smart updates version rebalance',
    buttons: { 'Shut down cluster': 'POST /v1/cluster/shutdown' },
    actions: { 'Update all': 'POST /v1/cluster/upgrade/apply', 'Compare the catalogs': 'POST /v1/catalog/compare',
      'Add home addresses': 'POST /v1/home-addresses' } },
  { name: 'Classes', href: '#/nodes?tab=classes', keywords: 'ssd hdd free space' },
  { name: 'Direct cables and home addresses', href: '#/nodes?tab=network', keywords: 'network links',
    actions: { 'Use a direct cable': 'POST /v1/cables' } },
  { name: 'Virtual address', href: '#/nodes?tab=network', keywords: 'set addresses floating ip interface',
    buttons: { 'Set the virtual address': 'POST /v1/virtual-address' } },
  { name: 'UPS', href: '#/nodes?tab=power', keywords: 'power battery nut',
    buttons: { 'Set the UPS of all nodes': 'POST /v1/ups' } },
  { name: 'Catalog backups', href: '#/nodes?tab=catalog-backups', keywords: 'configuration copies webdav',
    buttons: { 'Copy the backups': 'POST /v1/catalog/copies' } },
  { name: 'Encryption', href: '#/nodes?tab=encryption', keywords: 'keys traffic',
    actions: { 'Switch the encryption': 'POST /v1/encryption', 'Switch the compression': 'POST /v1/encryption/guest-compression',
      'Test the unlocking': 'POST /v1/encryption/check' } },
  { name: 'Support bundle and catalog backup', href: '#/nodes?tab=downloads', keywords: 'downloads logs', call: 'GET /v1/support' },
  { name: 'Maintenance', href: '#/repairs', keywords: 'guides repairs warnings',
    actions: { 'Rejoin': 'POST /v1/nodes/{name}/rejoin', 'Acknowledge': 'POST /v1/warnings/{kind}/acknowledge',
      'Mute': 'POST /v1/warnings/{kind}/mute' } },
  { name: 'Events', href: '#/events', keywords: 'tasks log pause resume resyncs',
    buttons: { 'Limit resyncs': 'POST /v1/resync' },
    actions: { 'Cancel a task': 'DELETE /v1/tasks/{id}' } },
  { name: 'Audit log', href: '#/tasks' },
  { name: 'Settings', href: '#/settings', keywords: 'notifications email chat tls',
    buttons: { 'Add a receiver': 'POST /v1/notify', 'Set the heartbeat URL': 'POST /v1/heartbeat',
      'Name the cluster': 'POST /v1/cluster/name', 'Upload a certificate': 'POST /v1/cluster/certificate' },
    actions: { 'Send test': 'POST /v1/notify/{name}/test', 'Remove a receiver': 'DELETE /v1/notify/{name}' } },
  { name: 'Users', href: '#/settings?tab=users', keywords: 'account password second factor 2fa tokens rights',
    buttons: { 'Add a user': 'POST /v1/users', 'Add an API token': 'POST /v1/access', 'Change what they may do': 'POST /v1/rules' },
    actions: { 'Change password': 'POST /v1/login/password', 'Set up a second factor': 'POST /v1/login/second-factor/key',
      'Log out all other sessions': 'DELETE /v1/login/sessions', 'Change role': 'POST /v1/users/{name}/role',
      'Sessions': 'DELETE /v1/users/{name}/sessions', 'Remove a user': 'DELETE /v1/users/{name}',
      'Require a second factor': 'POST /v1/rules/second-factor', 'Limits of a token': 'POST /v1/access/{name}' } },
  { name: 'Space', href: '#/settings?tab=space', keywords: 'over-subscription thin provisioning',
    buttons: { 'Change the settings for space': 'POST /v1/space' } },
  { name: 'Failover', href: '#/settings?tab=failover', keywords: 'timeouts drill test tune login logout recovery hold timeout noop nop interval',
    hasHostSettings: true,
    buttons: { 'Apply a profile for your hosts': 'POST /v1/tunables', 'Change one timeout': 'POST /v1/tunables',
      'Set timeouts for one host': 'POST /v1/tunables' },
    actions: { 'Test failover': 'POST /v1/drill', 'Reset the timeouts of a host': 'POST /v1/tunables' } },
  { name: 'First steps', href: '#/start', keywords: 'welcome getting started' },
]

/**
 * @typedef {object} SubjectTab
 * @property {string} [name]  the first tab has none, because the subject itself is found
 * @property {string} [path]  what follows the address of the subject
 * @property {Record<string, string>} [actions]
 */

const rollBack = { 'Roll back': 'POST /v1/volumes/{name}/snapshots/{snapshot}/restore' }
const deleteSnapshot = { 'Delete a snapshot': 'DELETE /v1/volumes/{name}/snapshots/{snapshot}' }
const ofSnapshots = { 'Clone': 'POST /v1/clones', 'Change a snapshot': 'POST /v1/volumes/{name}/snapshots/{snapshot}', ...deleteSnapshot }
const ofAllVolumes = { 'Set up a host': 'GET /v1/status', 'Remove a replica': 'DELETE /v1/volumes/{name}/replicas/{node}',
  'Flatten': 'POST /v1/volumes/{name}/flatten' }

/** @type {(actions: Record<string, string>) => SubjectTab} */
const snapshots = actions => ({ name: 'Snapshots', path: '?tab=snapshots', actions })

const backups = { name: 'Backups', path: '?tab=backups', actions: { 'Delete backup': 'DELETE /v1/backups/{volume}/{backup}' } }
const performance = { name: 'Performance', path: '?tab=performance', actions: { 'Trace for 5 seconds': 'GET /v1/volumes/{name}/trace' } }

/**
 * tabsOfSubjects has the tabs of each kind of subject, with the actions that are not in the subject's toolbar or menu. A
 * disk is a volume of a guest or a claim.
 * @type {Record<string, SubjectTab[]>}
 */
export const tabsOfSubjects = {
  volume: [
    { actions: { ...ofAllVolumes, 'Add a host to the volume': 'POST /v1/maps', 'Make read-only': 'POST /v1/maps',
      'Stop exporting': 'DELETE /v1/luns/{volume}' } },
    snapshots({ ...rollBack, ...ofSnapshots, 'Export the snapshot': 'POST /v1/volumes/{name}/snapshots/{snapshot}/export' }),
    backups, performance],
  share: [
    { actions: { ...ofAllVolumes, 'Allow clients': 'POST /v1/shares/{name}/rules', 'Set a quota': 'POST /v1/shares/{name}/quotas',
      'Owner of the top folder': 'POST /v1/shares/{name}/owner', 'Unlock': 'POST /v1/shares/{name}/unlock' } },
    { name: 'Files', path: '/files', actions: { 'Upload a file': 'POST /v1/shares/{name}/uploads', 'Create a folder': 'POST /v1/shares/{name}/folders',
      'Rename a file': 'POST /v1/shares/{name}/files/rename', 'Delete a file': 'DELETE /v1/shares/{name}/files' } },
    snapshots({ ...rollBack, ...ofSnapshots, 'Restore files': rollBack['Roll back'], 'Browse': 'GET /v1/volumes/{name}/snapshots/{snapshot}/files' }),
    backups, performance],
  disk: [snapshots({}), { ...backups, actions: {} }, performance],
  guest: [snapshots({ ...rollBack, 'Get files': 'POST /v1/clones' }), { ...backups, actions: {} }],
  host: [{ actions: { 'Add a volume': 'POST /v1/maps', 'Addresses': 'POST /v1/hosts/{name}/addresses',
    'Initiators and CHAP': 'POST /v1/hosts/{name}/login', 'Paths': 'POST /v1/hosts/{name}/paths', 'Remove a host': 'DELETE /v1/hosts/{name}' } }],
  node: [{ actions: { 'Set the room': 'POST /v1/nodes/{name}/room' } }, { name: 'Network', path: '?tab=network' }],
  pool: [{ name: 'Performance', path: '?tab=performance' }],
  repository: [{ name: 'Details', path: '?tab=details', actions: { 'Take over': 'POST /v1/repositories/{name}/take-over' } }],
}
