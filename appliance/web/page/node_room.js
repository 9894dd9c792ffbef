// @ts-check
// The form that sets the room of a node.
import { path } from './api.js'
import { shell } from './format.js'
import { form } from './form.js'
import { dialogButton } from './dialog.js'

/** @import { Node, Status } from '../api_types.js' */
/** @typedef {Record<string, string>} Values */

/** @param {Status} s */
function roomHint(s) {
  const inUse = [...new Set(s.nodes.flatMap(n => n.room ?? []))].sort()
  const hint = 'One word, such as office. If it is empty, the node counts as being alone in its room.'

  return inUse.length ? `${hint} In use: ${inUse.join(', ')}.` : hint
}

/**
 * changeRoom is the button that sets or clears the room of a node.
 * @type {(s: Status, n: Node) => any}
 */
export const changeRoom = (s, n) => dialogButton(`Room of ${n.name}`, () => form({
  key: `set-room-${n.id}`, button: 'Set room',
  fields: [
    { name: 'room', label: 'Room', optional: true, value: n.room ?? '', hint: roomHint(s) },
    { name: 'note', type: 'note', label: 'New replicas of a volume go to different rooms. Existing ones move only when you rebalance.' }],
  send: (/** @type {Values} */ f) => f.room
    ? { path: path('nodes', n.name, 'room'), body: { room: f.room } }
    : { method: 'DELETE', path: path('nodes', n.name, 'room') },
  cli: (/** @type {Values} */ f) => `pmsapp node set ${shell(n.name)} ${f.room ? `--room ${shell(f.room)}` : '--no-room'}`,
}), { text: 'Set the room', call: 'POST /v1/nodes/{name}/room' })
