// Puts a verified proof into plain words, for the command and the page.
import { type Bytes, hex, within } from './bytes.js';
import type { Member } from './configuration.js';
import type { Read, Span } from './operation.js';
import type { Proof } from './proof.js';
import type { Receipt } from './receipt.js';
import type { Item, Page, Seal } from './records.js';
import { faultsTolerated } from './signatures.js';
import type { StateProof } from './state.js';

export type Fields = [label: string, text: string][];
/** The texts hold no control characters, but they do hold untrusted keys and values. Never treat them as markup. */
export interface Description {
  proven: string[];
  records: Fields[];
  signedBy: string[];
  notProven: string[];
}
type Claims = Omit<Description, 'signedBy'>;

const escaped = (c: string) => (c === '\n' ? '\\n' : `\\u{${c.codePointAt(0)!.toString(16)}}`);

/** Escapes the characters that are invisible or could move other text. */
export function printable(text: string): string {
  return text.replace(/(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/gu, escaped);
}

function quote(bytes: Bytes): string {
  let text;
  try {
    text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return `0x${hex(bytes)} (binary)`;
  }
  return `"${printable(text.replace(/["\\]/g, '\\$&'))}"`;
}

/** Adds an escaped form to a key that is not ASCII, because letters of different scripts can look alike. */
function quoteKey(bytes: Bytes): string {
  const text = quote(bytes);
  const ascii = text.replace(/[^ -~]/gu, escaped);
  return ascii === text ? text : `${text} (not ASCII: ${ascii})`;
}

const time = (hlc: bigint) => new Date(Number(hlc >> 16n)).toISOString().replace('T', ' ').replace('Z', ' UTC');
const count = (n: number | bigint, noun: string) => `${n} ${noun}${Number(n) === 1 ? '' : 's'}`;
const replicas = (members: Member[]) =>
  members.map(({ id, name }) => `replica ${id}${name && name !== `replica-${id}` ? ` (${name})` : ''}`).join(', ');

function span({ key, end }: Span): string {
  if (!end) return `the key ${quoteKey(key)}`;
  return `the range from ${key.length > 0 ? quoteKey(key) : 'the first key'} ${end.length > 0 ? `up to, but not including, ${quoteKey(end)}` : 'to the last key'}`;
}

function rules(seal: Seal): string[] {
  const creator =
    seal.organization.length > 0
      ? `the organization ${quote(seal.organization)}`
      : `the client with ID ${hex(seal.clientId ?? new Uint8Array())}`;
  return [
    seal.writeOnce && 'Write-once: the key cannot be changed or deleted. Only an approved erasure removes its value.',
    seal.creatorOnly &&
      `Creator-only: when this version was written, only ${creator} could change the key. The rule may have been removed since.`,
    seal.approvers &&
      'Approved: this change took effect with the approvals listed here. The rule may have changed since.',
    seal.maintainedByReplicas && 'The replicas maintain this key.',
  ].filter((rule) => typeof rule === 'string');
}

function record({ key, value, version, revision, hlc, lease, author, seal }: Item, hasValue = true): Fields {
  const fields: Fields = [['Key', quoteKey(key)]];
  if (version === 0n)
    fields.push(
      seal?.erased
        ? [
            'Erased',
            'This write-once record was erased. Its marker is permanent, and the key cannot be created again. The erased value stays in the history until that is compacted.',
          ]
        : ['Deleted', 'This change deleted the key.'],
    );
  else if (hasValue) fields.push(['Value', quote(value)]);
  const organization = seal?.organization.length ? ` of the organization ${quote(seal.organization)}` : '';
  const role = seal?.approvers || seal?.erased ? 'Last approver' : 'Author';
  fields.push([role, (author.length > 0 ? quote(author) : 'Not named in this proof') + organization]);
  if (seal?.approvers) fields.push(['Approved by', seal.approvers.map(quote).join(', ') || 'No party is listed']);
  fields.push(['Committed', `${time(hlc)}, at revision ${revision}`]);
  for (const rule of seal ? rules(seal) : []) fields.push(['Rule', rule]);
  if (lease !== 0n) fields.push(['Lease', `The key is deleted when lease ${lease} expires.`]);
  return fields;
}

function describeState(proof: StateProof): Claims {
  const { items, tombstones } = proof;
  const fact = proof.end
    ? `held exactly ${count(items.length, 'key')}`
    : items.length > 0
      ? 'had the value shown below'
      : tombstones[0]?.seal?.erased
        ? 'had been erased'
        : 'did not exist';
  return {
    proven: [`At ${time(proof.hlc)} (revision ${proof.revision}, block ${proof.height}), ${span(proof)} ${fact}.`],
    records: [...items, ...tombstones].map((item) => record(item)),
    notProven: [
      proof.end
        ? 'The proof says nothing about keys outside this range. Check that its bounds are the ones you expect.'
        : 'The proof says nothing about other keys, or about earlier values of this key.',
    ],
  };
}

function describeRead(read: Read, page: Page, executed: bigint): Claims {
  const proven = [
    read.countOnly
      ? `The read counted ${count(page.count, 'key')}.`
      : `The read returned ${count(page.items.length, read.history ? 'version' : 'key')}.`,
  ];
  const notProven = [];
  if (read.history) {
    notProven.push(
      'The read listed versions from the history. These need not be current, and compacted versions are missing.',
    );
  } else if (read.hlc !== undefined && read.hlc >= executed) {
    notProven.push(
      `The read asked for the state at ${time(read.hlc)}, which had not passed yet. The result covers only the time of execution.`,
    );
  } else if (read.revision !== undefined || read.hlc !== undefined) {
    proven.push(
      `The read asked for the past state at ${read.hlc === undefined ? `revision ${read.revision}` : time(read.hlc)}.`,
    );
    notProven.push('The result describes that past state, and not the state when the read was executed.');
  }
  if (read.history && read.revision !== undefined)
    proven.push(`The request bounded the history by revision ${read.revision}.`);
  if (read.selection) {
    const { order, created, modified } = read.selection;
    proven.push(
      `The read sorted by ${['key', 'version', 'creation', 'modification', 'value'][order]}, with the revision filters created ${created.join(' to ')} and modified ${modified.join(' to ')}.`,
    );
    notProven.push('The read had filters, so a key that is missing from the result may still have existed.');
  }
  if (read.keysOnly || read.countOnly)
    notProven.push(`The read asked only for ${read.countOnly ? 'a count' : 'keys'}, so no value is proven.`);
  const items = read.countOnly ? [] : page.items;
  if (page.more || (read.limit > 0 && items.length >= read.limit && (read.end || read.history)))
    notProven.push('The result reached a limit, so it may be incomplete.');
  return { proven, records: items.map((item) => record(item, !read.keysOnly)), notProven };
}

function describeReceipt(receipt: Receipt): Claims {
  const { operation: op, page, status } = receipt;
  const claims: Claims =
    op.kind === 'read' && page ? describeRead(op, page, receipt.hlc) : { proven: [], records: [], notProven: [] };
  const values: Fields = [];
  let request;
  switch (op.kind) {
    case 'put':
      request = op.keepsValue ? `update ${span(op)} and keep its value` : `set ${span(op)} to the value shown below`;
      if (op.keepsValue) claims.notProven.push('The receipt does not show the value that the key kept.');
      else values.push(['Value', quote(op.value)]);
      if (op.expires) values.push(['Lease', 'The request attaches the key to a lease, whose expiry deletes it.']);
      break;
    case 'cas':
      request = `${op.value ? 'set' : 'delete'} ${span(op)} only if it ${op.expected ? 'had the expected value' : 'did not exist'}`;
      if (op.expected) values.push(['Expected', quote(op.expected)]);
      if (op.value) values.push(['New value', quote(op.value)]);
      break;
    case 'delete':
      request = `delete ${span(op)}`;
      claims.notProven.push(
        op.end
          ? 'A range delete can take several operations. This receipt covers one, and shows neither which keys it deleted nor that the range became empty.'
          : 'The receipt does not show what value the key had.',
      );
      break;
    case 'read':
      request = `read ${op.history ? 'the history of ' : ''}${span(op)}`;
      if (!page && (op.selection || op.revision !== undefined || op.hlc !== undefined))
        claims.notProven.push(
          'The read had filters or asked for a past state, so its status does not describe the key at that time.',
        );
      break;
    case 'transaction':
      request = `run a transaction with ${count(op.compares, 'comparison')}`;
      claims.notProven.push(
        'This verifier does not decode the result of a transaction, so it does not show which branch ran or what changed.',
      );
      break;
    case 'other':
      request = op.name;
      claims.notProven.push("This verifier does not show this operation's arguments or result.");
  }
  const refusesAttempt = within(status, 4, 7);
  if (refusesAttempt)
    claims.notProven.push(
      'This status refuses only one attempt. Another attempt of the same request may have taken effect.',
    );
  const effect = refusesAttempt
    ? ' This attempt was not executed.'
    : ['put', 'cas', 'delete'].includes(op.kind)
      ? ' The write did not take effect.'
      : '';
  if (values.length > 0)
    claims.records.push(
      status === 0
        ? values
        : [
            [
              refusesAttempt ? 'Not applied by this attempt' : 'Not applied',
              'These are only the contents of the request.',
            ],
            ...values,
          ],
    );
  const id = hex(receipt.clientId);
  const client = receipt.clientName
    ? `the client that cluster.toml calls "${receipt.clientName}" (ID ${id})`
    : `the client with ID ${id}`;
  claims.proven.unshift(
    `At ${time(receipt.hlc)} (revision ${receipt.revision}, block ${receipt.height}), the cluster processed a request to ${request}.`,
    status === 0 ? 'The request succeeded.' : `The outcome was "${receipt.statusName}" (status ${status}).${effect}`,
    `The request came from ${client}.`,
  );
  claims.notProven.push(
    "The replicas attest who sent the request. The receipt does not contain the client's own signature.",
  );
  return claims;
}

export function describe(proof: Proof): Description {
  const { proven, records, notProven } = proof.kind === 'state' ? describeState(proof) : describeReceipt(proof);
  const members = proof.epochs[proof.signingEpoch]!.members.length;
  const signedBy = [
    `${proof.signers.length} of the ${members} replicas signed: ${replicas(proof.signers)}.`,
    `The cluster's ID is ${hex(proof.clusterId)}.`,
  ];
  for (const gap of proof.kind === 'state' ? proof.gaps : [])
    signedBy.push(`No key was in ${span({ key: gap.begin, end: gap.end })}, as signed by ${replicas(gap.signers)}.`);
  for (const { epoch, last, members, approvedBy } of proof.epochs) {
    if (last)
      signedBy.push(
        `Membership change ${epoch}, at block ${last.height}, ${approvedBy.length > 0 ? `was approved by ${approvedBy.join(', ')}` : 'is accepted because cluster.toml lists it'}. The members after it: ${replicas(members)}.`,
      );
  }
  return {
    proven,
    records,
    signedBy,
    notProven: [
      'The proof is only as trustworthy as this cluster.toml. Get that file from a source that you trust, and not just from the sender of the proof. A matching cluster ID does not authenticate the file: the ID covers neither the membership changes that it lists nor its replica names.',
      'The proof says nothing about later changes to the data or to the members.',
      ...notProven,
      proof.byzantine
        ? `The proof could be false if more than ${faultsTolerated(members)} of the ${members} replicas were dishonest or had their keys stolen, even after leaving the cluster.`
        : "This cluster tolerates crashes but not dishonest replicas. A single dishonest replica could have forged this proof. The admins' keys alone can also forge a membership change, and with it any proof.",
      "The proof shows what was recorded, and not that it is true or what an encrypted value means. Times come from the cluster's clocks.",
    ],
  };
}
