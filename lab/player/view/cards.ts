// The content of each participant's card. If `eyes` is set, cards show only what that participant can know.
import type { Party } from '../data';
import { LABEL_MAX } from '../model/entries';
import type { Entry } from '../model/entries';
import { beliefOf } from '../model/knowledge';
import { usesTokens } from '../model/moments';
import { homeOf } from '../model/readings';
import type { Show } from '../model/show';
import { drawsTimeouts } from '../model/timeouts';
import { diskInWords, skewInWords } from '../model/trouble';
import type { Person, Replica, Tally, World } from '../model/world';
import { ascending, brief, clockFace, duration, nameOf, numberOf, voterOf } from '../model/words';
import { classes, h } from './dom';
import type { Child } from './dom';
import { icon } from './icons';
import { timer } from './timeouts';

export interface Card {
  classes: string;
  content: Child;
  /** Updates the parts that change with the run's time `t` between events, such as clocks and countdowns. */
  tick?: (t: number) => void;
}

export const tag = (label: string, shape: string, solid = false): HTMLElement =>
  h('span', { class: classes('tag', shape, solid && 'solid'), title: label }, brief(label));

/** Draws a row of `n` vote slots. Each voter always has the same slot. */
export function slots(n: number, tally: Tally, guilty: readonly number[] = []): HTMLElement {
  const slot = (voter: number): HTMLElement =>
    h(
      'span',
      {
        class: classes('slot', tally.get(voter), tally.has(voter) && guilty.includes(voter) && 'guilty'),
        'data-voter': voter,
      },
      tally.has(voter) && String(voter),
    );
  return h('span', { class: 'slots' }, [...Array(n).keys()].map(slot));
}

function storyRow(
  world: World,
  replica: Replica,
  entry: Entry,
  unmasked: boolean,
  guilty: readonly number[],
): HTMLElement {
  const { n, need } = world.run;
  if (unmasked) {
    const to = ascending(replica.told.get(entry.block) ?? []).filter((id) => !world.isTraitor(id));
    return h(
      'div',
      { class: 'row' },
      tag(entry.label, entry.shape),
      h('span', { class: 'told' }, to.length > 0 && `sent to ${to.map(numberOf).join(', ')}`),
    );
  }
  const tally = world.tally(replica, entry);
  const decided = replica.wrote.get(entry.height)?.entry === entry;
  return h(
    'div',
    { class: classes('row', entry.shape), 'data-block': entry.block },
    tag(entry.label, entry.shape),
    slots(n, tally, guilty),
    h(
      'span',
      { class: classes('count', decided && 'full'), title: `A quorum is ${String(need)} of ${String(n)} votes` },
      tally.size > 0 && `${String(tally.size)}/${String(n)}`,
    ),
  );
}

function notesOf(replica: Replica, truth: boolean, hasTimer: boolean): Child[] {
  const note = (mark: string, text: string): Child => h('div', { class: 'note' }, icon(mark, 13), h('span', {}, text));
  if (replica.dead) return [replica.disk === 'lost' && note('disk', 'its disk is lost')];
  const state = { recovering: 'catching up', diverged: 'its data has diverged', halted: 'halted' }[replica.state];
  const isSilentlyCorrupt = replica.disk.startsWith('rot') && replica.state === 'well';
  const misses = ascending(replica.misses);
  return [
    truth && replica.lies !== '' && note('lie', replica.lies),
    replica.frozen && replica.unread.length > 0 && note('ask', `${String(replica.unread.length)} unread`),
    state !== undefined && note('silence', state),
    replica.gaveUp && note('leader', replica.leader === replica.id ? 'steps down' : 'in a view change'),
    misses.length > 0 && !hasTimer && !replica.frozen && note('silence', `no heartbeat from ${misses.join(', ')}`),
    truth && replica.skew !== '' && note('clock', `clock ${skewInWords(replica.skew, replica.ahead)}`),
    replica.disk !== '' && (truth || !isSilentlyCorrupt) && note('disk', `disk ${diskInWords(replica.disk)}`),
  ];
}

export function replicaCard(show: Show, world: World, replica: Replica, eyes: Party | null): Card {
  const { run } = world;
  const truth = eyes === null || eyes === replica.id;
  const traitor = eyes === null && world.isTraitor(replica.id);
  const leads = run.model !== 'none' && !replica.dead && replica.leader === replica.id;
  const { counts, twice } = world.cause();
  const stories = world
    .table(replica)
    .filter((entry) => eyes === null || replica.offered.has(entry.block) || world.tally(replica, entry).size > 0);
  const rows = stories
    .slice(0, 2)
    .map((entry) => storyRow(world, replica, entry, traitor && stories.length > 1, eyes === null ? twice : []));
  const rowsAtLeast = run.model === 'none' ? 0 : run.n <= 4 && run.traitors.length > 0 ? 2 : 1;
  while (rows.length < rowsAtLeast) {
    rows.push(
      h(
        'div',
        { class: 'row a' },
        rows.length === 0 && [h('span', { class: 'count' }, 'votes'), slots(run.n, new Map())],
      ),
    );
  }
  const [countdown, count] = drawsTimeouts(show.lesson) ? timer(show, replica) : [];
  const face = h('span', { class: 'face' });
  const written = replica.wrote.get(world.breach?.height ?? replica.height)?.entry;
  const { value = '' } = replica;
  // If the block holds several writes and they fit, also show those that the current value overwrote.
  const fits = written?.label.endsWith(` → ${value}`) && written.label.length <= LABEL_MAX;
  const earlier = written && fits && !traitor ? written.requests.slice(0, -1) : [];
  const shape =
    written?.requests[written.requests.length - 1] === value ? written.shape : (show.entries.shapeOf(value) ?? 'a');
  const status = replica.dead
    ? [icon('crash', 14), 'dead']
    : replica.frozen
      ? [icon('freeze', 14), 'frozen']
      : traitor
        ? [icon('lie', 15), replica.caught ? 'caught' : run.twins.includes(voterOf(replica.id)) ? 'twin' : 'traitor']
        : leads && 'primary';
  return {
    classes: classes(
      'replica',
      leads && 'leader',
      traitor && 'traitor',
      truth && replica.dead && 'dead',
      truth && replica.frozen && 'frozen',
      eyes === null && counts.some((count) => count.replica === replica) && 'broke',
    ),
    content: [
      h(
        'div',
        { class: 'top' },
        h('span', {}, h('span', { class: 'word' }, 'Replica '), numberOf(replica.id)),
        h('small', {}, status, leads && icon('leader', 14)),
      ),
      show.lesson?.stage === 'clocks' && h('div', { class: 'book' }, 'clock', face),
      rows,
      h(
        'div',
        { class: 'book' },
        show.lesson?.book || (run.callers > 0 ? 'last write' : 'written'),
        h(
          'span',
          {},
          replica.stamp !== undefined && run.n > 1 && h('small', {}, `${clockFace(replica.stamp)} `),
          earlier.length > 0 && h('small', {}, `${earlier.join(' → ')} → `),
          replica.value === undefined || (traitor && (value === '' || stories.length > 1))
            ? h('span', { title: 'This run does not show the value' }, '?')
            : value === ''
              ? '–'
              : tag(value, shape, true),
        ),
      ),
      countdown,
      notesOf(replica, eyes === null, countdown !== undefined),
    ],
    tick: (t) => {
      count?.(t);
      face.textContent =
        clockFace(t + replica.ahead) + (replica.error === undefined ? '' : ` ± ${duration(replica.error)}`);
    },
  };
}

function errandLines(person: Person): [string, string] {
  const { errand, told } = person;
  if (!errand) return ['no request', 'sent yet'];
  const wish = {
    put: `asked for ${brief(errand.value, 10)}`,
    get: 'asked to read',
    lock: 'asked for the lock',
    unlock: 'releases the lock',
    sleep: 'is frozen',
  }[errand.verb];
  if (!told) return [wish, ''];
  const said =
    {
      saved: `${brief(errand.value)}: “Saved”`,
      read: `read ${brief(told.value || 'nothing', 10)}`,
      locked: 'has the lock',
      unlocked: 'released the lock',
      awake: 'is awake again',
      refused: 'was rejected',
      failed: 'gave up: failed',
      unknown: 'gave up: saved?',
    }[told.outcome] ?? told.outcome;
  return [said, `after ${duration(told.t - errand.t)}`];
}

export function personCard(show: Show, world: World, id: Party, person: Person, eyes: Party | null): Card {
  const done = ['saved', 'read', 'locked'].includes(person.told?.outcome ?? '');
  const top = h(
    'div',
    { class: 'top' },
    nameOf(world.run, id),
    h('small', {}, person.frozen ? [icon('freeze', 14), 'frozen'] : done && icon('good', 14)),
  );
  const wronged = eyes === null && world.breach?.deed?.who === id;
  const style = classes('person', done && 'done', person.frozen && 'frozen', wronged && 'broke');
  if (show.lesson?.stage === 'store') {
    const belief = beliefOf(person, usesTokens(show.run));
    const isFalse =
      eyes === null && belief.startsWith('The lock is mine') && !person.frozen && world.lock?.holder !== id;
    return {
      classes: `${style} large`,
      content: [
        top,
        h('p', { class: 'belief' }, belief && `“${belief}”`),
        isFalse && h('div', { class: 'note false' }, icon('broken', 13), 'no longer true'),
      ],
    };
  }
  const [first, second] = errandLines(person);
  const timer = h('span', {}, second);
  const home = show.lesson?.stage === 'clocks' && h('span', {}, `at replica ${String(homeOf(world.run, id))}`);
  const card = { classes: style, content: [top, h('p', {}, home, h('span', {}, first), timer)] };
  const since = person.errand?.t ?? 0;
  return person.waits
    ? {
        ...card,
        tick: (t) => {
          timer.textContent = `${person.frozen ? 'for' : 'waiting:'} ${duration(Math.max(0, t - since))}`;
        },
      }
    : card;
}

export function clientsCard(world: World, eyes: Party | null): Card {
  const { callers } = world.run;
  const wronged = eyes === null && world.breach?.deed != null && !world.people.has(world.breach.deed.who);
  return {
    classes: classes('person', wronged && 'broke'),
    content: [
      h('div', { class: 'top' }, callers === 1 ? 'A client' : `${String(callers)} clients`),
      h('p', {}, h('span', {}, 'read and write'), h('span', {}, 'continuously')),
    ],
  };
}
