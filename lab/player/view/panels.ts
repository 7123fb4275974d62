// The panels below the narration: the global vote count, the comparison of futures or variants, and the settings.
import type { Future, Lab } from '../lab';
import { logicalClockOf } from '../model/logical_clocks';
import type { Show } from '../model/show';
import type { World } from '../model/world';
import { capital, counted, duration, replicas } from '../model/words';
import type { Playback } from '../playback';
import { slots, tag } from './cards';
import { byId, classes, h, refresh } from './dom';
import type { Child } from './dom';
import { verdictIcon } from './icons';

const section = (name: string, ...content: Child[]): HTMLElement => h('section', {}, h('h3', {}, name), content);

function votes(world: World, over: boolean): Child {
  const { run } = world;
  // Show the height with the most competing entries. At the end of playback, show the first contested height, if any.
  const contested = over
    ? world.votes.find((vote) => world.entries.at(vote.height).filter((entry) => entry.view === vote.view).length > 1)
    : undefined;
  const seen = [...world.replicas.values()]
    .filter((replica) => replica.view === world.view && !replica.dead)
    .map((replica) => world.table(replica));
  const table = contested
    ? world.entries.at(contested.height).filter((entry) => entry.view === contested.view)
    : (seen.sort((a, b) => b.length - a.length || (b[0]?.height ?? 0) - (a[0]?.height ?? 0))[0] ?? []);
  const view = contested?.view ?? world.view;
  const rows = [...table]
    .sort((a, b) => a.shape.localeCompare(b.shape))
    .slice(0, 3)
    .map((entry) => ({ entry, tally: world.cast(view, entry) }))
    .filter(({ tally }) => tally.size > 0);
  if (rows.length === 0 || run.n > 10) return null;
  const twice = [...Array(run.n).keys()].filter((voter) => rows.filter(({ tally }) => tally.has(voter)).length > 1);
  return section(
    `Who voted for what${view > 0 ? ` in view ${String(view)}` : ''}`,
    rows.map(({ entry, tally }) =>
      h(
        'div',
        { class: `row ${entry.shape}` },
        tag(entry.label, entry.shape),
        slots(run.n, tally),
        h(
          'span',
          { class: classes('sum', tally.size >= run.need && 'enough') },
          `${String(tally.size)}: ${tally.size >= run.need ? 'quorum' : 'no quorum'}`,
        ),
      ),
    ),
    twice.length > 0
      ? h('p', { class: 'twice' }, `${capital(replicas(twice))} voted twice.`)
      : h('p', {}, `A quorum is ${String(run.need)} of ${counted(run.n, 'vote')}.`),
  );
}

function futureRow(name: string, show: Show | undefined, current: boolean, click: () => void): HTMLElement {
  const ending = show?.ending;
  return h(
    'button',
    { name: `future ${name}`, class: 'future', 'aria-current': current && 'true', click },
    h('span', {}, name),
    ending && h('b', { class: ending.kind }, verdictIcon(ending.kind, 14), ending.result),
  );
}

/** Returns the send time of the first message whose content or delivery differs between two runs, if there is one. */
export function partingOf(one: Show, other: Show): number | undefined {
  const same = (i: number): boolean => JSON.stringify(one.run.messages[i]) === JSON.stringify(other.run.messages[i]);
  const index = [...Array(Math.max(one.run.messages.length, other.run.messages.length)).keys()].find((i) => !same(i));
  return index === undefined
    ? undefined
    : Math.min(one.run.messages[index]?.t ?? Infinity, other.run.messages[index]?.t ?? Infinity);
}

function futures(lab: Lab, playback: Playback): Child {
  const { before } = lab;
  if (before && lab.future) {
    const row = (name: string, { show }: Future): HTMLElement =>
      futureRow(name, show, playback.show === show, () => {
        if (playback.show !== show) lab.switchFuture();
      });
    const parting = partingOf(before.show, lab.future.show);
    return section(
      'Two futures',
      row('Without that change', before),
      row(lab.future.label, lab.future),
      h(
        'p',
        {},
        parting === undefined
          ? 'Both futures have exactly the same messages.'
          : `The first message that differs is sent at ${duration(parting)}.`,
      ),
    );
  }
  const variants = lab.current?.variants ?? [];
  return (
    variants.length > 1 &&
    (lab.results.size > 0 || !lab.lesson) &&
    section(
      `${String(variants.length)} variants`,
      variants.map(({ name }, i) =>
        futureRow(name, lab.results.get(i), i === lab.variant, () => {
          void lab.open(lab.chapter, i, false);
        }),
      ),
    )
  );
}

function settings(lab: Lab, show: Show): Child {
  const slider = lab.lesson?.slider;
  if (!lab.server && lab.data.mode !== 'site') return null;
  const now = slider ? lab.future?.set[slider.path] : undefined;
  if (slider && (lab.results.size > 0 || now !== undefined)) {
    const shown = h('output', {}, now ?? 'try it');
    const input = h('input', {
      name: 'slider',
      type: 'range',
      min: 0,
      max: slider.values.length - 1,
      value: Math.max(0, slider.values.indexOf(now ?? '')),
      'aria-label': slider.label,
    });
    input.addEventListener('input', () => {
      shown.textContent = slider.values[input.valueAsNumber] ?? '';
    });
    input.addEventListener('change', () => {
      void lab.setAnew(slider.path, shown.textContent ?? '');
    });
    return section(slider.label, h('div', { class: 'slider' }, input, shown));
  }
  const pick = (text: string, pressed: boolean, path: string, value: string): HTMLElement =>
    h(
      'button',
      {
        name: text,
        class: 'act',
        'aria-pressed': String(pressed),
        click: () => {
          void lab.setAnew(path, value);
        },
      },
      text,
    );
  return (
    lab.current?.name === 'playground' &&
    section(
      'The cluster',
      h(
        'div',
        { class: 'group' },
        [4, 7].map((n) => pick(`${String(n)} replicas`, show.run.n === n, 'cluster.replicas', String(n))),
        h('br'),
        pick('Tolerates traitors', show.run.model === 'byzantine', 'cluster.fault_model', 'byzantine'),
        pick('Tolerates only crashes', show.run.model === 'crash', 'cluster.fault_model', 'crash'),
      ),
    )
  );
}

export function drawPanels(lab: Lab, playback: Playback): void {
  const { show } = playback;
  const { run } = show;
  const world = show.worldAt(playback.at);
  const open = !lab.asking && !lab.chosen;
  refresh(
    byId('hidden'),
    [lab.version, world.applied, playback.over],
    () =>
      open &&
      (show.lesson?.stage ?? 'replicas') === 'replicas' &&
      !logicalClockOf(show.lesson) &&
      !show.lesson?.show.includes('costs') &&
      votes(world, playback.over),
  );
  refresh(
    byId('futures'),
    [lab.version, lab.results.size],
    () => open && !lab.exercise && [futures(lab, playback), settings(lab, show)],
  );
  refresh(byId('source'), lab.version, () => [
    run.simulated
      ? `${run.model === 'none' ? 'A store without votes, for comparison' : 'The real protocol in the simulator'}, seed ${run.seed}.`
      : 'Real processes on one machine. Client messages are observed only at the replicas.',
    run.leftOut > 0 &&
      !run.story?.steps.length &&
      ` Not shown: ${run.leftOut.toLocaleString('en')} heartbeats and other messages.`,
    lab.data.mode === 'site' &&
      !lab.exercise && [
        ' This is a recording. To inject faults yourself, install LoyalKV and run ',
        h('code', {}, `loyal lab live ${lab.current?.name ?? ''}`),
        '.',
      ],
    lab.isChanged && run.hash !== '' && ` Trace hash: ${run.hash}.`,
  ]);
}
