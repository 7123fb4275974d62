// Formats names, lists and numbers for the narration. In a sentence, **double asterisks** mark bold text.
import { CLIENTS, FIRST_CLIENT, FIRST_TWIN, STORE } from '../data';
import type { Party, Run } from '../data';

export const isReplica = (id: Party): boolean => id < STORE;
export const isPerson = (id: Party): boolean => id >= FIRST_CLIENT;
/** Returns the replica ID that a vote counts for. A twin signs with its replica's key, so both are one voter. */
export const voterOf = (id: Party): number => id % FIRST_TWIN;
export const numberOf = (id: Party): string => (id >= FIRST_TWIN ? `${voterOf(id)}′` : String(id));
export const personIndex = (run: Run, id: Party): number => id - FIRST_CLIENT - run.callers;

export function nameOf(run: Run, id: Party): string {
  if (isReplica(id)) return `Replica ${numberOf(id)}`;
  if (id === STORE) return 'The store';
  return id === CLIENTS ? 'A client' : (run.people[personIndex(run, id)] ?? 'A client');
}

/** Like nameOf(), but for the middle of a sentence: only the names of people stay capitalized. */
export function called(run: Run, id: Party): string {
  return isPerson(id) ? nameOf(run, id) : nameOf(run, id).toLowerCase();
}

export function listed(words: readonly string[]): string {
  return words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} and ${words[words.length - 1] ?? ''}`;
}

export const ascending = (ids: Iterable<number>): number[] => [...new Set(ids)].sort((a, b) => a - b);
export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns, for example, "replica 2" or "replicas 1 and 2". */
export function replicas(ids: Iterable<Party>): string {
  const all = ascending(ids);
  return `replica${all.length === 1 ? '' : 's'} ${listed(all.map(numberOf))}`;
}

export function counted(count: number, thing: string): string {
  return `${count.toLocaleString('en')} ${thing}${count === 1 ? '' : 's'}`;
}

export function duration(ms: number): string {
  const size = Math.abs(ms);
  if (size >= 3_600_000) return `${String(Math.round(size / 360_000) / 10)} h`;
  return size < 999.5 ? `${String(Math.round(size))} ms` : `${String(Math.round(size / 100) / 10)} s`;
}

/** Prepares text from a run for a sentence. A word joiner after each asterisk keeps `**` from being rendered as bold. */
export const literal = (text: string): string => text.replaceAll('*', '*\u2060');
export const quoted = (text: string): string => `“${literal(text)}”`;

export const brief = (text: string, most = 8): string => {
  const letters = Array.from(text);
  return letters.length > most ? `${letters.slice(0, most - 1).join('')}…` : text;
};

/** Formats a wall clock reading. The arbitrary offset of 60 s keeps a slow clock from showing a negative time. */
export const clockFace = (ms: number): string => `${((60_000 + ms) / 1000).toFixed(3)} s`;
