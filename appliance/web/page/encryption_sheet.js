// @ts-check
// The texts about disk encryption and the printable recovery sheet, which the set-up and the web interface share.
import { h } from './dom.js'

export const aboutEncryption = 'This protects disks that are stolen or sent back, and one stolen machine. The nodes unlock each other. ' +
  'A node that starts alone needs the recovery sheet. Without a quorum of the nodes and without the sheet, the data is lost. It cannot be switched off again.'

/** @typedef {{id: string, lines: string[]}} Sheet */

/**
 * sheetWithButtons shows a recovery sheet, with buttons to print it and to save it under a name.
 * @type {(lines: string[], name: string, confirmation: any) => any[]}
 */
export const sheetWithButtons = (lines, name, confirmation) => [
  h('pre', { class: 'sheet' }, lines.join('\n')),
  h('p', { class: 'row' },
    h('button', { type: 'button', class: 'main', onclick: () => print() }, 'Print'),
    h('a', { class: 'button', download: `pmsapp-${name}.txt`,
      href: `data:text/plain;charset=utf-8,${encodeURIComponent(`${lines.join('\n')}\n`)}` }, 'Download the sheet'),
    confirmation)]

/**
 * printableSheet shows the sheet for the disks or for the catalog. `has` is called on confirmation.
 * @type {(sheet: Sheet, has: () => void, kind?: string) => any[]}
 */
export const printableSheet = (sheet, has, kind = 'disk') => sheetWithButtons(sheet.lines, `${kind}-sheet-${sheet.id}`,
  h('button', { type: 'button', onclick: has }, 'I have the sheet'))

/**
 * sheetNeededWarning warns, before quorum is forced, that no other node will be there to unlock this node's disks.
 * @param {{needs_sheet?: boolean}} plan
 */
export const sheetNeededWarning = plan => plan.needs_sheet ? h('p', { class: 'note busy' }, 'While this node is alone, each start of its machine needs the recovery sheet.') : ''
