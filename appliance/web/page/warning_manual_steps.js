// @ts-check
// The guide that shows the manual steps of a warning. The steps come with the warning.
import { h } from './dom.js'
import { sentence } from './parts.js'
import { manualSteps, note, waitingNote } from './guide.js'

/** @import { Alert, Guide } from './guide.js' */
/** @typedef {{type: string, name: string, node: string, args: any, alert: Alert}} Facts */

/** @type {(a: Alert) => Facts} */
export const factsOf = a => ({ type: '', name: '', node: '', ...a.subject, args: a.arguments ?? {}, alert: a })

/**
 * stepsOf returns the manual steps of a warning. A step is a text, followed by its commands.
 * @type {(a: Alert) => string[][]}
 */
export const stepsOf = a => (a.guidance?.steps ?? []).map(step => [step.text, ...step.commands ?? []])

/**
 * warningKeyOf returns the choices by which the guide finds a warning again.
 * @param {Alert} a
 */
export const warningKeyOf = a => ({ kind: a.kind, name: a.subject?.name, node: a.subject?.node })

/**
 * manualFixGuide makes the guide for such a warning. buttons returns the other remedies of a warning.
 * @type {(buttons: (a: Alert, s: import('./guide.js').Status) => any) => Guide}
 */
export const manualFixGuide = buttons => ({
  title: 'What to do', icon: 'repairs', says: 'This page updates itself when the warning clears.',
  plan: (s, { kind, name, node }) => {
    const steps = (s.alerts ?? []).filter(a => a.kind === kind && [a.subject?.name, ...a.likewise ?? []].includes(name) && a.subject?.node === node)
      .slice(0, 1).map(a => ({
      title: 'Fix the cause', body: () => [note(a.level === 'critical' ? 'bad' : 'busy', sentence(a.text)), manualSteps(stepsOf(a)),
        h('p', { class: 'row' }, buttons(a, s)), waitingNote('Waiting for the warning to clear …')] }))
    const unknown = { title: 'Wait for a leader', body: () => waitingNote('There is no quorum, so it is not known whether the warning has cleared.') }
    return { steps: steps.length || s.leader ? steps : [unknown], end: 'The warning has cleared.' }
  },
})
