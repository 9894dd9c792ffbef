// @ts-check
// The cards beside the diagram of the cluster: the capacity, the last good backup, and the busiest guests.
import { drawn, h } from './dom.js'
import { ago, bytes, count, formatThroughput } from './format.js'
import { badge, hintLine, timeAgo } from './parts.js'
import { may } from './roles.js'
import { perSecond } from './chart_axes.js'
import { card, meter } from './widgets.js'
import { sum } from './diagram_topology.js'
import { lastBackupTime } from './volume_columns.js'
import { busiestGuests } from './volume_owners.js'
import { repositoryFault } from './status_colors.js'
import { asTitle, poolTitle } from './pool_titles.js'

/** @param {any[]} pools */
const filled = pools => pools.length ? 1 - sum(pools, p => p.free) / sum(pools, p => p.size) : 0

/** @param {number} share  how full something is */
const fullnessColor = share => share > 0.9 ? 'bad' : share > 0.8 ? 'busy' : ''

/**
 * capacity shows how full the pools are, how much hosts can still write, and for how long that lasts.
 * @param {any} s  the status
 */
export function capacity(s) {
  /** @type {any[]} */
  const all = s.nodes.flatMap((/** @type {any} */ n) => n.pools.map((/** @type {any} */ p) => n.state === 'alive' ? p : { state: 'unknown' }))
  const pools = all.filter(p => p.state === 'ok' && p.size > 0), about = { icon: 'disk', key: 'capacity', more: ['#/nodes', 'Pools'] }
  // While a pool is offline, no total is right. The free space for two replicas may be 0 although hosts keep writing,
  // and the sum of the other pools would look like more free space than before. So each node gets its own figure,
  // which also tells whether a rebuild fits there.
  if (pools.length < all.length || !s.classes) {
    return card('Capacity', about, pools.length ? spaceByNode(pools) : h('b', { class: 'large' }, all.length ? 'Not known' : 'None'),
      h('p', { class: 'hint' }, !s.leader ? 'There is no quorum.' : s.answered_by !== s.leader ? 'The leader has not answered.'
        : all.length ? `${pools.length} of ${count(all.length, 'pool')} can be used now.` : 'There is no pool yet.'))
  }
  /** @type {any[]} */
  const classes = s.classes, named = classes.filter(c => c.class !== 'any')
  const whole = named.length < classes.length ? classes.slice(-1) : named, replicas = Math.max(1, ...whole.map(c => c.replicas))
  const isFull = whole.some(c => c.full)
  return card('Capacity', about,
    h('div', { class: 'dial' }, capacityRing(filled(pools), isFull), h('div', {}, h('b', { class: 'large' }, bytes(sum(whole, c => c.free)), ' free'),
      hintLine(isFull ? 'A volume is in a full pool.' : `for data with ${count(replicas, 'replica')}`))),
    classes.length < 2 ? '' : h('ul', { class: 'ranked' }, named.map(c => {
      const share = filled(pools.filter(p => p.class === c.class))
      return h('li', {}, h('b', {}, c.class), h('span', { class: 'hint num' }, c.nodes < c.replicas ? 'on one node only' : `${bytes(c.free)} free`),
        meter(`Class ${c.class}`, share, fullnessColor(share)))
    })), isFull ? '' : fullForecast(pools))
}

/**
 * spaceByNode lists how much is free on each node that has one of the pools.
 * @param {any[]} pools
 */
const spaceByNode = pools => h('ul', { class: 'ranked' }, [...new Set(pools.map(p => p.node))].map(node =>
  h('li', {}, h('b', {}, node), h('span', { class: 'hint num' }, `${bytes(sum(pools.filter(p => p.node === node), p => p.free))} free`))))

/** @type {(share: number, isFull: boolean) => any} */
const capacityRing = (share, isFull) => drawn('svg', { class: `ring ${isFull ? 'bad' : fullnessColor(share)}`, viewBox: '0 0 40 40', role: 'img', 'aria-label': `The pools are ${Math.round(100 * share)} % full.` },
  drawn('circle', { cx: 20, cy: 20, r: 17 }),
  drawn('circle', { cx: 20, cy: 20, r: 17, pathLength: 1, 'stroke-dasharray': `${share.toFixed(3)} 1`, transform: 'rotate(-90 20 20)' }),
  drawn('text', { x: 20, y: 20, dy: '.35em' }, `${Math.round(100 * share)}%`))

/**
 * fullForecast names the pool that will be full first.
 * @param {any[]} pools
 */
function fullForecast(pools) {
  const watched = pools.filter(p => p.days_left !== undefined), [first] = watched.filter(p => p.days_left >= 0).sort((a, b) => a.days_left - b.days_left)
  if (!first) return h('p', { class: 'hint' }, watched.length ? 'At the current rate it lasts for more than a year.' : 'A forecast is available after a week.')
  return h('p', { class: first.days_left < 30 ? 'note busy' : 'hint' }, `${asTitle(poolTitle(first))} of ${first.node} will be full in `, h('b', {}, count(first.days_left, 'day')), '.')
}

/**
 * lastBackup shows when a run of backups was last complete, and what is not backed up.
 * @param {any} s  the status
 */
export function lastBackup(s) {
  const { backups, volumes, leader } = s
  const about = { icon: 'backups', key: 'backup' }, title = 'Last good backup'
  if (!backups && !leader) return card(title, about, h('b', { class: 'large' }, 'Not known'))
  if (!backups) {
    return card(title, { ...about, more: may('POST /v1/repositories') ? ['#/backups', 'Set up'] : undefined }, h('b', { class: 'large' }, 'None'),
      h('p', { class: 'hint' }, 'Replicas are no backup.'))
  }
  /** @type {any[]} */
  const all = backups.repositories ?? [], [newest] = all.filter(r => r.last_run).sort((a, b) => Date.parse(b.last_run) - Date.parse(a.last_run))
  const failing = all.find(r => r.trouble), unprotected = new Set(backups.unprotected)
  const left = volumes.filter((/** @type {any} */ v) => unprotected.has(v.name) || !v.scratch && !v.standby_of && !lastBackupTime([v])).length
  const fault = all.map(r => repositoryFault(s, r)).find(Boolean)
  const job = backups.jobs?.find((/** @type {any} */ j) => j.kind === 'backup' && j.state === 'running')
  return card(title, { ...about, more: ['#/backups', 'Details'] },
    h('div', { class: 'row' }, h('b', { class: 'large' }, newest ? timeAgo(newest.last_run) : 'None yet'),
      failing ? badge('bad', 'failing') : fault ? badge(...fault) : newest && left ? badge('busy', `${count(left, 'volume')} left out`) : newest && volumes.length ? badge('good', 'all volumes') : ''),
    newest && h('p', { class: 'hint' }, `It is in ${newest.name}`, newest.last_check ? `, which was checked ${ago(newest.last_check)}.` : '.'),
    failing && h('p', { class: 'hint' }, `The backups to ${failing.name} fail.`),
    job && [h('p', { class: 'hint' }, `Backing up ${job.volume ?? ''} …`), meter('The running backup', job.total ? job.done / job.total : undefined)])
}

/**
 * busiest shows the guests that have read and written most in the last minute.
 * @param {any} load  the response of GET /v1/load
 */
export function busiest(load) {
  /** @type {{title: string, href: string, iops: number, throughput: number}[]} */
  const all = load?.volumes ? busiestGuests(load, 4) : [], most = Math.max(...all.map(g => g.iops))
  return card('Busiest guests', { icon: 'activity', key: 'busiest' }, !all.length
    ? h('p', { class: 'hint' }, load?.seconds ? 'Nothing was read or written in the last minute.' : 'The load is currently unknown.')
    : h('ul', { class: 'ranked' }, all.map(g => h('li', { 'data-key': g.href }, h('a', { href: g.href }, g.title),
      h('span', { class: 'hint num' }, `${perSecond(g.iops)} IOPS, ${formatThroughput(g.throughput)}`), meter(`Load of ${g.title}`, g.iops / most)))))
}
