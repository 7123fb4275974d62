// A replica's log, reconstructed from the messages that the replica sent and received and the blocks that it executed.
import type { Entry } from './entries';
import type { Replica, World } from './world';

export type EntryState = 'proposed' | 'prepared' | 'committed';

export interface Slot {
  /** Undefined for a committed block whose content the run does not record. */
  entry: Entry | undefined;
  state: EntryState;
}

/** Returns the replica's log entry at `height`. A Byzantine replica can show two that it has proposed or voted for. */
export function slotsAt(world: World, replica: Replica, height: number): Slot[] {
  const endorsed = world.entries.at(height).filter((entry) => replica.told.has(entry.block));
  const isBroken = world.breach?.property === 'agreement' && world.breach.height === height;
  if (world.isTraitor(replica.id) && endorsed.length > 1 && (height > replica.height || isBroken))
    return endorsed.slice(0, 2).map((entry) => ({ entry, state: 'proposed' }));
  if (height <= replica.height) return [{ entry: replica.wrote.get(height)?.entry, state: 'committed' }];
  const held = replica.accepted.get(height);
  if (!held) return [];
  const hasQuorum = world.run.model !== 'crash' && world.tally(replica, held.entry).size >= world.run.need;
  return [{ entry: held.entry, state: held.prepared || hasQuorum ? 'prepared' : 'proposed' }];
}

export const lastHeightOf = (replica: Replica): number => Math.max(replica.height, ...replica.accepted.keys());
