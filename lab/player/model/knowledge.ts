// What one of them knows, in a sentence: from what that one sent, heard and counted, and nothing else.
import { CLIENTS } from '../data';
import type { Party } from '../data';
import { bestStory, votersInWords } from './narrator';
import type { Person, Replica, World } from './world';
import { counted, nameOf, quoted, replicas } from './words';

/** What a person would say, where locks are the lesson. */
export function beliefOf(person: Person, tokens: boolean): string {
  const { errand, told } = person;
  if (told?.outcome === 'refused') return 'I lost the lock. I start again.';
  if (told?.outcome === 'saved') return `${errand?.value ?? ''} is saved.`;
  if (person.token === 0) return errand?.verb === 'lock' && person.waits ? 'I wait for the lock.' : '';
  const mine = `The lock is mine.${tokens ? ` Token ${String(person.token)}.` : ''}`;
  if (errand?.verb === 'put') return `${mine} Now write ${errand.value}.`;
  return person.read === '' ? mine : `${mine} I read ${person.read}.`;
}

function ofPerson(world: World, name: string, person: Person): string {
  const { run } = world;
  if (person.frozen)
    return `${name} knows nothing: the machine stands still. When it goes on, **no time will have passed.**`;
  if (person.token > 0) return `${name} believes to hold the lock, and **cannot see whether that is still true.**`;
  if (!person.errand) return `${name} has not asked anything yet.`;
  if (person.waits) {
    const heard = person.equalAnswers;
    if (heard > 0 && heard < run.equal)
      return `${name} has ${counted(heard, 'answer')} and needs ${String(run.equal)} equal ones: **one may be a lie.**`;
    return heard > 0
      ? `${name} has enough answers.`
      : `${name} has asked, and hears nothing. **Lost, slow, or dead? From here it all looks the same.**`;
  }
  const { outcome = '', value = '' } = person.told ?? {};
  if (outcome === 'unknown') return `${name} has given up. **It may be saved, or not, or later.**`;
  if (outcome === 'failed' || outcome === 'refused') return `${name} knows that it was not done.`;
  if (outcome !== 'saved' && outcome !== 'read') return `${name} waits for nothing.`;
  const enough =
    run.equal > 1
      ? ` **${String(run.equal)} equal answers are enough, unless ${String(run.equal)} replicas lie.**`
      : ' **One answer is believed.**';
  return `${name} was told ${outcome === 'read' ? quoted(value || 'nothing') : '“saved”'}.${enough}`;
}

function ofReplica(world: World, name: string, replica: Replica): string {
  if (replica.dead) return `${name} is dead. **To the others it looks like any silence.**`;
  if (replica.frozen) return `${name} stands still, and **will not know that it did.**`;
  if (world.isTraitor(replica.id)) return `${name} lies. **To the others it looks like any replica.**`;
  if (replica.state === 'halted') return `${name} has seen what cannot be, and has stopped itself.`;
  if (replica.state !== 'well')
    return `${name} knows that it lacks something. It does not vote until it has caught up.`;
  const silent =
    replica.misses.size > 0
      ? ` It hears nothing from ${replicas(replica.misses)}: **dead, slow or cut off? It cannot tell.**`
      : '';
  if (replica.gaveUp) return `${name} has given up on its leader. Alone it decides nothing.${silent}`;
  if (world.run.model === 'none')
    return replica.value
      ? `${name} holds ${quoted(replica.value)}: by the clocks that is the newest.`
      : `${name} holds nothing yet.`;
  const entry = bestStory(world, replica);
  const tally = entry ? world.tally(replica, entry) : undefined;
  if (!entry || !tally || entry.height <= replica.height || tally.size === 0) {
    return replica.value
      ? `${name} wrote ${quoted(replica.value)}.${silent || ' **From here, everything is in order.**'}`
      : `${name} has heard of nothing to write.${silent}`;
  }
  const sees = `${name} sees ${String(tally.size)} of ${String(world.run.need)} votes for ${quoted(entry.label)}: ${votersInWords([...tally.keys()], replica.id)}.`;
  return (
    sees +
    (silent ||
      (tally.size < world.run.need
        ? ' **It must wait: it cannot know why the others are missing.**'
        : ' It waits to hear that the others saw them, too.'))
  );
}

export function knowledgeOf(world: World, id: Party): string {
  const name = nameOf(world.run, id);
  const person = world.people.get(id);
  const replica = world.replicas.get(id);
  if (person) return ofPerson(world, name, person);
  if (replica) return ofReplica(world, name, replica);
  return id === CLIENTS
    ? `Clients see their own questions and answers. They believe ${counted(world.run.equal, 'equal answer')}.`
    : '';
}
