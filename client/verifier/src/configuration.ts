// The configuration of an epoch: docs/internals/protocol/membership.md, "Layouts" and "Verifying a chain".
import {
  ascending,
  type Bytes,
  check,
  compare,
  distinct,
  equal,
  hex,
  isName,
  isZero,
  latin1,
  type Reader,
  within,
} from './bytes.js';
import { hash } from './crypto.js';

export interface Member {
  id: number;
  name: string;
  key: Bytes;
  host: string;
  ports: number[];
}
export interface Organization {
  name: string;
  admin: string;
  prefixes: string[];
  quota: bigint;
}
export interface Policy {
  retention: bigint;
  organizations: Organization[];
}
export interface Configuration {
  id: Bytes;
  epoch: number;
  window: bigint;
  interval: bigint;
  firstUnusedId: number;
  approvals: number;
  approvers: { name: string; key: Bytes }[];
  members: Member[];
  policy?: Policy;
}

const readText = (r: Reader) => latin1(r.sized(4, 255));
export const readList = <T>(r: Reader, entry: (r: Reader) => T): T[] => r.list(2, entry, 32);
export const byText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
const hasNoAddress = (member: Member) => member.host === '' && member.ports.every((port) => port === 0);

export function checkPolicy({ policy, approvers }: Configuration): void {
  if (!policy) return;
  const { retention, organizations } = policy;
  const names = approvers.map((approver) => approver.name);
  const admins = organizations.map((o) => o.admin).filter((admin) => admin !== '');
  const prefixes = organizations.flatMap((o) => o.prefixes);
  check(within(retention, 1000, 315_360_000_000), 'the retention is out of range');
  check(
    within(organizations.length, 1, 32) &&
      ascending(
        organizations.map((o) => o.name),
        byText,
      ),
    'the organizations are missing or not sorted',
  );
  for (const o of organizations) {
    check(isName(o.name) && o.quota <= 2n ** 40n, "an organization's name or quota is invalid");
    check(
      within(o.prefixes.length, 1, 8) &&
        ascending(o.prefixes, byText) &&
        o.prefixes.every((prefix) => /^[A-Za-z0-9/._:@+-]{1,64}$/.test(prefix)),
      "an organization's prefixes are invalid",
    );
  }
  check(
    prefixes.every((a, i) => prefixes.every((b, j) => i === j || !a.startsWith(b))),
    'two prefixes overlap',
  );
  check(
    distinct(names) && distinct(admins) && admins.every((admin) => names.includes(admin)),
    'the admins are not distinct approvers',
  );
}

/** Returns whether an approver's name encodes a setting, and rejects timers that are out of range. */
function isSetting(name: string): boolean {
  if (name === 'state_format.3' || name === 'timers.file') return true;
  if (!/^timers\.[A-Za-z0-9_-]{55}$/.test(name)) return false;
  const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
  const timer = (i: number) =>
    [...name.slice(7 + 5 * i, 12 + 5 * i)].reduce((n, digit) => n * 64 + digits.indexOf(digit), 0);
  const [heartbeat, latency, min, max] = [timer(0), timer(1), timer(2), timer(3)];
  const [precision, delay, detector, phi] = [timer(4), timer(5), timer(6), timer(7)];
  const [tenure, tenureBlocks, rotation] = [timer(8), timer(9), timer(10)];
  if (detector > 1) return false;
  check(
    within(heartbeat, 10, Math.min(2000, min)) &&
      within(latency, 10, 2000) &&
      within(min, 100, Math.min(60_000, max)) &&
      within(max, 2000, 600_000) &&
      within(precision, 100, 900) &&
      within(delay, 500, 2100) &&
      2 * precision + delay <= 2300 &&
      within(phi, 1000, 50_000) &&
      (tenure === 0 || within(tenure, min, 86_400_000)) &&
      tenureBlocks <= 1e9 &&
      within(rotation, 1000, 600_000),
    'the agreed timers are out of range',
  );
  return true;
}

function checkAction(r: Reader): void {
  const [kind, client, organization] = [r.uint(1, 3), readText(r), readText(r)];
  const [key, prefix, permissions] = [r.take(32), readText(r), r.uint(1)];
  check(
    isName(client) &&
      (organization === '' || isName(organization)) &&
      (kind === 0 ? organization === '' : isZero(key)) &&
      (kind < 2 ? prefix === '' && permissions === 0 : permissions !== 0),
    'an action is invalid',
  );
}

function readPolicy(r: Reader, old: Configuration): Policy {
  const retention = r.u64();
  const organizations = readList(r, () => ({
    name: readText(r),
    admin: readText(r),
    prefixes: readList(r, readText),
    quota: r.u64(),
  }));
  const [actions, revision, erase] = [readList(r, checkAction), r.u64(), r.flag()];
  check(old.policy || (actions.length === 0 && revision === 0n), 'only a governed cluster has actions');
  check(!erase || revision !== 0n, 'an erasure has no revision');
  return { retention, organizations };
}

function checkMembers({ members, firstUnusedId }: Configuration, old: Configuration, byzantine: boolean): void {
  check(within(members.length, byzantine ? 4 : 3, 31), 'the number of members is out of range');
  check(
    ascending(members, (a, b) => a.id - b.id) && distinct(members.map((m) => hex(m.key))),
    'members repeat or are not sorted',
  );
  for (const member of members) {
    const before = old.members.find((m) => m.id === member.id);
    check(member.name === '' || isName(member.name), "a member's name is invalid");
    check(before || member.id >= old.firstUnusedId, 'a replica ID is reused');
    check(
      old.members.every((m) => m === before || !equal(m.key, member.key)),
      'a key moves to another replica ID',
    );
    check(
      hasNoAddress(member)
        ? before && hasNoAddress(before)
        : /^[A-Za-z0-9._:-]+$/.test(member.host) && !member.ports.includes(0),
      "a member's address is invalid",
    );
  }
  check(firstUnusedId === Math.max(old.firstUnusedId, members.at(-1)!.id + 1), 'the first unused replica ID is wrong');
}

/** Reads a configuration, and rejects it unless it is a valid successor of `old`. */
export function readSuccessor(r: Reader, old: Configuration, byzantine: boolean): Configuration {
  const { bytes, format, previous, expires, history, ...fields } = r.withBytes(() => {
    const format = r.uint(2, 2);
    return {
      format,
      epoch: r.uint(4),
      previous: r.take(32),
      expires: r.u64(),
      window: r.u64(),
      interval: r.u64(),
      history: r.u64(),
      firstUnusedId: r.uint(2),
      approvals: r.uint(1),
      approvers: readList(r, () => ({ name: readText(r), key: r.take(32) })),
      members: readList(r, () => ({
        id: r.uint(2),
        name: readText(r),
        key: r.take(32),
        host: readText(r),
        ports: r.times(3, () => r.uint(2)),
      })),
      policy: format === 2 ? readPolicy(r, old) : undefined,
    };
  });
  const next: Configuration = { ...fields, id: hash('epoch', bytes) };
  const { approvers, window, interval } = next;
  check(format !== 0, "a configuration's format is unknown");
  check(next.epoch === old.epoch + 1 && equal(previous, old.id), 'a configuration does not follow the previous one');
  if (expires >> 63n && approvers[0] && isZero(approvers[0].key) && isSetting(approvers[0].name)) {
    approvers.shift();
    check(!approvers.some((approver) => isZero(approver.key)), 'an approver has the key zero');
  }
  checkMembers(next, old, byzantine);
  check(
    approvers.every((a) => isName(a.name)) &&
      ascending(approvers, (a, b) => compare(a.key, b.key)) &&
      within(next.approvals, 1, approvers.length),
    'the approvers are invalid',
  );
  check(
    within(window, 1, 32) && within(history, 100, 1e8) && within(interval, 4n * window, 1e6),
    'a setting is out of range',
  );
  check(next.policy || !old.policy, 'a configuration drops the policy');
  checkPolicy(next);
  return next;
}
