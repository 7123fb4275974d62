// Describes injected faults, and their removal, in sentences for the narration.
import { CLIENTS } from '../data';
import type { Fact, FactOf, Party, Run } from '../data';
import { lostVotesOf, VOTES_LOST } from './lost_votes';
import type { World } from './world';
import { ascending, capital, counted, duration, listed, replicas } from './words';

export type Sentence = [say: string, mark?: string];

export function linkInWords(link: FactOf<'link'>): string {
  if (link.cut) return 'cut';
  if (link.fault === VOTES_LOST) return VOTES_LOST;
  const words = [
    link.drop > 0 ? `${String(Math.round(link.drop * 100))}% lost` : '',
    link.delay > 0 ? `+${duration(link.delay)}` : '',
  ];
  return words.filter(Boolean).join(', ') || 'unreliable';
}

function splitSentence(run: Run, fact: FactOf<'split'>): Sentence {
  const pairs = lostVotesOf(fact, run.n)?.pairs.map((pair) => pair.join('–'));
  if (pairs)
    return [
      `**Votes are lost** on the connection${pairs.length > 1 ? 's' : ''} ${listed(pairs)}, until the next view change.`,
      'cut',
    ];
  return [`The network **is partitioned:** ${fact.fault.split(/ \w+=/)[0]?.replaceAll("'", '′') ?? ''}.`, 'cut'];
}

function linksSentence(run: Run, links: readonly FactOf<'link'>[]): Sentence {
  const [first] = links;
  if (!first) return [''];
  const ends = (ids: Party[], all: string): string => (ascending(ids).length === run.n ? all : replicas(ids));
  const from = links.map((link) => link.who);
  const to = links.map((link) => link.to);
  const mutual = links.every((link) => links.some((back) => back.who === link.to && back.to === link.who));
  let what = `Messages from ${ends(from, 'all replicas')} to ${ends(to, 'all replicas')}`;
  if (first.who === CLIENTS) what = mutual ? 'Requests and replies' : `Requests to ${ends(to, 'the replicas')}`;
  else if (first.to === CLIENTS) what = `Replies from ${ends(from, 'the replicas')}`;
  else if (mutual && links.length === run.n * (run.n - 1)) what = 'All messages between replicas';
  else if (mutual) {
    const others = ascending(links.filter((link) => link.who === first.who).map((link) => link.to));
    what = `Messages between ${replicas(from.filter((id) => !others.includes(id)))} and ${replicas(others)}`;
  }
  if (first.fault === '') return [`${what} get through again.`, 'good'];
  if (first.cut) return [`${what} **no longer get through.**`, 'cut'];
  const how = [
    first.delay > 0 ? `take up to ${duration(first.delay)} longer` : '',
    first.drop > 0 ? `are lost ${String(Math.round(first.drop * 100))}% of the time` : '',
  ].filter(Boolean);
  return [`${what} **${listed(how) || 'are no longer reliable'}.**`, 'cut'];
}

export function skewInWords(fault: string, ahead: number): string {
  if (fault.startsWith('freeze')) return 'has stopped';
  return fault.startsWith('drift')
    ? 'runs at the wrong speed'
    : `is ${duration(ahead)} ${ahead < 0 ? 'behind' : 'ahead'}`;
}

export function diskInWords(fault: string): string {
  const words: Record<string, string> = {
    lost: 'is lost',
    full: 'is full',
    slow: 'is slow',
    rot: 'is corrupt',
    'rolled back': 'is rolled back',
  };
  return words[fault.split('=')[0] ?? ''] ?? 'fails';
}

/** Returns one sentence for `facts`, which must have the same kind and time, or null if that kind is not narrated. */
export function troubleSentence(world: World, facts: readonly Fact[]): Sentence | null {
  const [fact] = facts;
  if (!fact) return null;
  const whom = replicas(facts.map((each) => each.who));
  const who = capital(whom);
  const verb = (one: string, many: string): string => (whom.startsWith('replicas') ? many : one);
  switch (fact.what) {
    case 'crash':
      return [`**${who} ${verb('crashes', 'crash')}.** The others are not notified.`, 'crash'];
    case 'restart':
      return [
        `${who} ${verb('restarts with whatever is on its disk', 'restart with whatever is on their disks')}.`,
        'wake',
      ];
    case 'pause':
      return [`**${who} ${verb('freezes', 'freeze')}** for ${duration(fact.ms)}.`, 'freeze'];
    case 'wake':
      return [`${who} ${verb('wakes', 'wake')} up, unaware that any time has passed.`, 'wake'];
    case 'lies':
      return fact.plain === undefined
        ? [`${who} ${verb('is', 'are')} honest again.`, 'good']
        : [
            `**${who} ${verb('becomes Byzantine,** a traitor: it', 'become Byzantine,** traitors: each')} ${fact.plain}.`,
            'lie',
          ];
    case 'skew':
      return [
        `The clock of ${whom} ${fact.fault === undefined ? 'is correct again' : `**${skewInWords(fact.fault, fact.ms ?? 0)}**`}.`,
        'clock',
      ];
    case 'disk':
      return [
        `The disk of ${whom} ${fact.fault === undefined ? 'works again' : `**${diskInWords(fact.fault)}**`}.`,
        'disk',
      ];
    case 'link':
      return linksSentence(
        world.run,
        facts.flatMap((each) => (each.what === 'link' ? [each] : [])),
      );
    case 'split':
      return splitSentence(world.run, fact);
    case 'replaced':
      return [`**A new machine with a new key replaces ${whom}.**`, 'good'];
    case 'healed':
      return [
        fact.part === 'all' ? 'All faults are cleared, but crashed replicas stay down.' : 'The network works again.',
        'good',
      ];
    case 'skip':
      return [
        fact.messages === undefined
          ? 'The recording of messages stops here.'
          : `The player skips ${counted(fact.messages, 'message')}.`,
      ];
    default:
      return null;
  }
}
