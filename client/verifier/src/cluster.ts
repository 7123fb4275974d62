// docs/internals/protocol/encodings.md, "The cluster file". Addresses and timers do not affect a proof and are ignored.
import { hexToBytes } from '@noble/hashes/utils.js';
import { parse, TomlError } from 'smol-toml';
import {
  type Bytes,
  check,
  concat,
  distinct,
  hex,
  isName,
  isZero,
  sized,
  text,
  uint,
  utf8,
  VerifyError,
  within,
  ZERO,
} from './bytes.js';
import { byText, checkPolicy, type Policy } from './configuration.js';
import { hash } from './crypto.js';
import { type Cluster, verifyChain } from './membership.js';
import { quoteKey } from './quote.js';

const RIGHTS = ['read', 'write', 'admin', 'auditor', 'backup'];

class Table {
  private readonly fields: Record<string, unknown>;

  constructor(value: unknown, keys: string) {
    check(typeof value === 'object' && value !== null && !Array.isArray(value), 'a table is missing');
    this.fields = value as Record<string, unknown>;
    for (const key of Object.keys(value))
      check(keys.split(' ').includes(key), `the key ${quoteKey(utf8(key))} is unknown`);
  }

  has(key: string): boolean {
    return key in this.fields;
  }

  table(key: string, keys: string): Table {
    return new Table(this.fields[key] ?? {}, keys);
  }

  tables(key: string, keys: string): Table[] {
    return this.list(key).map((value) => new Table(value, keys));
  }

  list(key: string): unknown[] {
    const value = this.fields[key];
    check(Array.isArray(value), `'${key}' must be a list`);
    return value;
  }

  strings(key: string): string[] {
    const list = this.list(key);
    check(
      list.every((value) => typeof value === 'string'),
      `'${key}' must be a list of strings`,
    );
    return list;
  }

  string(key: string, pattern = /^/, fallback?: string): string {
    const value = this.fields[key] ?? fallback;
    check(typeof value === 'string' && pattern.test(value), `'${key}' is missing or invalid`);
    return value;
  }

  integer(key: string, min: number | bigint, max: number, fallback?: bigint): bigint {
    const value = this.fields[key] ?? fallback;
    check(typeof value === 'bigint' && within(value, min, max), `'${key}' must be an integer from ${min} to ${max}`);
    return value;
  }

  digest(key: string): Bytes {
    return hexToBytes(this.string(key, /^[0-9a-f]{64}$/i, hex(ZERO)));
  }

  publicKey(): Bytes {
    return base64(this.string('public_key', /^[A-Za-z0-9+/]{43}=$/));
  }
}

function base64(encoded: string): Bytes {
  check(encoded.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(encoded), 'a base64 value is invalid');
  return Uint8Array.from(atob(encoded), (character) => character.charCodeAt(0));
}

function readPolicy(file: Table): Policy | undefined {
  if (!file.has('governance') && !file.has('organization')) return undefined;
  return {
    retention: file.table('governance', 'retention_ms').integer('retention_ms', 1000, 315_360_000_000, 86_400_000n),
    organizations: file.tables('organization', 'name admin prefixes quota_bytes').map((o) => ({
      name: o.string('name'),
      admin: o.string('admin', /^/, ''),
      prefixes: o.strings('prefixes'),
      quota: o.integer('quota_bytes', 0, 2 ** 40),
    })),
  };
}

function encodePolicy({ retention, organizations }: Policy): Bytes {
  const entries = organizations.map((o) =>
    concat(text(o.name), text(o.admin), uint(2, o.prefixes.length), ...o.prefixes.map(text), uint(8, o.quota)),
  );
  return concat(uint(8, retention), uint(2, entries.length), ...entries);
}

function readParties(file: Table) {
  const members = file
    .tables('replica', 'id public_key name advertise listen peer_port client_port http_port http_listen fault')
    .map((t) => ({
      id: Number(t.integer('id', 0, 30)),
      name: t.string('name', /^/, ''),
      key: t.publicKey(),
      host: '',
      ports: [0, 0, 0],
    }))
    .sort((a, b) => a.id - b.id);
  const clients = file
    .tables('client', 'name public_key rights')
    .map((t) => {
      const rights = t.strings('rights').map((right) => RIGHTS.indexOf(right));
      check(rights.length > 0 && !rights.includes(-1), "'rights' is invalid");
      return { name: t.string('name'), key: t.publicKey(), rights: rights.reduce((bits, bit) => bits | (1 << bit), 0) };
    })
    .sort((a, b) => byText(a.name, b.name));
  check(
    members.every((m, i) => m.id === i && (m.name === '' || isName(m.name))),
    "a replica's ID or name is invalid",
  );
  check(
    within(clients.length, 1, 1024) && clients.every((c) => isName(c.name)) && distinct(clients.map((c) => c.name)),
    'the clients are invalid',
  );
  check(distinct([...members, ...clients].map(({ key }) => hex(key))), 'a public key is used twice');
  return { members, clients };
}

function readCluster(source: string): Cluster {
  check(utf8(source).length <= 1 << 20, 'the file is larger than 1 MiB');
  const file = new Table(
    parse(source, { integersAsBigInt: true }),
    'cluster limits timers replica client governance organization members',
  );
  const head = file.table(
    'cluster',
    'id instance protocol_version hash signature fault_model crash_mode replicas epoch approvals experiments genesis_state genesis_cluster',
  );
  const limits = file.table('limits', 'window checkpoint_interval history_revisions log_quota_bytes');
  const { members, clients } = readParties(file);
  check(head.integer('replicas', 3, 31) === BigInt(members.length), "'replicas' is not the number of replicas");
  const byzantine = head.string('fault_model', /^(byzantine|crash)$/) === 'byzantine';
  const approvals = Number(head.integer('approvals', 1, 32, 1n));
  const [genesisState, genesisCluster] = [head.digest('genesis_state'), head.digest('genesis_cluster')];
  check(isZero(genesisState) === isZero(genesisCluster), "'genesis_state' and 'genesis_cluster' require each other");
  const policy = readPolicy(file);
  const id = hash(
    'cluster',
    text(head.string('instance', /^[0-9a-f]{32}$/)),
    uint(2, head.integer('protocol_version', 1, 1)),
    uint(1, byzantine ? 1 : 2),
    uint(2, members.length),
    ...members.map((m) => concat(uint(2, m.id), m.key)),
    uint(4, clients.length),
    ...clients.map((c) => concat(text(c.name), c.key, uint(1, c.rights))),
    text(head.string('hash', /^blake2b-256$/)),
    text(head.string('signature', /^ed25519-libsodium-1\.0\.18$/)),
    ...(isZero(genesisState) ? [] : [text('genesis'), genesisState, genesisCluster]),
    ...(head.has('approvals') ? [text('approvals'), uint(1, approvals)] : []),
    ...(policy ? [text('policy'), sized(4, encodePolicy(policy))] : []),
  );
  check(head.string('id') === hex(id), "'id' does not match the content, so the file was edited");

  const window = limits.integer('window', 1, 32, 8n);
  const interval = limits.integer('checkpoint_interval', 4, 149_716, 8192n);
  check(interval >= 4n * window, "'checkpoint_interval' is less than four windows");
  const approvers = clients.filter((c) => c.rights & 4);
  const cluster: Cluster = {
    id,
    byzantine,
    firstEpoch: Number(head.integer('epoch', 0, 2 ** 32 - 1, 0n)),
    setsApprovals: head.has('approvals'),
    origin: isZero(genesisCluster) ? undefined : genesisCluster,
    salt: hash('salt', isZero(genesisCluster) ? id : genesisCluster),
    clients: clients.map(({ name, key }) => ({ name, id: hash('client', key).subarray(0, 16) })),
    epochs: [
      {
        id,
        epoch: 0,
        window,
        interval,
        firstUnusedId: members.length,
        approvals,
        approvers,
        members,
        policy,
        approvedBy: [],
      },
    ],
  };
  checkPolicy(cluster.epochs[0]);
  const chain = file
    .table('members', 'handovers')
    .string('handovers', /^/, '')
    .replace(/[\r\n]/g, '');
  return { ...cluster, epochs: verifyChain(cluster, base64(chain), true) };
}

/** Parses the text of a cluster.toml. Throws a `VerifyError` with the code `bad_cluster` if it is unusable. */
export function parseCluster(source: string): Cluster {
  try {
    return readCluster(source);
  } catch (error) {
    if (error instanceof TomlError) throw new VerifyError('bad_cluster', `line ${error.line} is not valid TOML`);
    throw error instanceof VerifyError ? new VerifyError('bad_cluster', error.message) : error;
  }
}
