// The responses of `loyal console` (cli/console/). Any string may come from a hostile replica or client.

export interface Failure {
  /** True if the console's key lacks the permission. */
  denied: boolean;
  message: string;
}

/** The source of a displayed fact, which tells how far it can be trusted. BASES in parts.ts explains each value. */
export type Basis = 'agreed' | 'verified' | 'observed' | 'claim';

export interface Command {
  label: string;
  line: string;
}

export interface About {
  cluster_id: string;
  client: string;
  /** In hexadecimal, the prefix at which the key browser opens. */
  prefix: string;
  /** The paths of the built-in pages of the manual. */
  manual: string[];
  /** True if the cluster allows injected faults. */
  experiments: boolean;
}

export interface Traitor {
  id: number;
  fault: string;
  age_ms: number;
  story: string[];
  actions: { text: string }[];
  stopped_by: { text: string }[];
  not_stopped: { text: string }[];
  observed: { text: string }[];
}

export interface TraitorReport {
  traitors: Traitor[];
  notes: string[];
  /** A command that starts a Byzantine behaviour. */
  start: string;
}

// ---- POST /status

export interface Replica {
  id: number;
  name: string;
  address: string;
  reachable: boolean;
  takes_part: boolean;
  role: string | null;
  lag: number | null;
  clock_offset_ms: number | null;
  clock_uncertainty_ms: number | null;
  db_bytes: number | null;
  disk_free_bytes: number | null;
  uptime_s: number | null;
  version: string | null;
  fault: string | null;
  /** The parties that the replica claims to be throttling, or an empty string. */
  throttling: string;
}

export interface Overview {
  healthy: boolean;
  condition: 'forked' | 'unsafe' | 'unavailable' | 'unknown' | 'too_many_faults' | 'degraded' | 'healthy';
  writes: 'commit' | 'no_quorum' | 'refused' | 'clocks_split' | 'unknown';
  epoch: number;
  n: number;
  f: number;
  quorum: number;
  failure_model: 'byzantine' | 'crash-recovery' | 'crash-stop';
  taking_part: number;
  tolerates: number;
  convicted: number[];
  /** Round-trip times, keyed by the ID of the reporting replica and then by the ID of its peer. */
  round_trips_ms: Record<string, Record<string, number>>;
  primary: number | null;
  height: number | null;
  change: string | null;
  replicas: Replica[];
}

export interface Alert {
  severity: 'critical' | 'warning' | 'notice';
  basis: Basis;
  title: string;
  text: string;
  /** The path of a page of the manual. */
  remedy: string;
  /** The console's own text, in which backticks enclose code. */
  advice: string;
  command: string;
  command_label: string;
  tab: '' | 'members' | 'evidence';
  quotes: { replica: number; text: string }[];
}

export interface Sample {
  /** Seconds on a monotonic clock. */
  at_s: number;
  operations: number | null;
  write_ms: number | null;
  read_ms: number | null;
}

export interface Snapshot {
  overview: Overview;
  key_unknown: boolean;
  alerts: Alert[];
  samples: Sample[];
}

// ---- POST /members

export interface Change {
  change: string;
  proposer: string;
  state: string;
  expires: string;
  differences: string[];
  warnings: string[];
  settings: Record<string, number>;
  approvals_needed: number;
  approved_by: string[];
  withdrawals: number;
  ready: number[];
  waits_for: { id: number; why: string }[];
  commands: Command[];
}

/** A proposal that, unlike a `Change`, does not start a new epoch. */
export interface Proposal {
  id: string;
  state: string;
  proposer: string;
  organization: string;
  /** Null if the console's key may not read the details. */
  expires_ms: number | null;
  actions: string[];
  approvals_needed: number;
  approved_by: string[];
  /** The last line that `loyal proposals` prints about it. */
  progress: string;
  commands: Command[];
}

export interface Member {
  id: number;
  name: string;
  advertise: string;
  peer_port: number;
  public_key: string;
  approver: string | null;
}

export interface Governance {
  retention_ms: number;
  organizations: { name: string; admin: string | null; prefixes: string[]; quota_bytes: number }[];
}

export interface Usage {
  name: string;
  data_bytes: number;
  history_bytes: number;
  counting: boolean;
}

export interface Members {
  epoch: number;
  members: Member[];
  /** Null if the cluster is not governed. */
  governance: Governance | null;
  /** Only the organizations on whose prefixes the console's key has a permission. */
  /** Null if the usage could not be read. */
  usage: Usage[] | null;
  settings: Record<string, number>;
  timers: Record<string, number | string>;
  approvals: number;
  approvers: { name: string; public_key: string }[];
  changes: Change[];
  proposals: Proposal[];
  /** True if `proposals` is incomplete. */
  more_proposals: boolean;
  /** True if the console's key may read only some kinds of proposals. */
  hidden_proposals: boolean;
  changes_failure: Failure | null;
}

// ---- POST /evidence

export interface Statement {
  title: string;
  fields: [string, string][];
}

export interface Proof {
  id: string;
  kind: string;
  epoch: number;
  view: number | null;
  height: number | null;
  explanation: string;
  held_by: number[];
  statements: Statement[];
  file_name: string;
  file: string;
  verify: string;
}

export interface Culprit {
  id: number;
  member: boolean;
  /** The total number of proofs. `proofs` holds only the first few. */
  count: number;
  replace: string;
  proofs: Proof[];
}

export interface Evidence {
  /** As in `loyal evidence list -w json`. */
  verdict: 'found' | 'none' | 'unknown' | 'impossible';
  summary: string;
  culprits: Culprit[];
  gaps: string[];
  list: string;
}

// ---- POST /keys, /history, /proof and /watch

export interface Key {
  hex: string;
  text: string;
}

export interface Listing {
  prefix: Key;
  breadcrumbs: Key[];
  entries: (Key & { directory: boolean; at_ms: number | null })[];
  /** In hexadecimal, the key before which the previous page ends. */
  previous: string | null;
  /** In hexadecimal, the key at which the next page starts. */
  next: string | null;
}

export interface Value {
  bytes: number;
  /** If true, `text` is hexadecimal. */
  binary: boolean;
  truncated: boolean;
  text: string;
}

/** `hidden` means that the console's key may not read values, and `encrypted` that no keyring covers the key. */
export type Content =
  | { kind: 'plain' | 'decrypted'; value: Value }
  | { kind: 'undecryptable'; why: string }
  | { kind: 'deleted' | 'hidden' | 'encrypted' };

export interface Version {
  revision: number;
  version: number;
  at_ms: number;
  author: string;
  organization: string;
  /** Such as "write-once, approved", or an empty string. */
  rules: string;
  approvers: string[];
  erased: boolean;
  lease: string | null;
  content: Content;
}

export interface History {
  key: Key;
  /** True if the values are omitted. */
  keys_only: boolean;
  versions: Version[];
  /** The revision at which the next page starts. */
  older: number | null;
  commands: Command[];
}

export interface KeyProof {
  /** The revision of the state that is proven. */
  revision: number;
  file_name: string;
  base64: string;
  verify: string;
}

export interface Feed {
  /** Changes when the watch is restarted, in which case changes may have been missed. */
  watch: number;
  started: boolean;
  /** The total number of changes so far. `changes` holds only the latest few, newest first. */
  count: number;
  changes: { key: Key; deleted: boolean; at_ms: number; author: string; organization: string }[];
}
