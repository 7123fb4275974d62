// Puts a verified section of a journal into plain words.
import { hex } from './bytes.js';
import type { JournalEntry, JournalSection, Rules } from './journal.js';
import { count, type Fields, names, NO_APPROVALS, NO_RULE, party, time } from './phrases.js';
import { quote, quoteKey } from './quote.js';
import { isImport, MIN_SKIPPED_REVISIONS, type Restore, restoredState, restoreFields } from './restore.js';

export interface TimelineEvent {
  kind: JournalEntry['change'] | 'restore';
  title: string;
  fields: Fields;
}
/** `events` has the oldest first. */
export interface Timeline {
  title: string;
  summary: string[];
  events: TimelineEvent[];
}

const ruleNames = ({ writeOnce, creatorOnly, approved }: Rules) =>
  [writeOnce && 'write-once', creatorOnly && 'creator-only', approved && 'approved'].filter(Boolean).join(', ');

function describeChange(entry: JournalEntry): [action: string, fields: Fields] {
  switch (entry.change) {
    case 'put': {
      const value = entry.value ? quote(entry.value) : entry.erased ? 'Erased later.' : 'Not in this proof.';
      return [
        entry.version === 1n ? 'created' : 'changed',
        [
          ['Value', value],
          ['Rule', ruleNames(entry.rules) || NO_RULE],
        ],
      ];
    }
    case 'del':
      return ['deleted', []];
    case 'erase':
      return entry.erasedThrough === entry.number
        ? ['erased', [['Effect', 'The key and all its earlier values in the journal were removed.']]]
        : ['partly erased', [['Effect', `The key and its values up to entry ${entry.erasedThrough} were removed.`]]];
    case 'rule': {
      const rule = ruleNames(entry.rules);
      if (!rule) return ['rule removed', [['Effect', 'The journal continues to record changes.']]];
      const parties = entry.rules.approved ? `: a change needs ${entry.approvals} of ${names(entry.parties)}` : '';
      return [entry.number === 1n ? 'journal started' : 'rule set', [['Rule', rule + parties]]];
    }
  }
}

function describeEntry(entry: JournalEntry, inChain: boolean, restore?: Restore): TimelineEvent {
  const [action, fields] = describeChange(entry);
  const isApproved = entry.approvers.length > 0;
  if (inChain && entry.change !== 'rule') fields.unshift(['Key', quoteKey(entry.key)]);
  if (entry.proposer.length > 0) fields.push(['Proposed by', party(entry.proposer, entry.proposerOrganization)]);
  fields.push(
    [isApproved ? 'Last approver' : 'Author', party(entry.author, entry.organization)],
    isApproved ? ['Approved by', names(entry.approvers)] : ['Approvals', NO_APPROVALS],
    ['Committed', `${time(entry.hlc)}, at revision ${entry.revision}`],
    ...restoreFields(entry, restore),
  );
  if (inChain) fields.push(['Hash', hex(entry.hash)]);
  return { kind: entry.change, title: `Entry ${entry.number}: ${action}`, fields };
}

/** A long erasure takes several entries, of which only the last is complete. */
export function countChanges(entries: JournalEntry[]): string {
  const of = (change: JournalEntry['change']) => entries.filter((entry) => entry.change === change).length;
  const partial = entries.filter((entry) => entry.change === 'erase' && entry.erasedThrough < entry.number).length;
  const counts = [count(of('put'), 'write'), count(of('del'), 'deletion'), count(of('erase') - partial, 'erasure')];
  if (partial > 0) counts.push(count(partial, 'partial erasure'));
  const removals = entries.filter((entry) => entry.change === 'rule' && !ruleNames(entry.rules)).length;
  if (of('rule') > removals) counts.push(count(of('rule') - removals, 'rule change'));
  if (removals > 0) counts.push(count(removals, 'rule removal'));
  return counts.join(', ');
}

/** Places each restore between the entries, where the proof shows its position. */
function listEvents({ key, fromStart, toEnd, entries }: JournalSection, restore?: Restore): TimelineEvent[] {
  const events: TimelineEvent[] = [];
  const point = restore && !isImport(restore) ? restore.point : undefined;
  const addRestore = (state: string) => {
    const effect = `The cluster continued from ${state}. Any later changes in the earlier cluster are missing here.`;
    events.push({ kind: 'restore', title: 'Restore', fields: [['Effect', effect]] });
  };
  const addRestoresBetween = (before?: JournalEntry, after?: JournalEntry) => {
    if (!point || before?.beforeRestore === false) return;
    const skipped = (after?.beforeRestore ? after.revision : point.lastRevision) - (before?.revision ?? 0n);
    if (skipped >= MIN_SKIPPED_REVISIONS) addRestore('a state whose time this proof does not show');
    if (!after?.beforeRestore) addRestore(restoredState(point));
  };
  entries.forEach((entry, i) => {
    if (i > 0 || fromStart) addRestoresBetween(entries[i - 1], entry);
    events.push(describeEntry(entry, !key, restore));
  });
  if (toEnd) addRestoresBetween(entries.at(-1));
  return events;
}

export function describeSection(section: JournalSection, restore?: Restore): Timeline {
  const { prefix, key, fromStart, toEnd, entries } = section;
  const isWhole = fromStart && toEnd;
  const [first, last] = [entries[0]!, entries.at(-1)!];
  const summary = [`It has ${countChanges(entries)}.`];
  if (isWhole)
    summary.push(
      `It runs from the start of the journal${key ? ` of ${quoteKey(prefix)}` : ''} to the time of the proof.`,
    );
  if (!fromStart) summary.push(`The proof does not cover what came before entry ${first.number}.`);
  if (!toEnd)
    summary.push(`The proof does not cover what came after entry ${last.number}, which may not be the newest.`);
  if (key) summary.push('Entries are numbered across the whole journal, so those of one key can skip numbers.');
  if (!key && first !== last) summary.push(`Entries ${first.number} to ${last.number} form an unbroken hash chain.`);
  if (!key) summary.push(`Entry ${last.number}${toEnd ? ' was the newest, and' : ''} has the hash ${hex(last.hash)}.`);
  summary.push(`The last change shown is entry ${last.number} (${describeChange(last)[0]}), at ${time(last.hlc)}.`);
  const subject = key ? `history of ${quoteKey(key)}` : `journal of ${quoteKey(prefix)}`;
  return { title: `${isWhole ? 'The' : 'Part of the'} ${subject}`, summary, events: listEvents(section, restore) };
}
