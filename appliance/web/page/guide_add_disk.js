// @ts-check
// The form fields for picking a blank disk, and the guide "Add a disk".
import { h } from './dom.js'
import { want } from './store.js'
import { bytes, count, shell } from './format.js'
import { badge } from './parts.js'
import { form } from './form.js'
import { poolClassField } from './pool_classes.js'
import { joinOffer } from './pool_join.js'
import { pickStep } from './guide.js'
import { saveChoicesWhenDone } from './guide_links.js'
import { absence } from './status_colors.js'
import { asTitle, poolTitle, storageNodes } from './pool_titles.js'

/** @import { Guide, Member, Pool, Status, Values } from './guide.js' */
/** @import { Disk } from './disk_info.js' */

/** @type {(node?: string) => Disk[]} */
export const disksOf = node => (want('/v1/disks')?.disks ?? []).filter((/** @type {Disk} */ d) => d.node === node)

/**
 * diskName names a disk so that people find it in the machine.
 * @param {Disk} d
 */
export const diskName = d => [d.name, d.model, d.serial && `serial number ${d.serial}`].filter(Boolean).join(', ')

/**
 * diskPicker has the fields in which users pick a blank disk of a node or one of the pools `others`, or type a path
 * into the field `name`. A blank disk is picked beforehand only if it is the only one.
 * @type {(node: string, name: string, others?: Pool[]) => {fields: object[], path: (f: Values) => string}}
 */
export function diskPicker(node, name, others = []) {
  const blank = disksOf(node).filter(d => d.use === 'free' && d.health !== 'failing')
  return {
    fields: [
      { name: 'disk', label: 'New disk', type: 'radios', value: blank.length === 1 ? blank[0].path : 'typed', options: [
        ...blank.map(d => [d.path, `${bytes(d.size)}: ${diskName(d)}`, `${d.path}${d.health === 'worn' ? '; it is worn out' : ''}`]),
        ...others.map(p => [p.path, `The pool ${p.path}`, `${bytes(p.free)} free of ${bytes(p.size)}`]),
        ['typed', 'A directory, or a path that I type', blank.length ? '' : `${node} sees no blank disk. One that you plug in appears in this list.`]] },
      { name, label: 'Disk or directory', when: (/** @type {Values} */ f) => f.disk === 'typed',
        check: (/** @type {string} */ x) => x.startsWith('/') ? '' : 'Type the whole path, such as /srv/pool2.',
        hint: 'An empty directory on a disk of its own, or a whole disk without data, such as /dev/disk/by-id/…' }],
    path: f => f.disk === 'typed' ? f[name] : f.disk,
  }
}

/** @param {Member} n */
export const nodeBadge = n => badge(...absence(n) ?? ['good', n.leader ? 'leader' : 'online'])

/**
 * neededSize repeats the size that a warning about a pool of the node asks for.
 * @type {(s: import('./guide.js').Status, node?: string) => string}
 */
function neededSize(s, node) {
  const size = Math.max(0, ...(s.alerts ?? []).filter(a => a.subject?.node === node).map(a => a.arguments?.disk_size ?? 0))
  return size ? `To end the lack of space, it needs at least ${bytes(size)}. ` : ''
}

/** @type {Guide} */
export const addDisk = {
  title: 'Add a disk', icon: 'plus', says: 'Add capacity to a node. The disk becomes a pool, without any downtime.',
  plan(s, { node, added }) {
    const n = s.nodes.find(x => x.name === node), pool = n?.pools.find(p => p.id === added)
    return {
      title: n && `Add a disk to ${n.name}`,
      steps: [
        pickStep('Choose the node', n?.name, () => storageNodes(s).map(x => ({ choices: { node: x.name }, title: x.name,
          state: nodeBadge(x), detail: count(x.pools.length, 'pool') })), 'There is no storage node.'),
        { title: 'Pick the disk', done: pool && `${asTitle(poolTitle(pool))}, ${bytes(pool.size)}`, body: () => n && [addDiskForm(n.name), joinOffer(n, disksOf(node))],
          says: `${neededSize(s, node)}A disk that has data is refused. Replicas move to the new pool by themselves when another pool of its class fills up.` }],
      end: [`${node} has the new pool.`, h('p', {}, 'A volume needs space on each node that has a replica of it, so the other nodes may need a disk, too.')],
    }
  },
}

/** @param {string} node */
function addDiskForm(node) {
  const disk = diskPicker(node, 'path')
  return form({
    key: `pool-${node}`, button: 'Add pool', fields: [...disk.fields, poolClassField],
    send: (/** @type {Values} */ f) => ({ path: '/v1/pools', body: { node, path: disk.path(f), class: f.class || undefined } }),
    cli: (/** @type {Values} */ f) => `pmsapp pool add ${shell(disk.path(f) || 'PATH')} --node ${shell(node)}${f.class ? ` --class ${shell(f.class)}` : ''}`,
    left: (/** @type {Pool} */ p) => p.existed ? `${p.path} is a pool of ${node} already, so no space was added. Choose another disk.` : '',
    done: saveChoicesWhenDone(made => ({ added: made.id })),
  })
}
