// Generated from the OpenAPI document, by TestPageHasTheTypesOfTheOpenAPIDocument in appliance/api.

export interface AcceptFiles {
  paths: string[]
}

export interface Access {
  expires?: string
  hosts?: string[]
  made: string
  made_by?: string
  name: string
  prefix?: string
  quota?: number
  quota_used?: number
  role: string
}

export interface Acknowledged {
  pools?: Place[]
  reductions?: number
  volumes: string[]
}

export interface Acknowledgement {
  volume?: string
}

export interface AddedRepository {
  address: string
  advice?: string[]
  as_of?: string
  away?: boolean
  beside_pool?: boolean
  confirmed: boolean
  deleting?: number
  download_limit?: number
  fingerprint?: string
  kind: string
  last_check?: string
  last_cleaned?: string
  last_run?: string
  last_run_name?: string
  limit?: number
  lock_days?: number
  locked_until?: string
  name: string
  needs_passphrase?: boolean
  node?: string
  public_key?: string
  read_only?: boolean
  removable?: boolean
  restore_mode?: string
  schedules: string[]
  sheet?: RecoverySheet
  trial?: boolean
  trouble?: string
  usage?: RepositoryUsage
  verify_data: number
  warning?: string
  withheld?: string[]
  without_backup?: string[]
  writer?: string
}

export interface AddressGroup {
  members: GroupMember[]
  name: string
}

export interface Adopt {
  durability?: string
  logical_block?: number
  name: string
}

export interface AgreedVolume {
  id: string
  replica: string
  share?: boolean
  volume: string
}

export interface Alert {
  arguments?: Record<string, any>
  guidance?: Guidance
  kind: string
  level?: string
  likewise?: string[]
  muted_until?: string
  remedy?: Remedy
  severity?: number
  subject?: Subject
  text: string
  view?: string
}

export interface AlertSummary {
  kind: string
  level: string
  subject: Subject
  text: string
}

export interface Alone {
  done: boolean
  last_leader?: string
  loss?: string
  needs_sheet?: boolean
  node: string
  others?: LostNode[]
  waiting?: WaitingVolume[]
  without: string
}

export interface AskCatalogSheet {
  new_key?: boolean
}

export interface AskSheet {
  new?: boolean
  replace?: Spare[]
}

export interface AuditCategory {
  bytes: number
  entries: number
  evicted_until?: string
  limit: number
  name: string
  title: string
}

export interface AuditLog {
  categories: AuditCategory[]
  entries: AuditRecord[]
  more: boolean
}

export interface AuditRecord {
  action: string
  call?: string
  count: number
  first?: string
  from?: string
  kind: string
  node?: string
  number: number
  result: string
  time: string
  who?: string
}

export interface Backup {
  consistency?: string
  copies?: number
  failed_check?: boolean
  heir_id?: string
  id: string
  name: string
  newer_release?: boolean
  other_cluster?: boolean
  read_bytes: number
  repository: string
  schedule?: string
  sent_bytes: number
  share?: boolean
  size: number
  time: string
  unreadable?: number
  volume: string
  volume_gone?: boolean
  volume_id: string
}

export interface BackupJob {
  done: number
  eta_seconds: number
  id: string
  kind: string
  name?: string
  repository: string
  retrying?: boolean
  state: string
  task?: string
  tasks?: string[]
  total: number
  volume?: string
  volumes?: string[]
  why?: string
}

export interface BackupList {
  backups: Backup[]
  silent?: SilentRepository[]
  task?: string
  tasks?: string[]
}

export interface BackupRestore {
  backup: Backup
  job?: BackupJob
  needs_mode?: boolean
  notes?: string[]
  same_id: boolean
  task?: string
  tasks?: string[]
  volume: string
}

export interface BackupRun {
  failed_check?: boolean
  name: string
  schedule?: string
  time: string
  volumes: number
}

export interface BackupStatus {
  jobs: BackupJob[]
  repositories: Repository[]
  unprotected: string[]
}

export interface Beside {
  hosts: BesideHost[]
  leader: string
  on: boolean
  to?: string
  why: string
}

export interface BesideHost {
  beside?: string
  name: string
  percent: number
  said?: boolean
}

export interface Button {
  action?: string
  choices?: Record<string, string>
  guide?: string
  label?: string
  view?: string
}

export interface Cable {
  added: boolean
  ends: CableEnd[]
  subnet: string
  used: boolean
}

export interface CableEnd {
  address: string
  node: string
}

export interface Capacity {
  class?: string
  cluster: string
  free: number
  full?: boolean
  largest: number
  nodes?: number
  quota?: number
  replicas: number
  size: number
}

export interface CatalogComparison {
  differences: CatalogDifference[]
  index: number
  nodes: ComparedNode[]
  reference: string
}

export interface CatalogCopies {
  nodes: NodeCatalogCopies[]
  source: string
}

export interface CatalogDifference {
  files?: DifferingFile[]
  more_files?: boolean
  node: string
  only_on?: string
  parts: string[]
  volume?: string
}

export interface Certificate {
  node: string
  sha256: string
}

export interface ChangesRequest {
  again?: Range[]
  base?: string
  end: number
  hashes?: string
  offset: number
  snapshot: string
  volume: string
}

export interface ClientLoad {
  client: string
  other_calls: number
  read_bytes: number
  reads: number
  writes: number
  written_bytes: number
}

export interface CloneSource {
  deleted?: boolean
  snapshot: string
  volume: string
}

export interface ClusterName {
  name: string
}

export interface ClusterSheet {
  id: string
  key: string
  lines: string[]
}

export interface ComparedNode {
  name: string
  result: string
  why?: string
}

export interface ConfirmCatalogSheet {
  key: string
}

export interface ConfirmSheet {
  passphrase: string
}

export interface Connections {
  luns: LUNConnection[]
  mounts: MountAddress[]
}

export interface Connector {
  faults?: ConnectorFault[]
  guests: number
  name: string
  reported: string
  silent?: boolean
  token_name: string
}

export interface ConnectorFault {
  cause: string
  detail?: string
  host: string
}

export interface ConnectorReport {
  datastores?: Datastore[]
  dry_run?: boolean
  faults?: ConnectorFault[]
}

export interface Cut {
  demotion?: string
  format: number
  id: string
  site?: string
  site_sha256: string
  time: string
  volumes: CutVolume[]
}

export interface CutCommon {
  lineage: string
  origin: string
  snapshot: string
}

export interface CutFiles {
  clock: number
  parts: Range[]
}

export interface CutRequest {
  keep: string[]
  site?: string
}

export interface CutVolume {
  changed?: number
  common?: CutCommon
  files?: CutFiles
  group: number
  id: string
  lineage?: string
  logical_block: number
  name: string
  share?: boolean
  shared?: number
  size: number
  snapshot?: string
  template?: string
  used?: number
  why?: string
}

export interface Datastore {
  disks?: string[]
  guests?: string[]
  id: string
  path?: string
  server?: string
}

export interface DatastoreStates {
  served?: string[]
  waiting?: string[]
}

export interface DeleteGoneBackups {
  dry_run?: boolean
  volume_ids?: string[]
}

export interface DeletedSnapshot {
  done: boolean
  readers?: Reader[]
}

export interface DemoteSite {
  cancel?: boolean
  dry_run?: boolean
  force?: boolean
}

export interface Demotion {
  in_use?: string[]
  obstacles?: SiteObstacle[]
  unanswered?: boolean
  volumes: string[]
}

export interface Destination {
  last_run?: string
  removable?: boolean
  repositories: string[]
  state: string
}

export interface Difference {
  next?: number
  ranges: Range[]
  size: number
  snapshot: string
  volume: string
  with: string
}

export interface DifferingFile {
  inode: number
  path?: string
  reference_path?: string
}

export interface Directory {
  entries: DirectoryEntry[]
  path: string
  total: number
}

export interface DirectoryEntry {
  garbled?: boolean
  modified: string
  name: string
  now?: string
  size: number
  type: string
}

export interface DiskEncryption {
  changing_keys: boolean
  done?: number
  exposures?: string[]
  key_id: string
  key_lost?: boolean
  key_server?: string
  left?: string[]
  nodes: NodeLocks[]
  plain_volumes?: string[]
  spares?: SpareStatus[]
  start?: string
  task?: string
  tasks?: string[]
  thumbprint?: string
  total?: number
  waits?: string
}

export interface Disks {
  disks: NodeDisk[]
  silent: string[]
  unwatched?: UnwatchedPlace[]
}

export interface Done {
  done: boolean
  task?: string
  tasks?: string[]
}

export interface DownLink {
  bypassed?: boolean
  from: string
  from_address: string
  only_udp?: boolean
  separated?: boolean
  to: string
  to_address: string
  to_witness?: boolean
}

export interface Drain {
  cancel?: boolean
  pool?: string
}

export interface Drained {
  done: boolean
  task?: string
  tasks?: string[]
  waits?: string[]
  warning?: string
}

export interface Drill {
  kind: string
  leader: string
}

export interface DrillPlan {
  forecast_seconds: number
  kind: string
  leader: string
  limit_seconds: number
  profile: string
  refused: string[]
  timer: string
}

export interface DrillResult {
  from: string
  iscsi_ms: number
  kind: string
  nfs_ms?: number
  passed: boolean
  profile: string
  to: string
  why?: string
  writes: number
}

export interface DropVirtualAddress {
  force?: boolean
}

export interface DueFreeze {
  id: string
  ticket: string
  volumes: string[]
}

export interface Effect {
  bound?: string
  copies?: Record<string, number>
  if_dies?: IfDies[]
  locks?: string
  may_fill?: Place
  readiness?: Readiness
  text?: string
  votes?: number
  votes_alive?: number
}

export interface Emptying {
  bytes_left?: number
  configured?: boolean
  copying?: number
  done: boolean
  fewer?: string[]
  finishes?: boolean
  left: number
  obstacles?: string[]
  other_pool?: string[]
  out_of_sync?: string[]
  purged?: string[]
  removed?: boolean
  space_hint?: string
  stays?: string[]
  task?: string
  tasks?: string[]
  unreadable?: string[]
  waits?: string[]
}

export interface EncryptDisks {
  id?: string
  interrupt?: boolean
  key?: string
  key_server?: string
  majority?: boolean
  replace?: Spare[]
  replaces?: string
  thumbprint?: string
}

export interface Encryption {
  disks?: DiskEncryption
  guest_compression: boolean
  nodes: NodeEncryption[]
  switching: boolean
  task?: string
  tasks?: string[]
  traffic: string
}

export interface EndShareRules {
  clients: string[]
}

export interface Ended {
  cut_off?: string[]
  done: boolean
  still_reserved?: string[]
}

export interface Enrolled {
  code?: string
  expires: string
  name: string
  prefix?: string
  recovery_codes: string[]
  role: string
  token: string
}

export interface Enrolment {
  code?: string
  key: string
  new_code: string
  password: string
  user: string
}

export interface Envelope {
  error: Error
}

export interface Error {
  code: string
  field?: string
  harms?: Harm[]
  hint?: string
  message: string
  reason?: string
}

export interface EvacuationPlan {
  accept_loss?: string[]
  access?: string
  after_loss?: string
  disk?: string
  evacuation: string
  last_copies: LastCopy[]
  old_disk?: string
  replacement: string
  stays?: StayingVolume[]
  warning?: string
}

export interface Event {
  arguments?: Record<string, any>
  index: number
  kind: string
  level: string
  node?: string
  remedy?: Remedy
  subject?: Subject
  technical?: boolean
  text: string
  time: string
  volume?: string
}

export interface ExtendPool {
  disks: string[]
  node?: string
  pool: string
}

export interface Failure {
  change?: string
  first: string
  host_seconds?: Record<string, number>
  host_timers: Timer[]
  hosts?: string[]
  kind: string
  phases: Phase[]
  seconds: number
}

export interface FileLoad {
  file: string
  read_bytes: number
  reads: number
  writes: number
  written_bytes: number
}

export interface FinishImport {
  export?: NewExport
  hosts?: string[]
  writer: string
}

export interface FinishUpload {
  inode: number
  path: string
  size: number
  temporary: string
}

export interface Flatten {
  stop?: boolean
}

export interface Flattening {
  done: number
  error?: string
  total: number
}

export interface Force {
  confirm?: string
  incomplete?: boolean
  keep_content?: boolean
  pool?: string
  replica?: string
}

export interface ForceAll {
  confirm?: string[]
}

export interface ForceReplica {
  doubted_by?: string[]
  epoch: number
  from_before_force?: boolean
  in_sync: boolean
  incomplete?: boolean
  left?: string
  left_epoch?: number
  marked?: number
  marks?: number
  missing?: string[]
  node: string
  other_history?: boolean
  pool: string
  pool_id: string
  reached: boolean
  recommended?: boolean
  resyncing?: boolean
  reverted?: boolean
  silent?: boolean
  size?: number
  why?: string
  with?: string[]
}

export interface Forced {
  advice?: string
  done: boolean
  hosts?: string[]
  loss?: string
  may_serve?: string[]
  quorum_forced?: boolean
  replica?: string
  replicas?: ForceReplica[]
  restored?: boolean
  running?: string
  unseen?: string[]
  volume: string
  why?: string
}

export interface ForcedAll {
  absent?: string[]
  agreed: AgreedVolume[]
  done: boolean
  left: LeftVolume[]
}

export interface Forecast {
  failures: Failure[]
  profile: string
  replaces?: string[]
  warnings: string[]
}

export interface FreezeStep {
  prefix: string
  step: string
  ticket: string
  why?: string
}

export interface GoAlone {
  anew?: boolean
  other_is_off?: boolean
  partly?: boolean
}

export interface GroupMember {
  addresses: string[]
  initiator?: string
  name: string
}

export interface Guest {
  config: string
  disks: GuestDisk[]
  firewall?: string
  id: string
  name?: string
  prefix: string
  type: string
}

export interface GuestDisk {
  key: string
  optional?: boolean
  volume?: string
}

export interface GuestProof {
  prefix: string
  result: string
  why?: string
}

export interface GuestRun {
  backups: Record<string, Backup>
  guests: Guest[]
  notes: Record<string, string>
  promoted?: boolean
  recovery_point?: boolean
  repository: string
  run: BackupRun
  runs: BackupRun[]
}

export interface GuestState {
  id: string
  proof?: string
  succeeded?: string
  tried?: string
  why?: string
}

export interface Guidance {
  buttons?: Button[]
  effect?: string
  may_be_muted?: boolean
  steps?: ManualStep[]
}

export interface Harm {
  addresses?: string[]
  hosts?: string[]
  initiators?: string[]
  kind: string
  text: string
  volumes?: string[]
}

export interface Heartbeat {
  ca?: string
  error?: string
  failing?: string
  interval_seconds: number
  reached?: string
  state: string
  url?: string
}

export interface History {
  events: Event[]
  from: string
  points: HistoryPoint[]
  range: string
  step: number
  to: string
}

export interface HistoryIO {
  iops: number
  latency: number
  throughput: number
}

export interface HistoryLoad {
  iops: number
  throughput: number
  volume: string
}

export interface HistoryPoint {
  busiest?: HistoryLoad[]
  p99: number
  read: HistoryIO
  seconds: number
  space?: HistorySpace
  standstill?: number
  time: string
  write: HistoryIO
}

export interface HistorySpace {
  size: number
  snapshots: number
  used: number
}

export interface HomeAddress {
  address: string
  at?: string
  away?: boolean
  fault?: string
  hardware_addresses?: string[]
  node?: string
  portal: string
}

export interface HomeAddresses {
  addresses: HomeAddress[]
  lacking?: string[]
}

export interface Host {
  addresses?: string[]
  chap_user?: string
  iqns: string[]
  luns: Map[]
  mutual_user?: string
  name: string
  paths: string
  sessions: Session[]
}

export interface HostLogin {
  addresses?: string[]
  chap_secret?: string
  chap_user?: string
  iqns?: string[]
  mutual_secret?: string
  mutual_user?: string
  no_chap?: boolean
  no_mutual?: boolean
}

export interface HostLoss {
  certain: boolean
  host: string
  path: string
  volume: string
}

export interface HostScript {
  file?: string
  for: string
  lines: string[]
  manual: string
  title: string
  unusable?: string
  usage?: string
  warnings: string[]
}

export interface IO {
  node: string
  time: string
  up_to: number[]
  volumes: VolumeIO[]
}

export interface IOCount {
  bytes: number
  in: number[]
}

export interface Identity {
  naa: string
  serial: string
  t10: string
  volume: string
}

export interface IfDies {
  everything?: boolean
  hosts?: HostLoss[]
  node: string
  volumes?: string[]
}

export interface IfRoomFails {
  everything?: boolean
  hosts?: HostLoss[]
  room: string
  volumes?: string[]
  votes_left: number
}

export interface Import {
  active: string
  checksum: number
  hash?: string
  offset: number
  source: string
}

export interface ImportCheckpoint {
  checksum: number
  offset: number
  writer: string
}

export interface ImportWriter {
  writer: string
}

export interface InitiatorTimers {
  initiator?: string
  login_timeout?: number
  noop_interval?: number
  noop_timeout?: number
}

export interface InspectedFile {
  name: string
  parts?: InspectedPart[]
  size: number
}

export interface InspectedPart {
  data: string
  offset: number
}

export interface Inspection {
  caveats?: string[]
  format?: string
  lines?: InspectionLine[]
  logical_block?: number
  needs?: NeededRange[]
  objections?: Objection[]
}

export interface InspectionLine {
  label: string
  text: string
}

export interface InterfaceUsage {
  errors: number
  mtu: number
  name: string
  received: number
  sent: number
  speed_mbit?: number
  up: boolean
}

export interface Invitation {
  addresses: string[]
  every_seconds: number
  expires: string
  own_volumes?: string[]
  token: string
  volumes: string[]
}

export interface InvitationClaim {
  cluster: string
  dry_run?: boolean
  name: string
  sha256: string
}

export interface InvitationTerms {
  cluster: string
  encrypted?: boolean
  every_seconds: number
  format: number
  name: string
  patterns: string[]
  prefixes?: string[]
  volumes: CutVolume[]
}

export interface JoinDisks {
  class?: string
  disks: string[]
  node?: string
}

export interface JoinToken {
  expires: string
  id: string
  used?: TokenUse
  witness: boolean
}

export interface KeptSnapshot {
  rule: string
  time: string
}

export interface KeyRequest {
  password: string
  user: string
}

export interface Keys {
  changing: boolean
  exposed: string[]
  task?: string
  tasks?: string[]
  waits: string[]
}

export interface LUN {
  addresses?: string[]
  chap_user?: string
  cut_off?: string[]
  host_luns?: Map[]
  host_portals?: string[]
  hosts?: string[]
  initiators: string[]
  known_hosts?: string[]
  number: number
  other_addresses?: string[]
  other_initiators?: string[]
  paths: string
  portals: string[]
  read_only?: boolean
  still_reserved?: boolean
  target: string
  timers?: InitiatorTimers[]
  volume: string
}

export interface LUNConnection {
  advice?: string
  chap_user?: string
  home_portals?: Portal[]
  hosts?: string[]
  lun: number
  mutual_user?: string
  portals: Portal[]
  target: string
}

export interface LastBackup {
  checked: boolean
  damaged?: boolean
  name: string
  repository: string
  time: string
}

export interface LastCopy {
  bytes?: number
  id: string
  kind: string
  pool: string
  reachable: boolean
  snapshots?: string[]
  text: string
  volume: string
}

export interface LeftVolume {
  reason: string
  volume: string
  why: string
}

export interface Leftover {
  may_be_last_copy: boolean
  node: string
  pool: string
  pool_id: string
  used?: number
  volume: string
  volume_id: string
}

export interface Lingering {
  in_use: number
  would_stop: number
}

export interface Load {
  range: string
  seconds: number
  volumes: VolumeLoad[]
}

export interface LoggedIn {
  code?: string
  expires: string
  name: string
  prefix?: string
  role: string
  token: string
}

export interface Login {
  code?: string
  password: string
  user: string
}

export interface LoginAttempts {
  addresses: string[]
  initiator: string
}

export interface LostNode {
  away_since?: string
  name: string
}

export interface Maintenance {
  locks?: string
  may_stop: boolean
  node: string
  overdue: boolean
  since: string
  stop_waits?: string
  text: string
  until: string
  whole: boolean
  whole_waits?: string
}

export interface ManualStep {
  commands?: string[]
  text: string
}

export interface Map {
  chap_user?: string
  hint?: string
  host: string
  host_portals?: string[]
  lun: number
  portals: string[]
  read_only: boolean
  target: string
  volume: string
  warning?: string
}

export interface Meeting {
  addresses: string[]
}

export interface MountAddress {
  node?: string
  options: string
  path: string
  server: string
  source: string
}

export interface Mute {
  end?: boolean
  name?: string
  node?: string
  seconds?: number
}

export interface Muted {
  subject: Subject
  until?: string
}

export interface NFSService {
  nodes: NodeNFS[]
  port: number
}

export interface NarrowLink {
  at_fault?: string
  from: string
  lost_bytes: number
  network: string
  passing_bytes: number
  to: string
}

export interface NeededRange {
  file: number
  length: number
  offset: number
}

export interface NewAccess {
  hosts?: string[]
  name: string
  prefix?: string
  quota?: number
  role: string
  valid?: number
}

export interface NewAccessToken {
  expires?: string
  hosts?: string[]
  made: string
  made_by?: string
  name: string
  prefix?: string
  quota?: number
  quota_used?: number
  role: string
  token: string
}

export interface NewAdmin {
  sha256: string
}

export interface NewBackup {
  name?: string
  repository?: string
  volumes: string[]
}

export interface NewClone {
  class?: string
  durability?: string
  export?: NewExport
  flatten?: boolean
  hosts?: string[]
  labels?: Record<string, string>
  lun?: number
  name: string
  note?: string
  over_subscribe?: boolean
  preferred_node?: string
  replace?: boolean
  replicas?: number
  same_hosts?: boolean
  scratch?: boolean
  snapshot?: string
  source: string
}

export interface NewConnector {
  name: string
}

export interface NewDurability {
  durability: string
}

export interface NewExport {
  addresses?: string[]
  chap_secret?: string
  chap_user?: string
  everybody?: boolean
  hosts?: string[]
  initiators?: string[]
  paths?: string
  read_only?: boolean
  read_only_hosts?: string[]
}

export interface NewFolder {
  mode?: string
  owner?: string
  path: string
}

export interface NewGroupMember {
  addresses: string[]
  initiator?: string
}

export interface NewHeartbeat {
  ca?: string
  url: string
}

export interface NewHomeAddress {
  address: string
  node: string
}

export interface NewHomeAddresses {
  addresses: NewHomeAddress[]
}

export interface NewHost {
  addresses?: string[]
  chap_secret?: string
  chap_user?: string
  iqns: string[]
  mutual_secret?: string
  mutual_user?: string
  name: string
  paths?: string
}

export interface NewImport {
  class?: string
  durability?: string
  export?: NewExport
  hosts?: string[]
  labels?: Record<string, string>
  logical_block?: number
  mode?: string
  name: string
  nodes?: string[]
  note?: string
  over_subscribe?: boolean
  owner?: string
  preferred_node?: string
  replicas?: number
  scratch?: boolean
  size: number
  source: string
  use?: string
}

export interface NewInspection {
  files: InspectedFile[]
  force?: boolean
  whole_folder?: boolean
}

export interface NewInvitation {
  addresses?: string[]
  every_seconds?: number
  replace?: boolean
  volumes?: string[]
}

export interface NewLUN {
  add_initiators?: string[]
  addresses?: string[]
  change?: boolean
  chap_secret?: string
  chap_user?: string
  everybody?: boolean
  hosts?: string[]
  initiators?: string[]
  no_chap?: boolean
  no_hosts?: boolean
  only_hosts?: boolean
  paths?: string
  read_only?: boolean
  read_only_hosts?: string[]
  unless_in_use?: boolean
  volume: string
}

export interface NewMaintenance {
  expect_seconds?: number
}

export interface NewMap {
  change?: boolean
  host?: string
  hosts?: string[]
  lun?: number
  read_only?: boolean
  volume: string
}

export interface NewPassword {
  password: string
}

export interface NewPool {
  class?: string
  node?: string
  path: string
}

export interface NewReceiver {
  ca?: string
  change?: boolean
  client_id?: string
  drop_secrets?: boolean
  form: string
  from?: string
  keep_url?: boolean
  least?: string
  name: string
  refresh_token?: string
  secret?: string
  to?: string
  token_url?: string
  url: string
  user?: string
  weekly?: boolean
}

export interface NewReplica {
  instead?: string
  node?: string
  over_subscribe?: boolean
  pool?: string
  replicas?: number
}

export interface NewRepository {
  address: string
  as_of?: string
  ca?: string
  download_limit?: number
  fingerprint?: string
  key_id?: string
  limit?: number
  lock_days?: number
  name: string
  node?: string
  passphrase?: string
  private_key?: string
  removable?: boolean
  secret_key?: string
  verify_data?: number
}

export interface NewRole {
  keep_tokens?: boolean
  prefix?: string
  role: string
}

export interface NewSchedule {
  at?: string
  backup_to?: string
  destinations?: string[]
  every_seconds?: number
  freeze?: boolean
  keep_daily?: number
  keep_hourly?: number
  keep_last?: number
  keep_monthly?: number
  keep_weekly?: number
  keep_yearly?: number
  lock_days?: number
  name: string
  volumes: string[]
  zone?: string
}

export interface NewScrub {
  rate?: number
  stop?: boolean
}

export interface NewShareRule {
  anon_gid?: number
  anon_root?: boolean
  anon_uid?: number
  client?: string
  clients?: string[]
  manage_gids?: boolean
  read_only?: boolean
  secure?: boolean
  squash?: string
}

export interface NewSiteExport {
  kind: string
  to: string[]
  volume: string
}

export interface NewSize {
  over_subscribe?: boolean
  size: number
}

export interface NewSnapshot {
  expire_seconds?: number
  labels?: Record<string, string>
  locked_until?: string
  name?: string
  note?: string
  scheduled?: boolean
  volumes: string[]
}

export interface NewSnapshotLUN {
  addresses?: string[]
  host?: string
}

export interface NewToken {
  witness?: boolean
}

export interface NewUpload {
  path: string
  size: number
}

export interface NewUser {
  name: string
  password: string
  prefix?: string
  role: string
}

export interface NewVolume {
  class?: string
  durability?: string
  export?: NewExport
  hosts?: string[]
  labels?: Record<string, string>
  logical_block?: number
  mode?: string
  name: string
  nodes?: string[]
  note?: string
  over_subscribe?: boolean
  owner?: string
  preferred_node?: string
  replicas?: number
  scratch?: boolean
  size: number
  use?: string
}

export interface NewWebCertificate {
  certificate: string
  password?: string
  private_key?: string
}

export interface NewerSnapshots {
  discarded?: string[]
  kept?: string[]
}

export interface Node {
  address: string
  alerts?: AlertSummary[]
  api: string
  draining?: boolean
  fault?: string
  id: string
  leader: boolean
  links?: string[]
  maintenance?: boolean
  name: string
  nfs?: string
  pools: Pool[]
  portal: string
  replicas: number
  role: string
  room?: string
  state: string
  updates?: NodeUpdates
  version: string
  voter: boolean
}

export interface NodeCatalogCopies {
  directory?: string
  fault?: string
  newest?: string
  node: string
  server?: string
}

export interface NodeDisk {
  celsius?: number
  errors?: number
  examined?: string
  faults?: string[]
  health: string
  holds?: string
  model?: string
  name: string
  node: string
  note?: string
  path: string
  pools?: string[]
  power_on_hours?: number
  serial?: string
  size: number
  state?: boolean
  use: string
  wear_percent?: number
}

export interface NodeEncryption {
  answered: boolean
  encrypted: number
  name: string
  plain: number
}

export interface NodeInterface {
  fault?: string
  interface?: string
  node: string
}

export interface NodeLocks {
  bound: boolean
  name: string
  need: number
  plain_pools?: string[]
  problems?: string[]
  state: boolean
  unlocked_by?: string[]
}

export interface NodeNFS {
  address?: string
  fault?: string
  name: string
}

export interface NodeRoom {
  room: string
}

export interface NodeUPS {
  faults?: string[]
  feeds?: string
  name?: string
  node: string
  source: string
  user?: string
  wait_seconds: number
}

export interface NodeUpdates {
  checked?: string
  due: boolean
  error?: string
  needs_reboot: boolean
  needs_restart: boolean
  own_source: boolean
  pending: number
  security: number
  text: string
  unattended: boolean
  unchecked_seconds: number
}

export interface NodeUsage {
  busy_percent: number
  daemon_memory: number
  interfaces: InterfaceUsage[]
  memory: number
  memory_available: number
  processors: number
  stolen_percent: number
  uptime_seconds: number
}

export interface Objection {
  advice: string
  fact: string
  kind: string
}

export interface Obstacle {
  cause?: string
  hosts?: string[]
  kind: string
  node?: string
  text: string
  todo?: string
  volumes?: string[]
}

export interface OpenImport {
  checksum: number
  data_bytes?: number
  offset: number
}

export interface OpenVolumes {
  text: string
  volumes: string[]
}

export interface OwnPassword {
  code?: string
  new: string
  password: string
  user: string
}

export interface Owner {
  id: string
  name?: string
  scope?: string
  system: string
  template?: boolean
}

export interface PairPlan {
  bytes: number
  every_seconds: number
  free: number
  notes: string[]
  overwrites: string[]
  prefixes?: string[]
  primary: string
  removed?: string[]
  seconds: number
  task?: string
  tasks?: string[]
  unencrypted?: boolean
  volumes: number
}

export interface PairStandby {
  addresses?: string[]
  dry_run?: boolean
  keep?: StandbyKeep
  keep_deleted_days?: number
  limit?: number
  overwrite?: string[]
  prune?: string
  reserve_percent?: number
  token: string
  unencrypted?: boolean
}

export interface Phase {
  by?: string
  name: string
  seconds: number
}

export interface Place {
  node: string
  pool: string
}

export interface PlaceHost {
  beside: string
}

export interface Pool {
  alerts?: AlertSummary[]
  bounds?: PoolBounds
  class?: string
  class_named?: boolean
  days_left?: number
  detected_class?: string
  draining?: boolean
  existed?: boolean
  failing?: boolean
  findings?: PoolFinding[]
  flush_seconds?: number
  free: number
  growth_per_day?: number
  id: string
  in_memory?: boolean
  joined?: boolean
  layers?: PoolLayer[]
  node: string
  overwritten?: string
  path: string
  promised: number
  repaired?: boolean
  repaired_bytes?: number
  since?: string
  size: number
  snapshots?: number
  state: string
  title?: string
  trash?: number
  unknown_replicas?: number
  warning?: string
}

export interface PoolBounds {
  automatic_size?: number
  growable?: number
  named?: boolean
  on_system_disk?: boolean
  on_thin_volume?: boolean
  provisioning_size?: number
  reserve?: number
  size?: number
}

export interface PoolClass {
  class: string
  pool: string
}

export interface PoolFinding {
  cause: string
  command?: string
  kind: string
  says: string
  todo?: string
}

export interface PoolLayer {
  free: number
  kind: string
  limits?: boolean
  metadata_fills_first?: boolean
  metadata_free?: number
  metadata_size?: number
  name: string
  reserved?: boolean
  size: number
  state: string
  zvol?: string
}

export interface PoolMove {
  done: number
  reason: string
  state: string
  to: string
  total: number
  why?: string
}

export interface Portal {
  address: string
  node?: string
}

export interface Possible {
  possible: boolean
}

export interface Problem {
  alerts: number[]
  buttons?: Button[]
  cause: Alert
  command?: string
  details?: string
  guide?: string
  level: string
  mending?: boolean
  text: string
  todo: string
}

export interface PromoteSite {
  addresses?: string[]
  drop_newer?: boolean
  dry_run?: boolean
  force?: boolean
  ignore_waiting_hosts?: boolean
  no_exports?: boolean
  point?: string
  rollback?: boolean
  widen_access?: boolean
}

export interface PromotionPlan {
  addresses?: string[]
  differences?: SiteDifference[]
  dropped?: string[]
  failback?: boolean
  in_use?: string[]
  lost_seconds: number
  new_exports?: NewSiteExport[]
  not_promoted?: VolumeBehind[]
  point: RecoveryPoint
  primary?: string
  rollback?: RollbackEstimate
  rolled_back?: string[]
  task?: string
  tasks?: string[]
  volumes: string[]
  waiting_clients?: string[]
  waiting_hosts?: string[]
  whole_point?: string
}

export interface Protection {
  done: number
  items: ProtectionItem[]
  of: number
  recommended?: ProtectionItem[]
}

export interface ProtectionItem {
  command?: string
  name: string
  next?: string
  state: string
  subject?: string
  text: string
  title: string
}

export interface PrunedPoints {
  bytes: number
  deleted?: string[]
  trimmed?: string[]
}

export interface Range {
  length: number
  offset: number
}

export interface Reader {
  deleted?: boolean
  id: string
  volume: string
}

export interface Readiness {
  cautions: Obstacle[]
  ready: boolean
  refusals: Obstacle[]
}

export interface Rebalance {
  moves: ReplicaMove[]
  task?: string
  tasks?: string[]
}

export interface Receiver {
  ca?: string
  client_id?: string
  error?: string
  failing?: string
  form: string
  from?: string
  least: string
  name: string
  reached?: string
  state: string
  to?: string
  token_url?: string
  url: string
  user?: string
  waiting: number
  weekly?: boolean
}

export interface RecoveryPoint {
  behind?: VolumeBehind[]
  bytes?: number
  name: string
  needs_space?: string[]
  only?: string[]
  pinned?: string
  time: string
  volumes: number
  whole: boolean
}

export interface RecoverySheet {
  address: string
  lines: string[]
  passphrase: string
}

export interface Registration {
  host?: string
  initiator: string
  key: string
  paths: string[]
}

export interface RehearsedCall {
  body?: Record<string, any>
  method: string
  path: string
}

export interface Rejoin {
  dry_run?: boolean
  overwrite?: boolean
}

export interface Rejoined {
  kept?: string[]
  lost?: string[]
  node: string
  unknown?: string[]
}

export interface Remedy {
  body?: Record<string, any>
  command: string
  effect: string
  label: string
  method: string
  needs?: string
  path: string
}

export interface RemovePool {
  accept_loss?: string
  finish?: boolean
  pool: string
  yes?: boolean
}

export interface RemovedUser {
  done: boolean
  no_admin?: boolean
  pairs?: string[]
  tokens?: string[]
  was_admin?: boolean
}

export interface Rename {
  name: string
}

export interface RenameEffect {
  kind: string
  name: string
  text: string
}

export interface RenameFile {
  force?: boolean
  path: string
  to: string
}

export interface Repair {
  choices?: Record<string, string>
  done: boolean
  forced?: boolean
  next: number
  steps: RepairStep[]
  title?: string
}

export interface RepairStep {
  buttons?: Button[]
  chosen?: string
  command?: string
  done: boolean
  form?: string
  manual?: ManualStep[]
  percent?: number
  text?: string[]
  title: string
  waits?: string
  warnings?: string[]
}

export interface ReplaceNode {
  accept_loss?: string
  by: string
  finish?: boolean
  keep_admin_token?: boolean
  remove?: boolean
  yes?: boolean
}

export interface ReplacePool {
  accept_loss?: string
  by?: string
  finish?: boolean
  pool: string
  yes?: boolean
}

export interface Replica {
  class?: string
  error?: string
  leaves?: string
  move?: PoolMove
  node: string
  pool: string
  resync_copied: number
  resync_done: number
  resync_eta_seconds: number
  resync_total: number
  snapshot_bytes_left?: number
  snapshots_missed?: number
  state: string
}

export interface ReplicaMove {
  bytes?: number
  from: string
  from_pool: string
  joins_rooms?: boolean
  reason?: string
  to: string
  to_pool: string
  volume: string
}

export interface Repository {
  address: string
  as_of?: string
  away?: boolean
  beside_pool?: boolean
  confirmed: boolean
  deleting?: number
  download_limit?: number
  fingerprint?: string
  kind: string
  last_check?: string
  last_cleaned?: string
  last_run?: string
  last_run_name?: string
  limit?: number
  lock_days?: number
  locked_until?: string
  name: string
  needs_passphrase?: boolean
  node?: string
  public_key?: string
  read_only?: boolean
  removable?: boolean
  restore_mode?: string
  schedules: string[]
  trial?: boolean
  trouble?: string
  usage?: RepositoryUsage
  verify_data: number
  warning?: string
  withheld?: string[]
  without_backup?: string[]
  writer?: string
}

export interface RepositoryUsage {
  month_received_bytes: number
  month_sent_bytes: number
  stored_bytes?: number
}

export interface Reservation {
  holders?: string[]
  registered?: Registration[]
  type?: string
}

export interface Restore {
  as?: string
  over_subscribe?: boolean
}

export interface RestoreBackup {
  as?: string
  class?: string
  dry_run?: boolean
  incomplete?: boolean
  replicas?: number
  repository?: string
  restore_mode?: string
}

export interface RestoreBackupFiles {
  accept_loss?: boolean
  delete?: boolean
  discard_current?: boolean
  dry_run?: boolean
  into?: string
  may_delete?: string[]
  path?: string
  repository?: string
  to?: string
}

export interface RestoreGuestDisk {
  as: string
  class?: string
  incomplete?: boolean
  prefix: string
  replicas?: number
  repository: string
  run: string
  scratch?: boolean
  volume: string
}

export interface RestoreSite {
  dry_run?: boolean
  incomplete?: boolean
  restore_mode?: string
  retry?: boolean
  run?: string
}

export interface RestoredDirectories {
  attributes: number
  deleted: number
  restored: number
}

export interface RestoredFiles {
  attributes: number
  copied_bytes?: number
  deleted: number
  directories?: RestoredDirectories
  in_use?: number
  in_use_names?: string[]
  restored: number
  stayed: number
  stayed_names?: string[]
  unchanged: number
}

export interface Resync {
  node?: string
}

export interface RollbackEstimate {
  bytes: number
  lacks: number
  needs: number
  seconds: number
  unknown?: string[]
}

export interface RollbackRequest {
  accept_loss?: boolean
  delete?: boolean
  discard_current?: boolean
  dry_run?: boolean
  may_delete?: string[]
  path?: string
  to?: string
}

export interface RollbackResult {
  before?: string
  bytes: number
  done: boolean
  files?: RestoredFiles
  may_discard?: boolean
  newer?: NewerSnapshots
  no_room?: string
  refused?: string
  repository?: string
  snapshot: string
  task?: string
  tasks?: string[]
  volume: string
}

export interface Rules {
  delete_for_good: string
  lock_days: number
}

export interface SFTPServer {
  fingerprint: string
  public_key: string
}

export interface Safety {
  claim?: string
  effect?: string
  if_dies?: IfDies[]
  if_room_fails?: IfRoomFails[]
  level: string
  rooms_text?: string
  text: string
  todo?: string
}

export interface Schedule {
  at?: string
  backup_to?: string
  complete_until?: string
  destinations?: Destination[]
  every_seconds?: number
  freeze?: boolean
  keep_daily?: number
  keep_hourly?: number
  keep_last?: number
  keep_monthly?: number
  keep_weekly?: number
  keep_yearly?: number
  last?: string
  lock_days?: number
  matching_shares?: string[]
  matching_volumes: string[]
  name: string
  next?: string
  paused: boolean
  snapshots: number
  trouble?: string
  volumes: string[]
  zone?: string
}

export interface SchedulePreview {
  deletes?: number
  kept: KeptSnapshot[]
  locked?: number
  next: string[]
  oldest_deleted?: string
}

export interface Scrub {
  began?: string
  done: number
  interrupted?: boolean
  last?: ScrubReport
  request?: string
  running: boolean
  total: number
}

export interface ScrubReport {
  began?: string
  differing: number
  ended: string
  mended: number
  read: number
  request?: string
  seconds: number
  unreadable: number
}

export interface Scrubbing {
  began?: string
  request: string
  task?: string
  tasks?: string[]
}

export interface SecondFactor {
  enrolled: boolean
  recovery_codes: number
  required: boolean
}

export interface SecondFactorRule {
  required: boolean
}

export interface Self {
  name: string
  prefix?: string
  role: string
}

export interface Session {
  chap: boolean
  commands: number
  data_digest: boolean
  expires_in_seconds?: number
  first_burst: number
  header_digest: boolean
  host?: string
  immediate_data: boolean
  initial_r2t: boolean
  initiator: string
  isid?: string
  machine?: string
  max_burst: number
  moving?: boolean
  mutual_chap?: boolean
  node: string
  outdated_secret?: boolean
  portal: string
  relay?: string
  remote: string
  requires_chap?: boolean
  since: string
  target: string
  waits: Waits
}

export interface Sessions {
  away_nodes?: string[]
  sessions: Session[]
  silent_nodes?: string[]
}

export interface SetAccess {
  hosts?: string[]
  quota?: number
  valid?: number
}

export interface SetAddresses {
  addresses: string[]
}

export interface SetBeside {
  on: boolean
}

export interface SetCable {
  subnet: string
  used: boolean
}

export interface SetCatalogCopies {
  ca?: string
  directory?: string
  password?: string
  url?: string
  user?: string
}

export interface SetEncryption {
  traffic: boolean
}

export interface SetGuestCompression {
  on: boolean
}

export interface SetLabels {
  labels?: Record<string, string>
  note?: string
}

export interface SetNFS {
  on: boolean
  port?: number
}

export interface SetPaths {
  paths: string
}

export interface SetPoolBounds {
  node?: string
  pool: string
  reserve?: number
  size?: number
}

export interface SetQuota {
  limit: string
  user?: string
}

export interface SetRepository {
  address?: string
  ca?: string
  download_limit?: number
  fingerprint?: string
  key_id?: string
  limit?: number
  lock_days?: number
  node?: string
  passphrase?: string
  private_key?: string
  removable?: boolean
  restore_mode?: string
  secret_key?: string
  verify_data?: number
}

export interface SetRules {
  delete_for_good?: string
  lock_days?: number
}

export interface SetSchedule {
  at?: string
  backup_to?: string
  destinations?: string[]
  every_seconds?: number
  freeze?: boolean
  keep_daily?: number
  keep_hourly?: number
  keep_last?: number
  keep_monthly?: number
  keep_weekly?: number
  keep_yearly?: number
  lock_days?: number
  paused?: boolean
  volumes?: string[]
  zone?: string
}

export interface SetServer {
  server: string
}

export interface SetSnapshot {
  expire_seconds?: number
  labels?: Record<string, string>
  locked_until?: string
  name?: string
  note?: string
}

export interface SetSpace {
  from_file?: boolean
  over_subscription?: number
  trash?: string
}

export interface SetStandby {
  addresses?: string[]
  keep?: StandbyKeep
  keep_deleted_days?: number
  limit?: number
  prune?: string
  reserve_percent?: number
}

export interface SetThrottle {
  limit?: number
  paused?: boolean
}

export interface SetTunables {
  host?: string
  if_version?: number
  if_was?: Record<string, string>
  profile?: string
  reset?: string[]
  set?: Record<string, string>
}

export interface SetUPS {
  feeds?: string
  name: string
  node?: string
  password?: string
  user?: string
  wait_seconds?: number
}

export interface SetUse {
  use: string
}

export interface SetVirtualAddress {
  address: string
  interfaces?: Record<string, string>
}

export interface Share {
  alerts?: AlertSummary[]
  away_nodes?: string[]
  backups?: LastBackup[]
  belongs_to?: Owner
  class?: string
  demoted?: boolean
  dirty_regions: number
  durability: string
  effects?: RenameEffect[]
  export_again?: string[]
  files: number
  flatten?: Flattening
  follow_wait_seconds?: number
  follows?: string
  gone?: Place[]
  guest_state?: GuestState
  guests?: string[]
  hint?: string
  holding?: string
  id: string
  importing?: Import
  labels?: Record<string, string>
  last_served_epoch: number
  last_snapshot?: string
  logical_block?: number
  lun?: LUN
  maps?: Map[]
  mode?: string
  name: string
  note?: string
  open: boolean
  owner?: string
  path: string
  quotas?: Record<string, string>
  reason?: string
  rebuild_on?: string[]
  remark?: string
  replicas: Replica[]
  replicas_wanted?: number
  reservation?: Reservation
  restored?: boolean
  restored_from?: string
  restoring?: BackupJob
  resumed_seconds?: number
  rules: ShareRule[]
  scratch?: boolean
  scrub?: Scrub
  scrub_overdue?: boolean
  served: boolean
  served_by?: string
  server?: string
  server_reason?: string
  servers: ShareServer[]
  sessions?: Session[]
  share?: boolean
  share_space?: ShareSpace
  silent_nodes?: string[]
  size: number
  snapshot_count?: number
  snapshots?: number
  source?: CloneSource
  standby_of?: string
  state: string
  unflushed_lost?: number
  unreadable_data?: UnreadableData
  unreadable_snapshots?: UnreadableSnapshot[]
  usages?: Usage[]
  use?: string
  used: number
  users?: UserUsage[]
  warnings?: string[]
  with_leader?: boolean
  write_cache?: boolean
}

export interface ShareLoad {
  clients: ClientLoad[]
  files: FileLoad[]
  share: string
}

export interface ShareLock {
  before_restart?: boolean
  client: string
  exclusive: boolean
  file: string
  length: number
  name: string
  offset: number
  since?: string
}

export interface ShareOwner {
  mode?: string
  owner?: string
}

export interface ShareRule {
  anon_gid?: number
  anon_root?: boolean
  anon_uid?: number
  client?: string
  manage_gids?: boolean
  read_only?: boolean
  secure?: boolean
  squash?: string
}

export interface ShareServer {
  host: string
  port: number
  portmap: boolean
}

export interface ShareSpace {
  available: number
  files: number
  used: number
}

export interface SilentRepository {
  away?: boolean
  error: string
  name: string
}

export interface SiteAnswer {
  check?: WantedCheck
  demoted?: boolean
  refused?: string
  serving?: boolean
  site?: string
  switched?: boolean
  takes_checks?: boolean
}

export interface SiteDescription {
  cluster?: string
  infrastructure?: SiteObject[]
  objects: SiteObject[]
  salt: string
  unknown?: SiteObject[]
  withheld?: string[]
}

export interface SiteDifference {
  here?: string
  kind: string
  name: string
  result?: string
  there?: string
  widened?: string
}

export interface SiteObject {
  belongs_to?: Owner
  path: string[]
  remark?: string
  secrets?: Record<string, string>
  values?: Record<string, string>
}

export interface SiteObstacle {
  kind: string
  text: string
}

export interface SiteReport {
  addresses?: string[]
  check?: string
  cut?: string
  demotion?: string
  kind: string
  obstacles?: SiteObstacle[]
  point?: string
  token?: string
  trouble?: string
  whole?: string
}

export interface SiteRestore {
  failure?: string
  needs_choice?: boolean
  needs_mode?: boolean
  notes: string[]
  other_instants?: string[]
  plain_disks?: string
  run: BackupRun
  steps: SiteStep[]
  task?: string
  tasks?: string[]
  together_run?: string
}

export interface SiteStep {
  job?: string
  kind: string
  name: string
  size?: number
  state: string
  why?: string
}

export interface Snapshot {
  alerts?: AlertSummary[]
  by: string
  coming?: SnapshotComing[]
  consistency?: string
  export?: SnapshotLUN
  files?: string
  for_backup?: boolean
  group: string
  held?: boolean
  hint?: string
  id: string
  labels?: Record<string, string>
  locked_until?: string
  name: string
  note?: string
  places: SnapshotPlace[]
  readers?: Reader[]
  schedule?: string
  seconds_left: number
  size: number
  time: string
  unreadable?: number
  unreadable_data?: UnreadableData
  used?: number
  volume: string
}

export interface SnapshotComing {
  bytes_left: number
  error?: string
  node: string
}

export interface SnapshotExtents {
  next?: number
  ranges: Range[]
  size: number
}

export interface SnapshotLUN {
  addresses?: string[]
  host?: string
  host_portals?: string[]
  initiators: string[]
  lun: number
  portals: string[]
  snapshot: string
  target: string
  volume: string
}

export interface SnapshotPart {
  data: string
}

export interface SnapshotPlace {
  frees?: number
  node: string
  reached: boolean
}

export interface Space {
  from: string
  has_no_trash?: boolean
  over_subscription: number
  trash: string
}

export interface Spare {
  by: string
  node: string
  pool: string
}

export interface SpareStatus {
  by: string
  node: string
  pool: string
  state: string
  why?: string
}

export interface Standby {
  addresses?: string[]
  behind?: VolumeBehind[]
  every_seconds?: number
  failure?: string
  former?: string
  keep: StandbyKeep
  keep_deleted_days?: number
  limit: number
  not_promoted?: VolumeBehind[]
  notes?: string[]
  obstacles?: SiteObstacle[]
  own_volumes?: string[]
  paused_schedules?: string[]
  peer?: string
  pending?: string[]
  point?: string
  points?: RecoveryPoint[]
  promoted?: string
  promotion?: string
  pruned?: PrunedPoints
  reserve_percent?: number
  role: string
  trouble?: string
  two_primaries?: boolean
  volumes?: string[]
  whole_point?: string
}

export interface StandbyKeep {
  daily?: number
  hourly?: number
  last?: number
  monthly?: number
  weekly?: number
  yearly?: number
}

export interface Status {
  alerts: Alert[]
  answered_by: string
  backups?: BackupStatus
  classes?: Capacity[]
  cluster: string
  cluster_name?: string
  down_links?: DownLink[]
  epoch: number
  index: number
  leader: string
  leader_id?: string
  maintenance?: Maintenance
  narrow_links?: NarrowLink[]
  nodes: Node[]
  open?: OpenVolumes
  problems?: Problem[]
  protection?: Protection
  safety: Safety
  standby?: Standby
  updates?: Updates
  virtual_bound: boolean
  virtual_portal?: string
  virtual_unknown?: boolean
  volumes: Volume[]
  warnings: string[]
}

export interface StayingVolume {
  id: string
  name: string
}

export interface Subject {
  name?: string
  node?: string
  type: string
}

export interface TOTPKey {
  key: string
  qr: string[]
  uri: string
}

export interface TakeBlocks {
}

export interface TakenBlocks {
  bytes: number
}

export interface Task {
  after_cancel?: string
  blocked?: boolean
  cancellable?: boolean
  done: number
  emptying?: Emptying
  ended?: boolean
  eta_seconds: number
  from?: string
  id: string
  job?: string
  kind: string
  node?: string
  pool?: string
  repository?: string
  request?: string
  retrying?: boolean
  state: string
  title?: string
  total: number
  volume: string
  why?: string
}

export interface Throttle {
  floor: number
  guest_p99: number
  limit: number
  most_p99: number
  paused: boolean
  rate: number
}

export interface Timer {
  expires: boolean
  name: string
  seconds: number
  then: string
}

export interface Token {
  expires: string
  id: string
  token: string
}

export interface TokenUse {
  from?: string
  name?: string
  node?: string
  removed?: boolean
  time?: string
}

export interface Trace {
  arrived: number
  followed: number
  groups: TraceGroup[]
  node: string
  round_trips: TraceTrip[]
  seconds: number
  summary: string[]
  volume: string
  waiting: TraceRequest[]
}

export interface TraceGroup {
  kind: string
  median: number
  p99: number
  requests: number
  slowest: TraceRequest
  steps: TraceStep[]
  typical: TraceRequest
  up_to: number
}

export interface TraceRequest {
  bytes: number
  initiator?: string
  kind: string
  offset: number
  seconds: number
  steps: TraceSpan[]
}

export interface TraceSpan {
  begin: number
  end: number
  node?: string
  step: string
}

export interface TraceStep {
  median: number
  node?: string
  p99: number
  share: number
  slow_share: number
  step: string
}

export interface TraceTrip {
  median: number
  node: string
}

export interface Transfer {
  to?: string
}

export interface Trashed {
  belongs_to?: Owner
  deleted: string
  guest?: string
  id: string
  name: string
  purged?: boolean
  readers?: Reader[]
  replicas: Replica[]
  seconds_left: number
  size: number
  snapshots?: number
  used?: number
  waits?: string
}

export interface Tunable {
  by?: string
  from: string
  host?: string
  name: string
  nodes?: Record<string, string>
  range: string
  seconds: number
  since?: string
  value: string
}

export interface Tunables {
  at_next_start?: string[]
  contradictions?: string[]
  profile?: string
  replaced?: string[]
  rerun_script?: string[]
  timeouts: Tunable[]
  version: number
  warnings?: string[]
}

export interface UncertainFiles {
  count: number
  paths: string[]
}

export interface UnlockShare {
  before_restart?: boolean
  clients: string[]
  running?: boolean
}

export interface UnreadableData {
  approximate?: boolean
  bytes: number
  files?: UnreadableFile[]
  kept?: number
  more_files?: number
  ranges?: Range[]
  unaccepted: number
}

export interface UnreadableFile {
  path: string
  ranges: Range[]
}

export interface UnreadableSnapshot {
  bytes: number
  name: string
  unaccepted: number
}

export interface UnwatchedPlace {
  node: string
  pool?: string
}

export interface Updates {
  failed_node?: string
  failure?: string[]
  note?: string
  progress?: string
  running: boolean
}

export interface Upgrade {
  finished: boolean
  nodes?: Record<string, number>
  version?: number
  waits?: string[]
}

export interface Upload {
  inode: number
  temporary: string
}

export interface Usage {
  files: number
  name: string
  used: number
}

export interface User {
  name: string
  prefix?: string
  recovery_codes?: number
  role: string
  second_factor?: boolean
}

export interface UserSession {
  expires: string
  from?: string
  made: string
  name: string
  this?: boolean
}

export interface UserUsage {
  at_limit?: boolean
  limit?: number
  near?: boolean
  uid: number
  used: number
}

export interface Verdict {
  harms?: Harm[]
  judged: boolean
  refusal?: Error
}

export interface Verified {
  faults: string[]
  luns: Identity[]
  nodes: string[]
  portals: string[]
}

export interface VerifyBackups {
  all_data?: boolean
}

export interface VirtualAddress {
  address?: string
  bound: boolean
  former?: string
  former_hosts?: string[]
  hosts?: string[]
  nodes: NodeInterface[]
  source: string
}

export interface Volume {
  alerts?: AlertSummary[]
  away_nodes?: string[]
  backups?: LastBackup[]
  belongs_to?: Owner
  class?: string
  demoted?: boolean
  dirty_regions: number
  durability: string
  effects?: RenameEffect[]
  export_again?: string[]
  flatten?: Flattening
  follow_wait_seconds?: number
  follows?: string
  gone?: Place[]
  guest_state?: GuestState
  guests?: string[]
  hint?: string
  holding?: string
  id: string
  importing?: Import
  labels?: Record<string, string>
  last_served_epoch: number
  last_snapshot?: string
  logical_block?: number
  lun?: LUN
  maps?: Map[]
  name: string
  note?: string
  quotas?: Record<string, string>
  reason?: string
  rebuild_on?: string[]
  remark?: string
  replicas: Replica[]
  replicas_wanted?: number
  reservation?: Reservation
  restored?: boolean
  restored_from?: string
  restoring?: BackupJob
  resumed_seconds?: number
  scratch?: boolean
  scrub?: Scrub
  scrub_overdue?: boolean
  served: boolean
  served_by?: string
  server?: string
  server_reason?: string
  sessions?: Session[]
  share?: boolean
  share_space?: ShareSpace
  silent_nodes?: string[]
  size: number
  snapshot_count?: number
  snapshots?: number
  source?: CloneSource
  standby_of?: string
  state: string
  task?: string
  tasks?: string[]
  unflushed_lost?: number
  unreadable_data?: UnreadableData
  unreadable_snapshots?: UnreadableSnapshot[]
  use?: string
  used?: number
  with_leader?: boolean
  write_cache?: boolean
}

export interface VolumeBehind {
  time?: string
  unreadable?: number
  volume: string
  why?: string
}

export interface VolumeClass {
  class: string
}

export interface VolumeIO {
  guest?: string
  name: string
  read: IOCount
  write: IOCount
}

export interface VolumeLoad {
  belongs_to?: Owner
  p99: number
  read: HistoryIO
  share?: boolean
  volume: string
  write: HistoryIO
}

export interface VolumeSettings {
  class?: string
  durability?: string
  labels?: Record<string, string>
  note?: string
  quotas?: Record<string, string>
  server?: string
  use?: string
}

export interface WaitingVolume {
  reason: string
  volume: string
}

export interface Waits {
  answers: number
  data: number
  memory: number
  oldest_seconds: number
  order: number
  volume: number
}

export interface WantedCheck {
  id?: string
  volumes?: CutVolume[]
}

export interface WebCertificate {
  expires?: string
  issuer?: string
  names?: string[]
  sha256?: string
  uploaded: boolean
  warnings?: string[]
}

export interface Withdraw {
  confirm?: string
}

export interface Withdrawn {
  done: boolean
  exports: string[]
  may_serve?: string[]
  running?: string
  volume: string
}
