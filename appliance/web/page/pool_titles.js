// @ts-check
// What a pool is called in titles and sentences. The leader chooses the name, so that it is the headline's.

/**
 * poolTitle names a pool without its node, as in "disk sdb". Only the status has titles.
 * @param {{path: string, title?: string}} p
 */
export const poolTitle = p => p.title ?? (p.path.startsWith('/dev/') ? `disk ${p.path.split('/').pop()}` : `pool ${p.path}`)

/**
 * poolOf names a pool with its node, as in "disk sdb of pve1". The pool need not exist any more.
 * @type {(s: {nodes: {name: string, pools: {path: string, title?: string}[]}[]}, node?: string, path?: string) => string}
 */
export const poolOf = (s, node, path = '') => `${poolTitle(s.nodes.find(n => n.name === node)?.pools.find(p => p.path === path) ?? { path })} of ${node}`

/**
 * asTitle lets the name of a pool begin a title or a line.
 * @param {string} name
 */
export const asTitle = name => name[0].toUpperCase() + name.slice(1)

/**
 * volumesOn returns the volumes that have a replica in a pool.
 * @type {(s: import('./guide.js').Status, node: string, pool: string) => import('./guide.js').Volume[]}
 */
export const volumesOn = (s, node, pool) => s.volumes.filter(v => v.replicas.some(r => r.node === node && r.pool === pool))

/** @param {import('../api_types.js').Status} s */
export const storageNodes = s => s.nodes.filter(n => n.role === 'storage')
