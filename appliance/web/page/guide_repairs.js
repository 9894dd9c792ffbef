// @ts-check
// The guides whose steps come from the cluster. The page has no rule about how far a repair is, and only adds the
// forms that the steps name.
import { h } from './dom.js'
import { path } from './api.js'
import { forget, want } from './store.js'
import { capital, whenLoaded } from './parts.js'
import { withLinks } from './manual_links.js'
import { manualSteps, note, progressBar, waitingNote } from './guide.js'
import { hrefWithChoices, saveChoices } from './guide_links.js'
import { buttonOf } from './warning_remedies.js'
import { replaceForms } from './guide_replace.js'
import { quorumForms } from './guide_force_quorum.js'
import { replicaForms } from './guide_force_replica.js'
import { spaceOptions } from './guide_free_space.js'

/** @import { Repair, RepairStep } from '../api_types.js' */
/** @import { Choices, Forms, Guide, Plan, Status } from './guide.js' */

/** @type {Forms} */
const forms = { ...replaceForms, ...quorumForms, ...replicaForms, 'free-space': spaceOptions }

/** @type {(name: string, s: Status, chosen: Choices) => Plan} */
function planOfRepair(name, s, chosen) {
  const at = path('repairs', name) + hrefWithChoices({}).replace(/^[^?]*/, '')
  /** @type {Repair | null} */
  const repair = want(at)
  if (!repair?.steps) return { steps: [{ title: 'Ask the cluster', body: () => whenLoaded(repair, String) }] }

  if (Object.entries(repair.choices ?? {}).some(([key, value]) => value && value !== chosen[key])) {
    forget(at)
    saveChoices(repair.choices ?? {})

    return planOfRepair(name, s, { ...chosen, ...repair.choices })
  }

  const texts = (/** @type {RepairStep} */ x) => x.text?.map(text => text && h('p', {}, withLinks(text))) ?? []
  const body = (/** @type {RepairStep} */ x) => h('div', {},
    x.warnings?.map(text => note('busy', capital(text))),
    x.manual && manualSteps(x.manual.map(item => [item.text, ...item.commands ?? []])),
    x.percent && progressBar(x.title, x.percent, 100, `${x.percent} %`),
    forms[x.form ?? '']?.(s, chosen),
    x.waits && waitingNote(x.waits),
    x.buttons && h('p', { class: 'row', 'data-key': 'buttons' }, x.buttons.map(b => buttonOf(b, s))))

  const result = repair.steps[repair.steps.length - 1]

  return {
    title: repair.title,
    steps: repair.steps.slice(0, -1).map(x => ({ title: x.title, says: texts(x), done: x.done && (x.chosen ?? true), body: () => body(x) })),
    end: repair.done && [...texts(result), body(result)],
  }
}

/** @type {(name: string, title: string, icon: string, says: string) => Guide} */
const repairGuide = (name, title, icon, says) => ({ title, icon, says, plan: (s, chosen) => planOfRepair(name, s, chosen) })

export const replaceDisk = repairGuide('replace-disk', 'Replace a disk', 'disk',
  'Replace a disk that is dead, failing or too small, and rebuild its replicas.')
export const replaceNode = repairGuide('replace-node', 'Replace a node', 'nodes',
  'Let a new machine take the place of one that is dead or old.')
export const freeSpace = repairGuide('make-room', 'Free up space in a pool', 'activity',
  'See what fills a pool, and free space or add some.')
export const forceQuorum = repairGuide('go-alone', 'Force quorum', 'warning',
  'Let the running nodes serve the volumes, if half of the nodes or more are gone for good.')
export const forceAll = repairGuide('force-all', 'Force all volumes', 'clock',
  'After a forced quorum, serve the volumes of the nodes that have rejoined.')
export const forceReplica = repairGuide('force', 'Force an older replica', 'clock',
  'Serve a volume whose newest replica is lost permanently. The volume loses the writes that the older one lacks.')
