// @ts-check
// The checklist for protection. The leader evaluates the items, and reports the next step for each.
import { h } from './dom.js'
import { path } from './api.js'
import { badge, hintLine, linkButton, press } from './parts.js'
import { may } from './roles.js'
import { asks } from './form.js'
import { icon } from './icons.js'
import { opens } from './guide_links.js'
import { protectionScore } from './protection_summary.js'
import { editReceiver, testReceiver } from './receivers.js'
import { editHeartbeat } from './heartbeat.js'
import { proposeSnapshots, runSchedule } from './schedules.js'

/** @import { Item, Protection } from './protection_summary.js' */

/**
 * checkRow is a line of a checklist. state is "done", "open" or "declined".
 * @type {(state: string, title: string, text: any, ...actions: any[]) => any}
 */
export const checkRow = (state, title, text, ...actions) => h('li', { class: `is-${state}`, 'data-key': title },
  h('span', { class: 'mark', role: 'img', 'aria-label': state }, state === 'done' && icon('check')),
  h('div', {}, h('b', {}, title), state === 'declined' && [' ', badge('quiet', 'dismissed')], hintLine(text)), h('div', { class: 'row' }, actions))

/** @type {(view: string) => (name: string) => any} */
const showLink = view => name => linkButton('Show', `#/${view}/${encodeURIComponent(name)}`)

/** @type {Record<string, (subject: string, x: Item) => any>} */
const nextStepButtons = {
  'add-node': () => opens('Add a node…', 'add-node'),
  'add-witness': () => opens('Add a witness…', 'add-node', { witness: '1' }),
  'add-disk': node => opens('Add a disk…', 'add-disk', { node }),
  'add-replica': showLink('volumes'),
  'create-schedule': () => press('Switch on…', proposeSnapshots, false),
  'change-schedule': showLink('schedules'),
  'run-schedule': name => runSchedule(name, true),
  'add-repository': () => opens('Add a repository…', 'add-repository'),
  'confirm-sheet': repository => opens('Confirm…', 'sheet', { repository }),
  'schedule-backups': repository => opens('Schedule backups…', 'add-repository', { repository }),
  'mend-repository': showLink('backups'),
  'add-receiver': () => editReceiver(),
  'test-receiver': testReceiver,
  'change-receiver': (name, x) => editReceiver(name, x.name === 'weekly-report' ? { weekly: true } : {}),
  'set-heartbeat': editHeartbeat,
  'pair-standby': () => may('POST /v1/standby/invite') && linkButton('Set up a standby…', '#/standby'),
}

/** @param {Item} x */
const itemActions = x => x.state === 'done' ? '' : x.next === 'encrypt-disks' ? opens('Continue…', 'encrypt-disks') : x.state === 'declined'
  ? asks({ text: 'Undo', key: `want-${x.name}`, title: `Count "${x.title}" again`, says: 'The checklist reminds you of it until it is done.', danger: false,
    change: { method: 'DELETE', path: path('protection', x.name, 'declined') }, cli: `pmsapp cluster protection --undismiss ${x.name}` })
  : [nextStepButtons[x.next ?? '']?.(x.subject ?? '', x), h('span', { class: 'aside' }, asks({ text: 'Dismiss', key: `decline-${x.name}`, title: `Dismiss "${x.title}"`, danger: false,
    says: [x.text, 'Dismiss this item if you accept the risk, or cover it in another way. The checklist then does not ask for it. Warnings stay as they are.'],
    change: { path: path('protection', x.name, 'declined') }, cli: `pmsapp cluster protection --dismiss ${x.name}` }))]

/**
 * checklist is folded at first if nothing is left to do. It is empty while there is no leader to report it.
 * @param {Protection} [p]
 */
export const checklist = p => !p ? '' : h('section', { 'data-key': 'checklist' }, h('details',
  { open: p.done < p.of || !!p.recommended?.some(x => x.state === 'open') }, h('summary', {}, protectionScore(p)),
  itemList(p.items), p.recommended && [h('h3', {}, 'Also recommended'), itemList(p.recommended)]))

/** @param {Item[]} all */
const itemList = all => h('ul', { class: 'checklist' },
  all.map(x => checkRow(x.state, x.title, x.text, itemActions(x))))
