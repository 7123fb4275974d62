// Describes in a sentence what one replica or client knows, based only on the messages that it sent and received.
import { CLIENTS } from '../data';
import type { Party } from '../data';
import { bestStory, votersInWords } from './narrator';
import type { Person, Replica, World } from './world';
import { counted, nameOf, quoted, replicas } from './words';

/** Returns the first-person text on a client's card in the lessons on locks, such as "The lock is mine." */
export function beliefOf(person: Person, tokens: boolean): string {
  const { errand, told } = person;
  if (told?.outcome === 'refused') return 'I lost the lock. I must start over.';
  if (told?.outcome === 'saved') return `${errand?.value ?? ''} is saved.`;
  if (person.token === 0) return errand?.verb === 'lock' && person.waits ? 'I am waiting for the lock.' : '';
  const mine = `The lock is mine.${tokens ? ` Token ${String(person.token)}.` : ''}`;
  if (errand?.verb === 'put') return `${mine} I’ll write ${errand.value}.`;
  return person.read === '' ? mine : `${mine} I read ${person.read}.`;
}

function ofPerson(world: World, name: string, person: Person): string {
  const { run } = world;
  if (person.frozen) return `${name}’s machine is frozen. When it resumes, **it will seem as if no time has passed.**`;
  if (person.token > 0) return `${name} acquired the lock, but **cannot tell whether it has expired since then.**`;
  if (!person.errand) return `${name} has not sent a request yet.`;
  if (person.waits) {
    const heard = person.equalAnswers;
    if (heard > 0 && heard < run.equal)
      return `${name} has ${heard === 1 ? '1 reply' : `${String(heard)} replies`} and needs ${String(run.equal)} that match, because **a Byzantine replica can send a false reply.**`;
    return heard > 0
      ? `${name} has enough matching replies.`
      : `${name} has sent a request, and hears nothing back. **A lost message, a slow network and a dead replica all look the same from here.**`;
  }
  const { outcome = '', value = '' } = person.told ?? {};
  if (outcome === 'unknown')
    return `${name} has given up. **The request may have taken effect, may do so later, or may never do so.**`;
  if (outcome === 'failed' || outcome === 'refused') return `${name} knows that the request had no effect.`;
  if (outcome !== 'saved' && outcome !== 'read') return `${name} is not waiting for anything.`;
  const enough =
    run.equal > 1
      ? ` **${String(run.equal)} matching replies (f + 1) include one from an honest replica.**`
      : ' **In this cluster, a client trusts a single reply.**';
  return `${name} was told ${outcome === 'read' ? quoted(value || 'nothing') : '“saved”'}.${enough}`;
}

function ofReplica(world: World, name: string, replica: Replica): string {
  if (replica.dead) return `${name} has crashed. **The others notice only that its messages have stopped.**`;
  if (replica.frozen) return `${name} is frozen, and **will not know that when it wakes up.**`;
  if (world.isTraitor(replica.id))
    return `${name} is Byzantine, a traitor. **To the others it looks like any other replica.**`;
  if (replica.state === 'halted') return `${name} detected something that should be impossible, and has halted.`;
  if (replica.state !== 'well')
    return `${name} knows that it is missing data. It will not vote until it has caught up.`;
  const silent =
    replica.misses.size > 0
      ? ` It hears nothing from ${replicas(replica.misses)}: **it cannot tell whether the cause is a crash, a delay or a cut connection.**`
      : '';
  if (replica.gaveUp)
    return replica.leader === replica.id
      ? `${name} has stepped down as primary, and waits for the new view.${silent}`
      : `${name} has asked for a view change. The new primary needs such a request from a quorum.${silent}`;
  if (world.run.model === 'none')
    return replica.value
      ? `${name} holds ${quoted(replica.value)}, because that write has the newest timestamp.`
      : `${name} holds nothing yet.`;
  const entry = bestStory(world, replica);
  const tally = entry ? world.tally(replica, entry) : undefined;
  if (!entry || !tally || entry.height <= replica.height || tally.size === 0) {
    if (replica.value === undefined) return `${name} has committed entries that this run does not show.${silent}`;
    return replica.value
      ? `${name} has committed ${quoted(replica.value)}.${silent || ' **From its point of view, everything is fine.**'}`
      : `${name} has committed no write yet.${silent}`;
  }
  const sees = `${name} has ${counted(tally.size, 'vote')} for ${quoted(entry.label)} (${votersInWords([...tally.keys()], replica.id)}), and a quorum is ${String(world.run.need)}.`;
  return (
    sees +
    (silent ||
      (tally.size < world.run.need
        ? ' **It has to wait, and cannot know why the other votes are missing.**'
        : ' The entry is prepared, and the replica waits for a quorum of commit votes.'))
  );
}

export function knowledgeOf(world: World, id: Party): string {
  const name = nameOf(world.run, id);
  const person = world.people.get(id);
  const replica = world.replicas.get(id);
  if (person) return ofPerson(world, name, person);
  if (replica) return ofReplica(world, name, replica);
  return id === CLIENTS
    ? `Clients see only their own requests and replies. They accept a result after ${world.run.equal > 1 ? `${String(world.run.equal)} matching replies` : 'one reply'}.`
    : '';
}
