// The state of a run after some of its moments: the global state, and each participant's local state. Moments cannot be
// undone, so rewinding replays them into a new World.
import { CLIENTS, FIRST_CLIENT, FIRST_TWIN } from '../data';
import type { Breach, Fact, FactOf, Party, Place, Run } from '../data';
import type { Entries, Entry } from './entries';
import { affects, lostVotesOf } from './lost_votes';
import type { LostVotes } from './lost_votes';
import type { Flight, Moment } from './moments';
import { isReplica, voterOf } from './words';

export interface Vote extends Place {
  voter: number;
  view: number;
  sure?: Place | undefined;
}
/** Maps each voter to its vote for one entry: 'plain' is a prepare vote, and 'solid' is a commit vote. */
export type Tally = Map<number, 'plain' | 'solid'>;

/** The entries that a replica has accepted, by height. The replica may have committed some of them since. */
class AcceptedEntries extends Map<number, { entry: Entry; view: number; prepared: boolean }> {
  /** Applies a message that the replica sent, or that it received in view `view`. */
  note(flight: Flight, entry: Entry | undefined, view: number, sent: boolean): void {
    const held = this.get(flight.height);
    if (flight.kind === 'NEW-VIEW' && flight.view >= view) {
      for (const height of this.keys()) if (height > flight.height) this.delete(height);
      if (held?.entry !== entry) this.delete(flight.height);
      return;
    }
    const isOwnVote = sent && flight.kind === 'VOTE';
    const isFirstProposal = flight.kind === 'PROPOSE' && flight.view === view && held?.view !== view;
    if (entry && (isOwnVote || isFirstProposal))
      this.set(entry.height, { entry, view: flight.view, prepared: held?.entry === entry && held.prepared });
    // A replica sends a commit vote for what it has prepared, and the vote covers all earlier entries.
    for (const [height, slot] of isOwnVote ? this : []) if (height <= (flight.sure?.height ?? 0)) slot.prepared = true;
  }
}

export class Replica {
  dead = false;
  frozen = false;
  /** The messages that arrived while the replica was frozen. It processes them when it wakes up. */
  unread: Flight[] = [];
  /** The replica's Byzantine behaviour in plain words (`lies`) and in scenario syntax (`fault`). Empty if honest. */
  lies = '';
  fault = '';
  caught = false;
  state = 'well';
  view = 0;
  leader = 0;
  gaveUp = false;
  misses = new Set<number>();
  skew = '';
  ahead = 0;
  error: number | undefined;
  disk = '';
  votes: Vote[] = [];
  offered = new Set<string>();
  /** For each block, the participants to which this replica has sent a proposal or a vote for it. */
  told = new Map<string, Set<Party>>();
  accepted = new AcceptedEntries();
  height = 0;
  /** The blocks that the replica has reported executing, by height, each with the replica's `value` after it. */
  wrote = new Map<number, { entry: Entry | undefined; view: number; value: string | undefined }>();
  /** The value of the replica's last change. Undefined if that change may be in a block that the run does not record. */
  value: string | undefined = '';
  stamp: number | undefined;

  constructor(readonly id: Party) {}

  /** Moves the replica's state to `height`, which may lie before or beyond the blocks that it has reported. */
  reach(height: number): void {
    if (height === this.height) return;
    this.height = height;
    this.value = height === 0 ? '' : this.wrote.get(height)?.value;
  }
}

export class Person {
  /** The client's latest request (`errand`), and its result once there is one (`told`). */
  errand: FactOf<'asks'> | undefined;
  told: FactOf<'told'> | undefined;
  /** For each distinct reply to the latest request, the replicas that sent it. */
  answers = new Map<string, Set<Party>>();
  /** The fencing token of the lock that this client assumes it holds, or 0. The lock may have expired since. */
  token = 0;
  read = '';

  get waits(): boolean {
    return this.errand !== undefined && this.told === undefined;
  }
  get frozen(): boolean {
    return this.waits && this.errand?.verb === 'sleep';
  }
  get equalAnswers(): number {
    return Math.max(0, ...[...this.answers.values()].map((from) => from.size));
  }
}

export class World {
  readonly replicas = new Map<Party, Replica>();
  readonly people = new Map<Party, Person>();
  /** All votes that were sent, whether or not they arrived. No participant has this global view. */
  readonly votes: Vote[] = [];
  readonly links = new Map<string, FactOf<'link'>>();
  /** The highest view that any honest replica has entered. */
  view = 0;
  leader = 0;
  lock: FactOf<'lock'> | undefined;
  value = '';
  wroteAt = 0;
  split = '';
  lostVotes: LostVotes[] = [];
  breach: Breach | undefined;
  applied = 0;
  /** For each view, the entries that were proposed or voted for in it. */
  private readonly open = new Map<number, Set<Entry>>();

  constructor(
    readonly run: Run,
    readonly entries: Entries,
  ) {
    const ids = [...Array(run.n).keys()].flatMap((id) => (run.twins.includes(id) ? [id, FIRST_TWIN + id] : [id]));
    for (const id of ids) this.replicas.set(id, new Replica(id));
    for (const [index] of run.people.entries()) this.people.set(FIRST_CLIENT + run.callers + index, new Person());
  }

  apply(moment: Moment): void {
    this.applied += 1;
    if (moment.type === 'fact') this.note(moment.fact);
    else if (moment.type === 'breach') this.breach = moment.breach;
    else if (moment.type === 'send') this.send(moment.flight);
    else if (moment.flight.r !== null) this.arrive(moment.flight);
  }

  // ---- Queries

  isTraitor(id: Party): boolean {
    return Boolean(this.replicas.get(id)?.lies) || (isReplica(id) && this.run.twins.includes(voterOf(id)));
  }

  link(from: Party, to: Party): FactOf<'link'> | undefined {
    const end = (id: Party): string => String(isReplica(id) ? voterOf(id) : CLIENTS);
    const lost = this.lostVotes.find((each) => each.view === this.view && affects(each, from, to));
    return this.links.get(`${end(from)}>${end(to)}`) ?? lost?.link;
  }

  /**
   * Returns the competing entries at the height that the replica's card shows. That is the height of an agreement
   * violation, or else the next height that the replica has to commit, or else the last one that it committed.
   */
  table(replica: Replica): Entry[] {
    const broken =
      this.breach?.property === 'agreement' && replica.wrote.has(this.breach.height) ? this.breach.height : 0;
    const ahead = [...(this.open.get(replica.view) ?? [])].filter((entry) => entry.height > replica.height);
    const height = broken || (ahead.length > 0 ? Math.min(...ahead.map((entry) => entry.height)) : replica.height);
    const done = replica.wrote.get(height);
    const stories = [...(this.open.get(done?.view ?? replica.view) ?? [])].filter((entry) => entry.height === height);
    if (done?.entry && !stories.includes(done.entry)) stories.push(done.entry);
    return stories.sort((a, b) => a.shape.localeCompare(b.shape));
  }

  /** Returns the votes for `entry` that the replica has received or cast itself. */
  tally(replica: Replica, entry: Entry): Tally {
    const alone = this.entries.at(entry.height).every((other) => other === entry || other.view !== entry.view);
    const follows = (place: Place): boolean =>
      alone || (replica.offered.has(place.block) && replica.offered.has(entry.block));
    return tallyOf(replica.votes, replica.wrote.get(entry.height)?.view ?? replica.view, entry, follows);
  }

  /** Returns all votes for `entry` that were sent in `view`, whether or not they arrived. */
  cast(view: number, entry: Entry): Tally {
    const alone = this.entries.at(entry.height).every((other) => other === entry || other.view !== entry.view);
    return tallyOf(this.votes, view, entry, () => alone);
  }

  /**
   * Explains an agreement violation. `counts` has each conflicting entry, a replica that committed it, and the voters
   * that this replica counted. `twice` lists the replicas that voted for both entries in one view.
   */
  cause(): { counts: { replica: Replica; entry: Entry; voters: number[] }[]; twice: number[] } {
    const counts: ReturnType<World['cause']>['counts'] = [];
    for (const id of this.breach?.property === 'agreement' ? this.breach.replicas : []) {
      const replica = this.replicas.get(id);
      const entry = replica?.wrote.get(this.breach?.height ?? 0)?.entry;
      if (replica && entry && !counts.some((count) => count.entry === entry)) {
        counts.push({ replica, entry, voters: [...this.tally(replica, entry).keys()] });
      }
    }
    const [one, other] = counts;
    // A correct replica may vote for another entry in a later view.
    const isSameView = one && other && one.entry.view === other.entry.view;
    return { counts, twice: isSameView ? one.voters.filter((voter) => other.voters.includes(voter)) : [] };
  }

  // ---- Messages

  /** In the crash fault model, a new primary's NEW-VIEW is its vote for the entry that the view starts from. */
  private isImpliedVote({ kind, refused }: Flight): boolean {
    return kind === 'NEW-VIEW' && refused !== true && this.run.model === 'crash';
  }

  private send(flight: Flight): void {
    const sender = this.replicas.get(flight.from);
    const isVote = flight.kind === 'VOTE';
    if (sender && this.isImpliedVote(flight)) for (const { votes } of [sender, this]) votes.push(voteOf(flight));
    if (flight.refused !== true) sender?.accepted.note(flight, this.entries.get(flight.block), sender.view, true);
    if (!sender || flight.refused === true || (!isVote && flight.kind !== 'PROPOSE')) return;
    const entry = this.entries.get(flight.block);
    if (entry) this.open.set(flight.view, (this.open.get(flight.view) ?? new Set<Entry>()).add(entry));
    // For a block's own primary, only proposals count as `told`, because its votes may go to other replicas.
    if (!isVote || (entry?.view ?? flight.view) % this.run.n !== voterOf(sender.id))
      sender.told.set(flight.block, (sender.told.get(flight.block) ?? new Set<Party>()).add(flight.to));
    if (!this.isTraitor(sender.id) && flight.view > sender.view)
      this.enter(sender, flight.view, flight.view % this.run.n);
    if (!isVote) sender.offered.add(flight.block);
    // In the crash fault model, a proposal also counts as the primary's vote.
    if (isVote || this.run.model === 'crash') {
      const vote = voteOf(flight);
      sender.votes.push(vote);
      this.votes.push(vote);
    }
  }

  private arrive(flight: Flight): void {
    const person = this.people.get(flight.to);
    if (person?.waits && (flight.plain === 'answer' || flight.plain === 'value')) {
      person.answers.set(flight.block, (person.answers.get(flight.block) ?? new Set<Party>()).add(flight.from));
    }
    const receiver = this.replicas.get(flight.to);
    if (!receiver || flight.refused === true) return;
    if (receiver.frozen) {
      receiver.unread.push(flight);
      return;
    }
    receiver.accepted.note(flight, this.entries.get(flight.block), receiver.view, false);
    if (this.isImpliedVote(flight)) receiver.votes.push(voteOf(flight));
    if (flight.kind === 'PROPOSE' || flight.kind === 'BLOCKS') receiver.offered.add(flight.block);
    if (flight.kind === 'VOTE' || (flight.kind === 'PROPOSE' && this.run.model === 'crash'))
      receiver.votes.push(voteOf(flight));
  }

  // ---- Facts

  private note(fact: Fact): void {
    const replica = this.replicas.get(fact.who);
    if (fact.what === 'link') {
      const key = `${String(fact.who)}>${String(fact.to)}`;
      if (fact.fault === '') this.links.delete(key);
      else this.links.set(key, fact);
    } else if (fact.what === 'healed') this.heal(fact.part);
    else if (fact.what === 'split') this.noteSplit(fact);
    else if (fact.what === 'lock') this.lock = fact;
    else if (fact.what === 'asks' || fact.what === 'told') this.noteErrand(fact);
    else if (replica) this.noteOf(replica, fact);
  }

  private noteSplit(fact: FactOf<'split'>): void {
    const lost = lostVotesOf(fact, this.run.n);
    if (lost) this.lostVotes.push(lost);
    else this.split = fact.fault;
  }

  private heal(part: 'links' | 'all'): void {
    this.links.clear();
    this.split = '';
    this.lostVotes = [];
    for (const replica of part === 'all' ? this.replicas.values() : []) {
      Object.assign(replica, { lies: '', fault: '', skew: '', disk: '', ahead: 0 });
    }
  }

  private noteErrand(fact: FactOf<'asks'> | FactOf<'told'>): void {
    const person = this.people.get(fact.who);
    if (!person) return;
    if (fact.what === 'told') {
      person.told = fact;
      person.token = fact.outcome === 'refused' ? 0 : fact.token;
      if (fact.outcome === 'read') person.read = fact.value;
      return;
    }
    Object.assign(person, { errand: fact, told: undefined, answers: new Map() });
  }

  /** Erases a crashed replica's state. Once every replica has lost its log, the cluster restarts empty in view 0. */
  private loseUnsyncedData(replica: Replica): void {
    Object.assign(replica, emptyDisk(), { view: 0, leader: 0 });
    if ([...this.replicas.values()].some((each) => each.height + each.accepted.size > 0)) return;
    this.open.clear();
    Object.assign(this, { view: 0, leader: 0, value: '' });
  }

  private enter(replica: Replica, view: number, leader: number): void {
    Object.assign(replica, { view, leader, gaveUp: false });
    if (view > this.view && !this.isTraitor(replica.id)) Object.assign(this, { view, leader });
  }

  private write(replica: Replica, fact: FactOf<'wrote'>): void {
    const height = fact.height ?? replica.height + 1;
    replica.reach(height - 1);
    // Only the report of a known block can say that it changed nothing.
    const value = fact.value ?? (fact.block === undefined ? undefined : replica.value);
    replica.wrote.set(height, { entry: this.entries.get(fact.block ?? ''), view: replica.view, value });
    replica.reach(height);
    replica.stamp = fact.stamp;
    if (!this.isTraitor(replica.id)) Object.assign(this, { value: fact.value ?? this.value, wroteAt: fact.t });
  }

  private noteOf(replica: Replica, fact: Fact): void {
    switch (fact.what) {
      case 'wrote':
        this.write(replica, fact);
        break;
      case 'reached':
        replica.reach(fact.height);
        break;
      case 'entered':
        this.enter(replica, fact.view, fact.leader);
        break;
      case 'gave-up':
        replica.gaveUp = true;
        break;
      case 'state':
        if (replica.state === 'recovering' && fact.state === 'well' && replica.disk.startsWith('rot'))
          replica.disk = '';
        replica.state = fact.state;
        break;
      case 'flipped':
        replica.value = fact.value;
        break;
      case 'clock':
        Object.assign(replica, { ahead: fact.ahead, error: fact.error });
        break;
      case 'skew':
        Object.assign(replica, { skew: fact.fault ?? '', ahead: fact.ms ?? 0 });
        break;
      case 'lies':
        Object.assign(replica, { lies: fact.plain ?? '', fault: fact.fault ?? '' });
        break;
      case 'pause':
        replica.frozen = !replica.dead;
        break;
      case 'crash':
        Object.assign(replica, { dead: true, frozen: false, unread: [], gaveUp: false, misses: new Set() });
        if (this.run.without === 'sync') this.loseUnsyncedData(replica);
        break;
      case 'restart':
        Object.assign(replica, {
          dead: false,
          disk: ['lost', 'rolled back'].includes(replica.disk) ? '' : replica.disk,
        });
        break;
      case 'replaced':
        Object.assign(replica, { lies: '', fault: '', skew: '', disk: '', caught: false, dead: false, frozen: false });
        // What the old machine reported says nothing about the new one, which may have reported later blocks already.
        for (const height of replica.wrote.keys()) if (height <= fact.height) replica.wrote.delete(height);
        if (replica.height <= fact.height) Object.assign(replica, emptyDisk(), { value: undefined });
        break;
      case 'misses':
        if (fact.silent) replica.misses.add(fact.peer);
        else replica.misses.delete(fact.peer);
        break;
      case 'disk':
        replica.disk = fact.fault ?? '';
        if (replica.disk === 'lost') Object.assign(replica, emptyDisk());
        break;
      case 'wake':
        replica.frozen = false;
        for (const flight of replica.unread.splice(0)) this.arrive(flight);
        break;
      case 'proof': {
        const culprit = this.replicas.get(fact.culprit);
        if (culprit) culprit.caught = true;
        break;
      }
      default:
    }
  }
}

function emptyDisk(): Partial<Replica> {
  return { votes: [], height: 0, value: '', wrote: new Map(), accepted: new AcceptedEntries() };
}

function voteOf({ from, view, height, block, sure }: Flight): Vote {
  return { voter: voterOf(from), view, height, block, sure };
}

/** Counts the votes for `entry` in `view`. A vote for a later block counts too if that block `follows` from `entry`. */
function tallyOf(votes: readonly Vote[], view: number, entry: Entry, follows: (place: Place) => boolean): Tally {
  const covers = (place: Place): boolean =>
    place.block === entry.block || (place.height > entry.height && follows(place));
  const tally: Tally = new Map();
  for (const vote of votes) {
    if (vote.view !== view) continue;
    if (vote.sure && covers(vote.sure)) tally.set(vote.voter, 'solid');
    else if (!tally.has(vote.voter) && covers(vote)) tally.set(vote.voter, 'plain');
  }
  return tally;
}

export const solidOf = (tally: Tally): number[] =>
  [...tally].flatMap(([voter, how]) => (how === 'solid' ? [voter] : []));
