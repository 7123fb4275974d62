// Puts a verified proof into plain words, for the command and the page.
import { hex, startsWith, utf8, within } from './bytes.js';
import type { Member } from './configuration.js';
import { isJournalKey, isJournalRecord } from './journal.js';
import type { Comparison, Read, Span } from './operation.js';
import { count, type Fields, names, NO_APPROVALS, NO_RULE, party, time } from './phrases.js';
import type { Proof } from './proof.js';
import { quote, quoteKey } from './quote.js';
import type { Receipt } from './receipt.js';
import type { Item, Page, Seal } from './records.js';
import { describeRestore, restoreFields } from './restore.js';
import { faultsTolerated } from './signatures.js';
import type { StateProof } from './state.js';
import { countChanges, describeSection, type Timeline } from './timeline.js';
import type { TransactionResult } from './transaction.js';

/** The texts hold no control characters, but they do quote untrusted keys and values. Never treat them as markup. */
export interface Description {
  proven: string[];
  records: Fields[];
  signedBy: string[];
  notProven: string[];
}
/** The erased records come first in `records`, and the records of journals are in `timelines` instead. */
export interface Explanation extends Description {
  timelines: Timeline[];
}
type Claims = Omit<Description, 'signedBy'>;

const SYSTEM_PREFIX = utf8('!loyal/');
const NOT_IN_RECEIPT = 'This receipt shows none. A state proof would show any.';
const ATTACHES_LEASE = 'The request attaches the key to a lease, whose expiry deletes it.';
const isErased = ({ version, seal }: Item) => version === 0n && !!seal?.erased;
const hasRule = ({ seal }: Item) =>
  seal && (seal.writeOnce || seal.creatorOnly || seal.approvers || seal.maintainedByReplicas);
const replicas = (members: Member[]) =>
  members.map(({ id, name }) => `replica ${id}${name && name !== `replica-${id}` ? ` (${name})` : ''}`).join(', ');

function span({ key, end }: Span): string {
  if (!end) return `the key ${quoteKey(key)}`;
  return `the range from ${key.length > 0 ? quoteKey(key) : 'the first key'} ${end.length > 0 ? `up to, but not including, ${quoteKey(end)}` : 'to the last key'}`;
}

function rules(seal: Seal): string[] {
  const creator =
    seal.organization.length > 0
      ? `the organization ${quoteKey(seal.organization)}`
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

function record(item: Item, proof: StateProof | Receipt, hasValue = true): Fields {
  const { key, value, version, revision, hlc, lease, author, seal } = item;
  const showsSeal = proof.kind === 'state' || seal !== undefined; // Most reads omit the seal.
  const fields: Fields = [['Key', quoteKey(key)]];
  if (version !== 0n && startsWith(key, SYSTEM_PREFIX) && !seal?.maintainedByReplicas)
    fields.push([
      'Warning',
      showsSeal
        ? 'A client wrote this key. It is not a rule, proposal or journal entry of the cluster.'
        : 'This receipt does not show whether the replicas wrote this key, or a client that imitates them.',
    ]);
  if (version === 0n)
    fields.push(
      seal?.erased
        ? [
            'Erased',
            'This write-once record was erased. Its marker is permanent, and the key cannot be created again. The erased value stays in the history until that is compacted.',
          ]
        : ['Deleted', 'This change deleted the key. The erasure of a record that is not write-once looks the same.'],
    );
  else if (hasValue) fields.push(['Value', quote(value)]);
  fields.push([seal?.approvers || seal?.erased ? 'Last approver' : 'Author', party(author, seal?.organization)]);
  if (seal?.approvers) fields.push(['Approved by', names(seal.approvers) || 'No party is listed']);
  else if (seal?.erased) fields.push(['Approvals', 'The marker names only the last approver of the erasure.']);
  else if (version === 0n) fields.push(['Approvals', 'This record shows none. A journal would show any.']);
  else if (!seal?.maintainedByReplicas) fields.push(['Approvals', showsSeal ? NO_APPROVALS : NOT_IN_RECEIPT]);
  fields.push(['Committed', `${time(hlc)}, at revision ${revision}`]);
  for (const rule of seal ? rules(seal) : []) fields.push(['Rule', rule]);
  if (!hasRule(item) && version !== 0n) fields.push(['Rule', showsSeal ? NO_RULE : NOT_IN_RECEIPT]);
  if (lease !== 0n) fields.push(['Lease', `The key is deleted when lease ${lease} expires.`]);
  return [...fields, ...restoreFields(item, proof.restore)];
}

/** Counts what a reader would otherwise have to find among the records of a range. */
function summarize(items: Item[], deleted: Item[], { restore }: StateProof): string[] {
  const among = (label: string, matches: (item: Item) => boolean) =>
    `${label}: ${items.filter(matches).length} of ${items.length}.`;
  const lines = [];
  if (items.length > 0) {
    lines.push(
      `${among('Keys without a rule', (item) => !hasRule(item))} ${among('Without approvals', ({ seal }) => !seal?.approvers)}`,
    );
    if (restore?.point) lines.push(among('Keys written after the restore', (item) => !item.beforeRestore));
  }
  if (deleted.length > 0)
    lines.push(`The proof also shows ${count(deleted.length, 'deleted key')}, which may have been erased.`);
  return lines;
}

function describeState(proof: StateProof): Claims {
  const { journal, tombstones } = proof;
  const items = proof.items.filter((item) => !isJournalRecord(item));
  const [erased, deleted] = [tombstones.filter(isErased), tombstones.filter((item) => !isErased(item))];
  const at = `At ${time(proof.hlc)} (revision ${proof.revision}, block ${proof.height})`;
  const records = [...erased, ...items, ...deleted].map((item) => record(item, proof));
  const [proven, notProven]: [string[], string[]] = [[], []];
  if (journal.length > 0) {
    // A wide range can hold both an entry and its copy.
    const all = journal.flatMap((section) => section.entries);
    const entries = journal.length === 1 ? all : [...new Map(all.map((entry) => [hex(entry.hash), entry])).values()];
    const parts = journal.filter(({ fromStart, toEnd }) => !fromStart || !toEnd).length;
    proven.push(`${at}, the proven range held the journal entries shown below: ${countChanges(entries)}.`);
    if (parts > 0)
      proven.push(
        `The proof covers only a part of ${journal.length === 1 ? 'this timeline' : count(parts, 'timeline')}.`,
      );
    notProven.push(
      'This check does not compare the journal with an earlier copy, or the history of a key with the hash chain. The command loyal journal does.',
    );
    if (entries.some(({ change }) => change === 'erase'))
      notProven.push(
        'An erased value stays on the replicas until the history is compacted, and in any backup or proof that has it.',
      );
  } else if (isJournalKey(proof.key)) {
    notProven.push(
      'The proof holds no journal entry. It does not show that a journal exists, so changes may have gone unrecorded.',
    );
  }
  if (journal.length > 0 && records.length === 0) {
    notProven.push(`The proof covers only ${span(proof)}. Other keys and journals may have entries too.`);
  } else if (proof.end) {
    const markers = erased.length > 0 ? ` and ${count(erased.length, 'erased record')}` : '';
    const keys = count(items.length, journal.length > 0 ? 'other key' : 'key');
    proven.push(`${at}, ${span(proof)} held exactly ${keys}${markers}.`, ...summarize(items, deleted, proof));
    notProven.push(
      'The proof says nothing about keys outside this range. Check that its bounds are the ones you expect.',
      'Only write-once records leave a permanent marker. Other keys may have been deleted or erased without a trace in this range.',
    );
  } else {
    const fact =
      items.length > 0 ? 'had the value shown below' : erased.length > 0 ? 'had been erased' : 'did not exist';
    proven.push(`${at}, ${span(proof)} ${fact}.`);
    notProven.push('The proof says nothing about other keys, or about earlier values of this key.');
  }
  return { proven, records, notProven };
}

function describeRead(read: Read, page: Page, receipt: Receipt): Claims {
  const erasures = page.items.filter(isErased).length;
  const proven = [
    read.countOnly
      ? `The read counted ${count(page.count, 'key')}.`
      : `The read returned ${count(page.items.length, read.history ? 'version' : 'key')}${erasures > 0 ? `, including ${count(erasures, 'erasure')}` : ''}.`,
  ];
  const notProven = [];
  if (read.history) {
    notProven.push(
      'The read listed versions from the history. These need not be current, and compacted versions are missing.',
    );
  } else if (read.hlc !== undefined && read.hlc >= receipt.hlc) {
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
  return { proven, records: items.map((item) => record(item, receipt, !read.keysOnly)), notProven };
}

function comparison({ target, relation, operand, ...keys }: Comparison): string {
  return `It compared: ${target} of ${span(keys)} ${relation} ${typeof operand === 'bigint' ? operand : quote(operand)}`;
}

function writeFields({ operation: op, deleted }: TransactionResult['steps'][number]): Fields[] {
  if (op.kind === 'delete')
    return [[['Delete', `${span(op)}${deleted === undefined ? '' : `, which removed ${count(deleted, 'key')}`}`]]];
  if (op.kind !== 'put') return [];
  const fields: Fields = [['Wrote', quoteKey(op.key)]];
  fields.push(op.keepsValue ? ['Kept', 'The key kept its value, which is not shown.'] : ['Value', quote(op.value)]);
  if (op.expires) fields.push(['Lease', ATTACHES_LEASE]);
  return [fields];
}

/** Says which branch ran, in place of "The request succeeded". */
function branchOf(result?: TransactionResult): string {
  if (!result) return "The transaction's signed result is malformed, so it does not show which branch ran.";
  const branch = (held: boolean) =>
    held ? 'all comparisons held, so the success branch ran' : 'a comparison failed, so the failure branch ran';
  return [
    `In the transaction, ${branch(result.succeeded)}.`,
    ...result.nested.map((held) => `In a nested transaction, ${branch(held)}.`),
    ...(result.steps.every(({ operation }) => operation.kind === 'read') ? ['It wrote nothing.'] : []),
  ].join(' ');
}

function describeReceipt(receipt: Receipt): Claims {
  const { operation: op, page, status } = receipt;
  const claims: Claims =
    op.kind === 'read' && page ? describeRead(op, page, receipt) : { proven: [], records: [], notProven: [] };
  const values: Fields = [];
  let request;
  switch (op.kind) {
    case 'put':
      request = op.keepsValue ? `update ${span(op)} and keep its value` : `set ${span(op)} to the value shown below`;
      if (op.keepsValue) claims.notProven.push('The receipt does not show the value that the key kept.');
      else values.push(['Value', quote(op.value)]);
      if (op.expires) values.push(['Lease', ATTACHES_LEASE]);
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
      claims.proven.push(...op.comparisons.map(comparison));
      claims.records.push(...(receipt.transaction?.steps ?? []).flatMap(writeFields));
      claims.notProven.push(
        'This verifier shows neither the comparisons of nested transactions nor what a transaction read.',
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
    : ['put', 'cas', 'delete', 'transaction'].includes(op.kind)
      ? ' The write did not take effect.'
      : '';
  if (values.length > 0)
    claims.records.push(
      status === 0
        ? [...values, ['Approvals', 'None. One client made this change.'], ['Rule', NOT_IN_RECEIPT]]
        : [
            [
              refusesAttempt ? 'Not applied by this attempt' : 'Not applied',
              'These are only the contents of the request.',
            ],
            ...values,
          ],
    );
  const success = op.kind === 'transaction' ? branchOf(receipt.transaction) : 'The request succeeded.';
  const id = hex(receipt.clientId);
  const client = receipt.clientName
    ? `the client that cluster.toml calls "${receipt.clientName}" (ID ${id})`
    : `the client with ID ${id}`;
  claims.proven.unshift(
    `At ${time(receipt.hlc)} (revision ${receipt.revision}, block ${receipt.height}), the cluster processed a request to ${request}.`,
    status === 0 ? success : `The outcome was: ${receipt.statusName} (status ${status}).${effect}`,
    `The request came from ${client}.`,
  );
  claims.notProven.push(
    "The replicas attest who sent the request. The receipt does not contain the client's own signature.",
  );
  return claims;
}

/** Arranges a proof for a reader, as the page and the command show it. */
export function explain(proof: Proof): Explanation {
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
  if (proof.restore) {
    const restore = describeRestore(proof.restore);
    proven.splice(1, 0, restore.proven);
    notProven.unshift(...restore.notProven);
  }
  return {
    proven,
    records,
    timelines: proof.kind === 'state' ? proof.journal.map((section) => describeSection(section, proof.restore)) : [],
    signedBy,
    notProven: [
      'The proof is only as trustworthy as this cluster.toml. Get that file from a source that you trust, and not just from the sender of the proof. A matching cluster ID does not authenticate the file: the ID covers neither the membership changes that it lists nor its replica names.',
      'The proof says nothing about later changes to the data or to the members, or about a later restore.',
      ...notProven,
      proof.byzantine
        ? `The proof could be false if more than ${faultsTolerated(members)} of the ${members} replicas were dishonest or had their keys stolen, even after leaving the cluster.`
        : "This cluster tolerates crashes but not dishonest replicas. A single dishonest replica could have forged this proof. The admins' keys alone can also forge a membership change, and with it any proof.",
      "The proof shows what was recorded, and not that it is true or what an encrypted value means. Times come from the cluster's clocks.",
    ],
  };
}

/** Programs rely on the positions of a record's fields, and take a field `Rule` to mean that the record has one. */
function inStableOrder(fields: Fields): Fields {
  const stated = fields.filter(([label, text]) => label !== 'Rule' || (text !== NO_RULE && text !== NOT_IN_RECEIPT));
  const isRemark = ([label]: Fields[number]) => label === 'Warning' || label === 'Approvals';
  return [...stated.filter((field) => !isRemark(field)), ...stated.filter(isRemark)];
}

/** Like explain(), but the records of a state proof are all of its `items`, followed by its `tombstones`. */
export function describe(proof: Proof): Description {
  const { proven, records, signedBy, notProven } = explain(proof);
  if (proof.restore) proven.push(...proven.splice(1, 1)); // A restore must not move the other statements.
  const all =
    proof.kind === 'state' ? [...proof.items, ...proof.tombstones].map((item) => record(item, proof)) : records;
  return { proven, records: all.map(inStableOrder), signedBy, notProven };
}
