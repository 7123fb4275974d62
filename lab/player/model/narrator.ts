// Generates the narration for runs without a scripted one. Every number in it comes from the state on the screen.
import type { Fact, FactOf, Party } from '../data';
import type { Entry } from './entries';
import type { Flight, Moment } from './moments';
import type { Beat } from './pace';
import { diskInWords, troubleSentence } from './trouble';
import type { Sentence } from './trouble';
import { solidOf } from './world';
import type { Replica, World } from './world';
import {
  ascending,
  called,
  capital,
  counted,
  duration,
  isReplica,
  listed,
  nameOf,
  quoted,
  replicas,
  voterOf,
} from './words';

/** Describes the execution of a block that writes no value. The keys are the block labels of `message_summary.cpp`. */
const DEEDS = new Map([
  ['read', 'executes the read'],
  ['retry', 'commits the retry, but does not execute it a second time'],
  ['delete', 'deletes the key'],
  ['lease', 'grants the lease'],
  ['lock', 'handles the lock request'],
  ['unlock', 'revokes the lease'],
  ['empty', 'commits an empty block'],
  ['large', 'executes the request'],
  ['other', 'executes the request'],
]);

/** Returns true if the message is a Byzantine replica's reply that no honest replica also sent. */
export function isFalseAnswer(world: World, flight: Flight): boolean {
  const lies = /lie-to-clients|wrong-execution|stale-reads/.test(world.replicas.get(flight.from)?.fault ?? '');
  return (
    lies &&
    ['answer', 'value'].includes(flight.plain) &&
    !world.run.messages.some((other) => other.block === flight.block && !world.run.traitors.includes(other.from))
  );
}

/** Lists the voters as `self` sees them, such as "1, 2 and itself". */
export function votersInWords(voters: readonly number[], self: Party): string {
  const others = ascending(voters)
    .filter((voter) => voter !== voterOf(self))
    .map(String);
  return listed(others.length < voters.length ? [...others, 'itself'] : others);
}

/** Returns the entry on the replica's card for which the replica has counted the most votes. */
export function bestStory(world: World, replica: Replica): Entry | undefined {
  return world.table(replica).sort((a, b) => world.tally(replica, b).size - world.tally(replica, a).size)[0];
}

export function wishInWords(errand: FactOf<'asks'>): string {
  if (errand.verb === 'put') return `sends a request to write ${quoted(errand.value)}`;
  if (errand.verb === 'sleep') return `**freezes** for ${duration(errand.ms)}`;
  return { get: 'sends a read request', lock: 'requests the lock', unlock: 'releases the lock' }[errand.verb];
}

class Narrator {
  private readonly said = new Set<string>();
  /** Counts client requests and skipped parts of the run. A routine event is narrated only once after each. */
  private stretch = 0;
  private askedAt = 0;

  constructor(
    private readonly world: World,
    private readonly moments: readonly Moment[],
  ) {}

  tell(moment: Moment, index: number): Sentence | null {
    if (moment.type === 'fact') return this.ofFact(moment.fact, index);
    return moment.type === 'send'
      ? (this.ofLie(moment.flight) ?? this.ofLoss(moment.flight) ?? this.ofMessage(moment.flight))
      : null;
  }

  private isNew(...key: (string | number)[]): boolean {
    const text = key.join(' ');
    return !this.said.has(text) && Boolean(this.said.add(text));
  }

  private ofLie(flight: Flight): Sentence | null {
    const { world } = this;
    const name = nameOf(world.run, flight.from);
    if (flight.refused)
      return this.isNew('junk', flight.from)
        ? [`${name} sends a message that is garbled or has a bad signature. **The receiver discards it.**`, 'lie']
        : null;
    if (isFalseAnswer(world, flight)) {
      return this.isNew('false', flight.from, this.stretch)
        ? [
            `**${name} lies** to ${called(world.run, flight.to)}: its reply is false, and no honest replica will confirm it.`,
            'lie',
          ]
        : null;
    }
    if (
      !['PROPOSE', 'VOTE'].includes(flight.kind) ||
      !world.isTraitor(flight.from) ||
      this.said.has(`lie ${String(flight.view)}`)
    )
      return null;
    const stories = new Map<Entry, Party[]>();
    for (const other of world.run.messages) {
      const entry = world.entries.get(other.block);
      const same =
        voterOf(other.from) === voterOf(flight.from) && other.kind === flight.kind && other.view === flight.view;
      if (entry && same && isReplica(other.from) && other.height === flight.height)
        stories.set(entry, [...(stories.get(entry) ?? []), other.to]);
    }
    if (stories.size < 2 || !this.isNew('lie', flight.view)) return null;
    if (flight.kind === 'PROPOSE') this.isNew('offer', this.stretch, flight.view);
    const told = [...stories].slice(0, 3);
    const contents = new Set(told.map(([entry]) => entry.requests.join('\n')));
    const difference = contents.size === 1 ? ' The blocks hold the same request, but have different timestamps.' : '';
    return flight.kind === 'VOTE'
      ? [`**${name} votes twice:** for ${listed(told.map(([entry]) => quoted(entry.label)))}.`, 'lie']
      : [
          `**${name} equivocates.** For the same log position, it proposes ${told.map(([entry, to]) => `${quoted(entry.label)} to ${replicas(to)}`).join(', and ')}.${difference}`,
          'lie',
        ];
  }

  private ofLoss(flight: Flight): Sentence | null {
    const { world } = this;
    const link = world.link(flight.from, flight.to);
    if (flight.r !== null || (!link && !world.split) || !this.isNew('lost', link?.t ?? -1)) return null;
    return [
      `A message from ${called(world.run, flight.from)} to ${called(world.run, flight.to)} **is lost.** Neither of them knows that.`,
    ];
  }

  private ofMessage(flight: Flight): Sentence | null {
    const { run } = this.world;
    const name = nameOf(run, flight.from);
    const value = quoted(this.world.entries.get(flight.block)?.label ?? flight.says);
    switch (flight.plain) {
      case 'offer':
        return this.isNew('offer', this.stretch, flight.view)
          ? [
              `${name} is the primary. It proposes ${value === quoted('retry') ? 'the retried requests' : value} for the next log position.`,
            ]
          : null;
      case 'vote':
        return flight.from !== flight.view % run.n && this.isNew('vote', flight.view)
          ? [
              `Each backup replica that receives the proposal sends a ${run.model === 'crash' ? 'vote' : 'prepare vote'}. An honest replica votes **once per log position** in a view.`,
            ]
          : null;
      case 'sure':
        return this.isNew('sure')
          ? [
              `With a **quorum** of ${String(run.need)} prepare votes, the entry is prepared. The replica then sends a commit vote, which is drawn solid.`,
            ]
          : null;
      case 'again':
        return this.isNew('again', this.stretch)
          ? [`${name} has no reply yet, and retries at every replica.${this.standstill()}`, 'silence']
          : null;
      case 'dismiss':
      case 'doubt':
        return this.isNew('dismiss', flight.view > this.world.view + 1 ? 'far' : flight.view)
          ? [`${name} ${this.complaint(flight)}.${this.standstill()}`, 'silence']
          : null;
      case 'lead':
        return this.isNew('view', flight.view) && flight.view % run.n === voterOf(flight.from)
          ? this.newLeader(flight.from, flight.t)
          : null;
      case 'show':
        return flight.says && this.isNew('show', this.stretch)
          ? ['The replicas exchange the blocks that they are missing.']
          : null;
      case 'refusal':
        return this.isNew('refusal', flight.says) ? [`${name} rejects the request: ${quoted(flight.says)}.`] : null;
      case 'heartbeat':
        return this.isNew('heartbeat')
          ? ['The primary sends **heartbeats.** Each one restarts the timeout of the replica that receives it.']
          : null;
      case 'copy':
        return this.isNew('copy', this.stretch)
          ? [`${name} replicates the write to the others, without consensus.`]
          : null;
      default:
        return null;
    }
  }

  private complaint({ from, view, plain }: Flight): string {
    if (voterOf(from) === (view - 1) % this.world.run.n)
      return 'cannot make progress as primary, and **asks for a view change**';
    return plain === 'doubt'
      ? '**suspects the primary,** and asks the others whether they do too'
      : '**asks for a view change** to replace the primary';
  }

  private newLeader(leader: Party, t: number): Sentence {
    const since = Math.max(this.world.wroteAt, this.askedAt);
    const waited = [...this.world.people.values()].some((person) => person.waits) || this.world.run.callers > 0;
    return [
      `${waited ? `Nothing was committed for ${duration(t - since)}. ` : ''}The view change completes: **${replicas([leader])} is the new primary.**`,
      'leader',
    ];
  }

  /** Explains why no quorum has formed: how many votes have arrived, and which are missing. Returns '' if unknown. */
  private standstill(): string {
    const { world } = this;
    const living = [...world.replicas.values()].filter((replica) => !replica.dead && !world.isTraitor(replica.id));
    const counts = living.flatMap((replica) => {
      const entry = bestStory(world, replica);
      return entry && entry.height > replica.height ? [{ replica, tally: world.tally(replica, entry) }] : [];
    });
    const best = counts.sort((a, b) => b.tally.size - a.tally.size)[0];
    if (!best || best.tally.size === 0) return '';
    const solid = best.tally.size >= world.run.need;
    const voters = solid ? solidOf(best.tally) : [...best.tally.keys()];
    if (voters.length === 0 || voters.length >= world.run.need) return '';
    const missing = [...world.replicas.values()].flatMap((other) => {
      const why = this.whySilent(other, best.replica);
      return voters.includes(voterOf(other.id)) || why === '' ? [] : [`${replicas([other.id])} (${why})`];
    });
    return missing.length > 0
      ? ` Only ${String(voters.length)} of the ${String(world.run.need)} required ${solid ? 'commit ' : ''}votes ${voters.length === 1 ? 'has' : 'have'} arrived. Missing: ${listed(missing)}.`
      : '';
  }

  private whySilent(other: Replica, listener: Replica): string {
    if (other.dead || other.frozen) return other.dead ? 'crashed' : 'frozen';
    if (this.world.isTraitor(other.id)) return 'Byzantine';
    const link = this.world.link(other.id, listener.id) ?? this.world.link(listener.id, other.id);
    if (link) return link.cut ? 'cut off' : 'bad connection';
    return other.disk ? `its disk ${diskInWords(other.disk)}` : '';
  }

  private ofFact(fact: Fact, index: number): Sentence | null {
    const { world } = this;
    const name = nameOf(world.run, fact.who);
    switch (fact.what) {
      case 'wrote':
        return this.ofWrite(fact);
      case 'told':
        return this.ofAnswer(fact);
      case 'dropped':
        return [
          `${name} discards ${quoted(fact.value)}, because **its timestamp is older** than that of ${quoted(fact.kept)}.`,
          'clock',
        ];
      case 'entered':
        return fact.view > 0 && !world.isTraitor(fact.who) && this.isNew('view', fact.view)
          ? this.newLeader(fact.leader, fact.t)
          : null;
      case 'proof':
        return this.isNew('proof', fact.culprit)
          ? [
              `${name} now has **evidence that ${replicas([fact.culprit])} is Byzantine:** it signed something that no honest replica would sign.`,
              'proof',
            ]
          : null;
      case 'timeout':
        return this.isNew('dismiss', fact.view + 1)
          ? [
              `${name} has had no heartbeat for ${duration(fact.ms)}. **Its timeout fires,** and it suspects the primary.`,
              'silence',
            ]
          : null;
      case 'state': {
        const words = {
          halted: 'detects something that should be impossible, and **halts**',
          recovering: 'knows that it is missing data, and catches up before it votes',
          diverged: 'has noticed that its data differs from the other replicas’ data',
        }[fact.state];
        return words !== undefined && this.isNew('state', fact.who, fact.state) ? [`${name} ${words}.`] : null;
      }
      default:
    }
    if (!this.isNew(fact.what, fact.t) || (fact.what === 'skip' && this.followsSkip(index))) return null;
    const group = this.moments
      .slice(index)
      .flatMap((moment) =>
        moment.type === 'fact' && moment.t === fact.t && moment.fact.what === fact.what ? [moment.fact] : [],
      );
    if (fact.what === 'asks' || fact.what === 'skip') this.stretch += 1;
    if (fact.what !== 'asks') return troubleSentence(world, group);
    this.askedAt = fact.t;
    const wishes = group.flatMap((each) =>
      each.what === 'asks' ? [`${nameOf(world.run, each.who)} ${wishInWords(each)}`] : [],
    );
    return [`${listed(wishes)}.`, fact.verb === 'sleep' ? 'freeze' : 'ask'];
  }

  private followsSkip(index: number): boolean {
    const before = this.moments
      .slice(0, index)
      .filter((moment) => moment.type === 'send' || (moment.type === 'fact' && moment.fact.what === 'skip'))
      .pop();
    return before?.type === 'fact';
  }

  private ofWrite(fact: FactOf<'wrote'>): Sentence | null {
    const { world } = this;
    const replica = world.replicas.get(fact.who);
    if (!replica || world.isTraitor(fact.who)) return null;
    const name = nameOf(world.run, fact.who);
    if (fact.stamp !== undefined)
      return this.isNew('stamp', this.stretch)
        ? [`${name} stamps ${quoted(fact.value ?? '')} with its own clock, and keeps it.`]
        : null;
    // Skip the sentence if the replica's card has already moved on to the next entry.
    const entry = replica.wrote.get(fact.height ?? 0)?.entry;
    if (
      !entry ||
      !world.table(replica).includes(entry) ||
      !this.isNew('wrote', world.run.callers > 0 ? this.stretch : entry.block)
    )
      return null;
    const tally = world.tally(replica, entry);
    const solid = solidOf(tally);
    const deed = world.entries.shapeOf(entry.label) ? undefined : DEEDS.get(entry.label);
    const writes = `**${deed ?? `commits ${quoted(entry.label)}`}.**`;
    if (solid.length >= world.run.need)
      return [
        `${name} counts ${counted(solid.length, 'commit vote')} (${votersInWords(solid, fact.who)}), and ${writes}`,
        'votes',
      ];
    const oneRound = world.run.model === 'crash' || world.run.without === 'second-round';
    if (!oneRound && tally.size === world.run.n)
      return [
        `${name} has prepare votes from all ${String(tally.size)} replicas. On this **fast path** it skips the second round, and ${writes}`,
        'votes',
      ];
    if (oneRound && tally.size >= world.run.need)
      return [
        `${name} counts ${counted(tally.size, 'vote')} (${votersInWords([...tally.keys()], fact.who)}), and ${writes}`,
        'votes',
      ];
    return [`${name} learns from another replica that a quorum has voted, and ${writes}`];
  }

  private ofAnswer(fact: FactOf<'told'>): Sentence | null {
    const name = nameOf(this.world.run, fact.who);
    const count = Math.min(this.world.run.equal, this.world.people.get(fact.who)?.equalAnswers ?? 0);
    const gets = `${name} gets ${count > 1 ? `${String(count)} matching replies` : 'the reply'}:`;
    switch (fact.outcome) {
      case 'saved':
        return [`${gets} **saved.**`, 'good'];
      case 'read':
        return [
          `Enough replicas send ${name} the same value: **${fact.value === '' ? 'nothing' : quoted(fact.value)}.**`,
          'good',
        ];
      case 'locked':
        return [`${name} has the lock, with fencing token ${String(fact.token)}.`, 'good'];
      case 'awake':
        return [`**${name} wakes up,** unaware that any time has passed.`, 'wake'];
      case 'refused':
        return [`${gets} **rejected** (${fact.value === 'fenced' ? 'the token is too old' : quoted(fact.value)}).`];
      case 'unknown':
        return [`${name} times out, and **cannot know whether the request took effect.**`, 'silence'];
      case 'failed':
        return [
          `${name} times out. ${capital(this.world.people.get(fact.who)?.errand?.verb === 'get' ? 'no reply arrived' : 'the request definitely had no effect')}.`,
          'silence',
        ];
      default:
        return null;
    }
  }
}

/** Returns the generated narration from moment `first` on. `world` must be new: this applies every moment to it. */
export function beatsByRule(world: World, moments: readonly Moment[], first: number): Beat[] {
  const narrator = new Narrator(world, moments);
  const beats: Beat[] = [];
  for (const [index, moment] of moments.entries()) {
    world.apply(moment);
    const sentence = index < first ? null : narrator.tell(moment, index);
    if (sentence) beats.push({ index, say: sentence[0], mark: sentence[1], start: 0 });
  }
  return beats;
}
