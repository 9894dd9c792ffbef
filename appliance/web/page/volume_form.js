// @ts-check
// The form for a new volume.
import { parseSize, shell } from './format.js'
import { form } from './form.js'
import * as rules from './rules.js'
import { accessFields, exportedAt, exportOf, isMapping } from './access.js'
import { overSubscription } from './room.js'
import { newClass } from './pool_classes.js'
import { volumeHref } from './volume_owners.js'

/** @import { Status, Values } from './guide.js' */
/** @import { Values as AccessValues } from './access.js' */

/**
 * replicasField offers as many replicas as there are storage nodes with a pool.
 * @param {Status} s
 */
export function replicasField(s) {
  const most = Math.max(1, s.nodes.filter(n => n.role === 'storage' && n.pools.length).length)
  const options = [['1', '1: the data is lost with its disk'], ['2', '2: one disk or node may fail'], ['3', '3: two disks or nodes may fail']]

  return { name: 'replicas', label: 'Replicas', type: 'select', value: String(Math.min(2, most)), options: options.slice(0, most) }
}

/**
 * create is the form for a new volume, which hosts can use at once.
 * @param {Status} s
 */
export function create(s) {
  const overLimit = overSubscription()
  const name = (/** @type {Values} */ v) => v.name || 'NAME', kind = newClass(s)
  /** @type {(v: Values) => import('../api_types.js').NewVolume} */
  const body = v => ({ name: v.name, size: parseSize(v.size), replicas: Number(v.replicas),
    logical_block: v.logical_block === '4096' ? 4096 : undefined, ...kind.body(v), ...overLimit.body(v) })
  return form({
    key: 'create', button: 'Create volume',
    fields: [
      { name: 'name', label: 'Name', check: rules.volumeName, hint: 'Such as vm-datastore1. It is part of the name of the iSCSI target.' },
      { name: 'size', label: 'Size', type: 'size', check: rules.size, hint: 'Such as 500G. Space in the pools is taken as the volume is filled, and you can enlarge it later.' },
      overLimit.field,
      replicasField(s),
      kind.field,
      { name: 'logical_block', label: 'Sector size', type: 'select', value: '512', hint: 'The logical block size cannot be changed later.',
        options: [['512', '512 bytes: for all hosts'], ['4096', '4096 bytes: not for ESXi and XCP-ng']] },
      ...accessFields({ lun: undefined, mayNone: true }),
    ],
    send: (/** @type {Values & AccessValues} */ v) => ({ path: '/v1/volumes', body: { ...body(v), ...v.access === 'none' ? {} : isMapping(v) ? { hosts: v.hosts } : { export: exportOf(v) } } }),
    cli: (/** @type {Values} */ v) => exportedAt(`pmsapp volume create ${shell(name(v))} --size ${v.size ? shell(v.size.replace(/\s/g, '')) : 'SIZE'} --replicas ${v.replicas}${v.logical_block === '4096' ? ' --block 4096' : ''}${kind.flag(v)}${overLimit.flag(v)}`, name(v), v),
    more: overLimit.more,
    done: (/** @type {any} */ made) => { location.hash = volumeHref(made) },
  })
}
