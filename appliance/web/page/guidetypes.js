// @ts-check
// The types that guides and remedies share. Browsers never load this module.

/**
 * @typedef {{id: string, node: string, path: string, size: number, free: number, state: string, class?: string,
 *   draining?: boolean, snapshots?: number, trash?: number}} Pool
 * @typedef {{id: string, name: string, role: string, state: string, voter: boolean, leader: boolean, version: string,
 *   api: string, replicas: number, pools: Pool[], draining?: boolean, maintenance?: boolean}} Member
 * @typedef {{node: string, pool: string, state: string, leaves?: string, error?: string, resync_done: number, resync_total: number,
 *   snapshots_missed?: number, move?: {to: string, state: string, why?: string, done: number, total: number}}} Replica
 * @typedef {{id: string, name: string, size: number, served: boolean, replicas: Replica[], share?: boolean, class?: string,
 *   used?: number, snapshots?: number, reason?: string, lun?: object, maps?: object[], [more: string]: any}} Volume
 * @typedef {{label: string, effect: string, command: string, method: string, path: string, body?: object, needs?: string}} Call
 * @typedef {{kind: string, text: string, level?: string, subject?: {type: string, name?: string, node?: string},
 *   arguments?: any, likewise?: string[], view?: string, remedy?: Call}} Alert
 * @typedef {{node: string, may_stop: boolean, whole: boolean, whole_waits?: string, text: string}} Maintenance
 * @typedef {{leader: string, answered_by: string, nodes: Member[], volumes: Volume[], alerts?: Alert[], maintenance?: Maintenance,
 *   [more: string]: any}} Status
 *
 * @typedef {Record<string, string | undefined>} Choices  what the address of a guide says
 * @typedef {Record<string, any>} Values  what was typed into a form
 *
 * @typedef {object} Step
 * @property {string} title
 * @property {any} [says]  what the step does; it is shown until the step is done
 * @property {any} [done]  true, or a text with the result
 * @property {() => any} [body]  makes the form or the progress; it is called only for the present step
 *
 * @typedef {object} Plan is a guide for the cluster as it is now.
 * @property {Step[]} steps
 * @property {string} [title]  takes the place of the guide's title, when it is known what the guide is about
 * @property {any} [end]  is shown when all steps are done
 *
 * @typedef {object} Guide
 * @property {string} title
 * @property {string} icon
 * @property {string} says
 * @property {(s: Status, chosen: Choices) => Plan} plan
 */
export {}
