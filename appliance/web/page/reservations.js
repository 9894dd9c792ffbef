// @ts-check
// The SCSI reservation of a volume, and the keys that hosts have registered.
import { h } from './dom.js'
import { and } from './format.js'
import { table } from './parts.js'
import { card } from './widgets.js'

/** @import { Volume } from '../api_types.js' */

/**
 * reservation is the card on the page of a volume. There is none unless hosts use reservations.
 * @param {Volume} v
 */
export const reservation = ({ reservation: r }) => r && card('SCSI reservation', { icon: 'hosts', key: 'reservation' },
  h('p', {}, r.type ? `Held by ${and(r.holders ?? [])} (${r.type}). Only hosts can release, preempt or clear it.` : 'No host holds a reservation.'),
  r.registered && table('Registered keys', ['Registered host', 'Key', 'Paths'], r.registered.map(x => ({
    key: `${x.initiator} ${x.key}`, cells: [x.host ?? x.initiator, x.key, x.paths.join(', ')] })), ''))

/**
 * stillReserved ends the text of a dialog that takes volumes from a host. It is empty unless the host is a holder.
 * @type {(host: string, volumes: Volume[]) => string}
 */
export function stillReserved(host, volumes) {
  const held = volumes.filter(v => v.reservation?.holders?.includes(host)).map(v => v.name)

  return held.length ? ` ${host} keeps the SCSI reservation of ${and(held)}, so other hosts may be unable to write until one of them preempts or clears it.` : ''
}
