// @ts-check
// The dialogs that each change one setting of a volume or a share.
import { h } from './dom.js'
import { change, get, path } from './api.js'
import { and, bytes, flagSize, parseSize, shell } from './format.js'
import { line, press } from './parts.js'
import { form, notice, sure } from './form.js'
import { dialogButton } from './dialog.js'
import { storageNodes } from './pool_titles.js'
import * as rules from './rules.js'
import { overSubscription } from './room.js'
import { volumeHref } from './volume_owners.js'

/** @import { NewDurability, NewSize, Rename, SetLabels, SetServer, SetUse, Status, Volume } from '../api_types.js' */
/** @import { Values } from './guide.js' */

/** @param {Volume} v */
export const resizeButton = v => dialogButton(`Resize ${v.name}`, () => resizeForm(v), { text: 'Resize' })

/** @param {Volume} v */
function resizeForm(v) {
  const overLimit = overSubscription()
  const check = (/** @type {string} */ x) => rules.size(x) || (parseSize(x) <= v.size ? `The size is ${bytes(v.size)} now, and can only become larger.` : '')
  const hint = v.share ? 'Clients see the new size by themselves.' : 'Guests need not be stopped. Rescan the disk on the hosts afterwards.'

  return form({
    key: `size-${v.id}`, button: 'Resize', more: overLimit.more,
    fields: [{ name: 'size', label: 'New size', type: 'size', value: flagSize(v.size), check, hint }, overLimit.field],
    send: (/** @type {Values} */ f) => ({ path: path('volumes', v.name, 'size'), body: /** @satisfies {NewSize} */ ({ size: parseSize(f.size), ...overLimit.body(f) }) }),
    cli: (/** @type {Values} */ f) => `pmsapp ${v.share ? 'share' : 'volume'} resize ${shell(v.name)} ${shell(f.size.replace(/\s/g, ''))}${overLimit.flag(f)}`,
  })
}

/** @param {Volume} v */
export const noteButton = v => dialogButton(`Note of ${v.name}`, () => form({
  key: `note-${v.id}`, button: 'Save', fields: [{ name: 'note', label: 'Note', value: v.note ?? '', optional: true }],
  send: (/** @type {SetLabels} */ f) => ({ path: path('volumes', v.name, 'labels'), body: f }),
  cli: (/** @type {SetLabels} */ f) => `pmsapp volume set ${shell(v.name)} ${f.note ? `--note ${shell(f.note)}` : '--no-note'}`,
}), { text: 'Note' })

/** @param {Volume} v */
export const labelsButton = v => press('Labels…', () => editLabels(v))

/**
 * editLabels removes labels, and sets one. The call replaces all labels, so it starts from the newest ones.
 * @param {Volume} v
 */
function editLabels(v) {
  const shown = Object.entries(v.labels ?? {})
  /** @type {(now: Volume, f: Values) => string[][]} */
  const edited = (now, f) => [...Object.entries(now.labels ?? {}).filter(([name]) => !f.removed.includes(name) && name !== f.name),
    ...f.name ? [[f.name, f.text]] : []]

  sure(`Labels of ${v.name}`, [], {
    key: `labels-${v.id}`, button: 'Save', danger: false,
    fields: [
      { name: 'name', label: 'Name', optional: true, hint: 'Such as owner. A label with this name is replaced.',
        check: (/** @type {string} */ name, /** @type {Values} */ f) => !name && f.text ? 'The label needs a name.' : '' },
      { name: 'text', sentAs: 'note', label: 'Text', optional: true },
      { name: 'removed', label: 'Remove', type: 'ticks', when: () => shown.length > 0, options: shown.map(label => [label[0], label.join('=')]) }],
    run: async (/** @type {Values} */ f) => {
      const labels = Object.fromEntries(edited(await get(path('volumes', v.name)), f))
      return change('POST', path('volumes', v.name, 'labels'), /** @satisfies {SetLabels} */ ({ labels }))
    },
    cli: (/** @type {Values} */ f) => `pmsapp volume set ${shell(v.name)}${edited(v, f).map(label => ` --label ${shell(label.join('='))}`).join('') || ' --no-labels'}`,
  })
}

/** @type {(v: Volume, s: Status) => any} */
export function serverButton(v, s) {
  const nodes = storageNodes(s).map(n => [n.name, n.name])

  return nodes.length > 1 && dialogButton(`Serving node of ${v.name}`, () => form({
    key: `serve-${v.id}`, button: 'Save',
    fields: [{ name: 'server', label: 'Node', type: 'select', value: v.server ?? (v.with_leader || !v.use ? 'leader' : 'auto'),
      options: [...v.use ? [['auto', 'the node on the machine of its hosts']] : [], ['leader', 'the leader'], ...nodes],
      hint: 'Reads are fastest if the node is on the same machine as the host that uses the volume. A volume follows a host that uses a home address by itself.' }],
    send: (/** @type {SetServer} */ f) => ({ path: path('volumes', v.name, 'server'), body: f }),
    cli: (/** @type {SetServer} */ f) => `pmsapp volume set ${shell(v.name)} --server ${shell(f.server)}`,
    done: (/** @type {Volume} */ made) => made.hint && notice(`The serving node of ${made.name}`, [made.hint]),
  }), { text: 'Serving node' })
}

/** @param {Volume} v */
export const useButton = v => v.use && dialogButton(`Use of ${v.name} by hosts`, () => form({
  key: `use-${v.id}`, button: 'Save',
  fields: [{ name: 'use', label: 'Use', type: 'select', value: v.use === 'exclusive' ? v.use : 'shared',
    options: [['shared', 'shared: several hosts at once'], ['exclusive', 'exclusive: one host at a time']],
    hint: 'Reads of an exclusive volume do not wait for the other nodes. Each host must have only one connection with it.' }],
  send: (/** @type {SetUse} */ f) => ({ path: path('volumes', v.name, 'use'), body: f }),
  cli: (/** @type {SetUse} */ f) => `pmsapp volume set ${shell(v.name)} --use ${shell(f.use)}`,
}), { text: 'Use by hosts' })

/** @param {Volume} v */
export const durabilityButton = v => dialogButton(`Durability of ${v.name}`, () => form({
  key: `durable-${v.id}`, button: 'Save',
  fields: [{ name: 'durability', label: 'A write is acknowledged', type: 'select', value: v.durability ?? 'disk',
    options: [['disk', 'When every replica has it on disk'], ['memory', 'When every replica has it in memory']] }],
  send: (/** @type {NewDurability} */ f) => ({ path: path('volumes', v.name, 'durability'), body: f }),
  cli: (/** @type {NewDurability} */ f) => `pmsapp volume set ${shell(v.name)} --durability ${f.durability}`,
}), { text: 'Durability' })

/** @param {Volume} v */
export const renameButton = v => dialogButton(`Rename ${v.name}`, () => form({
  key: `rename-${v.id}`, button: 'Rename',
  fields: [{ name: 'name', label: 'New name', value: v.name, check: rules.volumeName,
    hint: v.lun && `The iSCSI target ${v.lun.target} is renamed, too. Hosts do not find it by its old name: log them out first, and have them log in to the new name afterwards.` }],
  send: (/** @type {Rename} */ f) => ({ path: path('volumes', v.name, 'rename'), body: f }),
  cli: (/** @type {Rename} */ f) => `pmsapp volume rename ${shell(v.name)} ${shell(f.name)}`,
  done: (/** @type {Volume} */ renamed) => showRenamed(v, renamed),
}), { text: 'Rename' })

/** @type {(former: Volume, renamed: Volume) => void} */
function showRenamed({ name, lun }, renamed) {
  location.hash = volumeHref(renamed)
  if (!lun || renamed.name === name) return

  const target = renamed.lun?.target ?? lun.target.slice(0, -name.length) + renamed.name.toLowerCase()
  notice(`${name} is now ${renamed.name}`, [
    `Its iSCSI target has a new name. Log in to the new name on ${and(lun.initiators) || 'every host that uses it'}:`,
    h('div', {}, line(target)), `"Set up a host" on the volume's page has the complete commands.`])
}
