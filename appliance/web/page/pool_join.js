// @ts-check
// The dialogs that join disks into one pool, extend such a pool, and give it up when one of its disks is dead.
import { h } from './dom.js'
import { consentTo, planBlock } from './evacuation_plan.js'
import { path } from './api.js'
import { bytes, shell } from './format.js'
import { press } from './parts.js'
import { sure, typed } from './form.js'
import { guideHref, saveChoicesWhenDone } from './guide_links.js'
import { poolClassField } from './pool_classes.js'
import { poolTitle } from './pool_titles.js'
import { joinedRisk } from './setup_one_pool.js'
import { hasFailed, isInactive } from './status_colors.js'

/** @import { Member, Pool, Values } from './guide.js' */
/** @import { Disk } from './disk_info.js' */

/**
 * joinOffer has the buttons that join disks of a node, or add them to one of its joined pools.
 * @type {(n: Member, disks: Disk[]) => HTMLElement}
 */
export function joinOffer(n, disks) {
  const extendable = n.pools.filter(p => p.joined && p.state === 'ok')

  return h('div', {},
    h('p', { class: 'hint' }, 'A volume that is larger than a disk needs a pool of several disks.'),
    h('p', { class: 'row' }, press('Join disks…', () => openJoinDialog(n.name, disks), false, 'POST /v1/pools/join'),
      extendable.map(p => press(`Extend ${poolTitle(p)}…`, () => openJoinDialog(n.name, disks, p), false, 'POST /v1/pools/extend'))))
}

/**
 * openJoinDialog asks for the disks of a new pool, or for more disks of `pool`. It also offers disks with data, because
 * only the node can tell which of them are of removed pools.
 * @type {(node: string, disks: Disk[], pool?: Pool) => void}
 */
function openJoinDialog(node, disks, pool) {
  const offered = disks.filter(d => ['free', 'data'].includes(d.use) && d.health !== 'failing')
  const options = offered.map(d => [d.path, [d.name, bytes(d.size), d.model, d.serial, d.holds ?? 'blank'].filter(Boolean).join(', ')])
  const hint = 'Each must be blank, or of a pool that you have removed under Nodes and pools. Other data is refused.'

  /** @type {(f: Values) => object} */
  const send = f => pool ? { path: '/v1/pools/extend', body: { node, pool: pool.path, disks: f.disks } }
    : { path: '/v1/pools/join', body: { node, disks: f.disks, class: f.class || undefined } }

  /** @type {(f: Values) => string} */
  const cli = f => ['pmsapp', 'pool', ...pool ? ['extend', node, pool.path] : ['join', node],
    ...f.disks.length ? f.disks : ['DISK']].map(word => shell(word)).join(' ') + (f.class ? ` --class ${shell(f.class)}` : '')

  sure(pool ? `Extend ${poolTitle(pool)} of ${node}` : `Join disks of ${node}`, `The disks become one pool while guests run. ${joinedRisk}`, {
    key: `join-disks-${node}`, button: pool ? 'Erase and extend' : 'Erase and join', send, cli,
    fields: [
      { name: 'disks', label: offered.length ? 'Disks to erase' : `${node} has no unused disk`, type: 'ticks', options, hint },
      ...pool ? [] : [poolClassField],
      typed(node)],
    done: saveChoicesWhenDone(made => ({ added: made.id })),
  })
}

/**
 * rejoinOffer says how a joined pool is replaced. A failed one can be removed, so that its good disks are joined again.
 * @type {(node: string, pool: Pool, plan: import('./evacuation_plan.js').Plan) => any}
 */
export function rejoinOffer(node, pool, plan) {
  if (!pool.joined || isInactive(pool)) return ''

  const joinHref = guideHref('add-disk', { node })
  if (!hasFailed(pool)) {
    return h('p', {}, 'This pool has several disks. Unless one new disk holds all its data, ', h('a', { href: joinHref }, 'join new disks'), ' first.')
  }

  const consent = consentTo(plan), says = ['Its replicas are given up.', planBlock(plan, x => [x.evacuation])]
  const remove = () => sure(`Remove ${poolTitle(pool)} from ${node}`, says, {
    key: `rejoin-${pool.id}`, button: 'Remove', fields: consent.fields,
    send: () => ({ path: path('nodes', node, 'remove-pool'), body: { pool: pool.path, finish: true, ...consent.body } }),
    cli: (/** @type {any} */ f) => `pmsapp pool remove ${shell(node)} ${shell(pool.path)}${consent.flag(f)}`,
    done: () => {
      location.hash = joinHref
      consent.tell()
    },
  })

  return h('p', {}, 'This pool has several disks. To keep the good ones, remove it, and then join them with a new one. ',
    press('Remove the pool…', remove, true, 'POST /v1/nodes/{name}/remove-pool'))
}
