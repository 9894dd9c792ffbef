// @ts-check
// The types of the answers about backups. Browsers never load this module.

/**
 * @typedef {{name: string, address: string, kind: string, node?: string, removable?: boolean, lock_days?: number, locked_until?: string,
 *   limit?: number, verify_data: number, read_only?: boolean, writer?: string, as_of?: string, confirmed: boolean, fingerprint?: string,
 *   public_key?: string, schedules: string[], last_run?: string, last_check?: string, last_cleaned?: string, trouble?: string}} Repository
 * @typedef {{repository: string, volume: string, volume_id: string, name: string, id: string, time: string, size: number, share?: boolean,
 *   schedule?: string, volume_gone?: boolean, read_bytes: number, sent_bytes: number, unreadable?: number}} Backup
 * @typedef {{id: string, kind: string, repository: string, name?: string, volumes?: string[], volume?: string, state: string, why?: string,
 *   retrying?: boolean, done: number, total: number, eta_seconds: number}} Job
 * @typedef {{kind: string, name: string, state: string, why?: string, size?: number, job?: string}} SiteStep
 * @typedef {{run: {name: string, time: string}, steps: SiteStep[], notes?: string[]}} SiteRestore
 */
export {}
