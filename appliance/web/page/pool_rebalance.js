// @ts-check
// The button that moves replicas out of full pools and shared rooms. The leader plans the moves.
import { h } from './dom.js'
import { get } from './api.js'
import { bytes } from './format.js'
import { hintLine, press, table, trouble } from './parts.js'
import { notice, sure } from './form.js'

/** @typedef {{volume: string, from: string, from_pool: string, to: string, to_pool: string, bytes?: number, reason?: string, joins_rooms?: boolean}} Move */

/** @type {(node: string, pool: string) => any} */
const place = (node, pool) => [node, hintLine(pool)]

/** @param {Move} m */
const roomHint = m => m.joins_rooms ? 'its replicas then share a room' : m.reason === 'room' && 'moves to another room'

/** @param {Move} m */
const volume = m => [m.volume, roomHint(m) && hintLine(roomHint(m))]

/** @param {{moves: Move[]}} plan */
function preview(plan) {
  if (!plan.moves.length) return notice('Nothing to move', 'No pool needs a move, or none would help.')

  const rows = plan.moves.map(m => ({ key: `${m.volume} ${m.from}`, cells: [volume(m), bytes(m.bytes ?? 0), place(m.from, m.from_pool), place(m.to, m.to_pool)] }))
  sure('Rebalance the pools', [h('div', {}, table('The replicas that move', ['Volume', 'Data', 'From', 'To'], rows, '')),
    'Guests go on, but may be slower during the copies. Each old replica is deleted when the new one is in sync.'], {
    key: 'rebalance', button: 'Move replicas', danger: false,
    send: () => ({ path: '/v1/rebalance', body: plan }), cli: () => 'pmsapp pool rebalance',
  })
}

export const rebalanceButton = () => press('Rebalance…', () => get('/v1/rebalance').then(preview,
  e => notice('The moves are not known', h('div', {}, trouble(e)))), false, 'POST /v1/rebalance')
