// The "Do something to it" tab. Each button adds steps to the scenario (docs/experiments/scenarios.md).
import type { FactOf, Party, Run, Step } from '../data';
import type { Lab } from '../lab';
import { defaultLie, hasWrite, readToLieAbout, requestsAfter } from '../model/betrayal';
import { stepToLoseVotes } from '../model/lost_votes';
import type { Replica, World } from '../model/world';
import { called, isReplica, nameOf, voterOf } from '../model/words';
import { h } from './dom';
import type { Child } from './dom';
import type { Choice } from './stage';

const LINES: [name: string, fault: string][] = [
  ['Cut', 'cut'],
  ['Slow', 'delay=300ms'],
  ['Lossy', 'drop=0.5'],
  ['Repair', 'drop=0'],
];

const VALUES = [
  ['soup', 'pizza', 'sushi', 'tacos', 'curry', 'salad', 'pasta'],
  ['white', 'red', 'green', 'blue', 'pink', 'black'],
  ['A', 'B', 'C', 'D', 'E', 'F'],
];

const group = (name: string, ...controls: Child[]): HTMLElement =>
  h('div', { class: 'group', role: 'group', 'aria-label': name }, h('h3', {}, name), controls);

function select(
  name: string,
  label: string,
  options: [value: string, text: string][],
  chosen?: string,
): HTMLSelectElement {
  return h(
    'select',
    { name, 'aria-label': label },
    options.map(([value, text]) => h('option', { value, selected: value === chosen }, text)),
  );
}

/** Suggests a value that no client has written in this run, in the style of the first one that was written. */
function unusedValue({ facts }: Run): string {
  const used = facts.flatMap((fact) => (fact.what === 'asks' && fact.verb === 'put' ? [fact.value] : []));
  const [first = '10:00'] = used;
  if (/^\d+:\d\d$/.test(first)) return `${String((10 + used.length) % 24)}:00`;
  if (/^\d+$/.test(first)) return String(100 * (used.length + 1));
  return (
    VALUES.find((values) => values.includes(first))?.find((value) => !used.includes(value)) ??
    `v${String(used.length + 1)}`
  );
}

class Actions {
  constructor(
    private readonly lab: Lab,
    private readonly world: World,
  ) {}

  private label(text: string, about: Party): string {
    return `${nameOf(this.world.run, about)}: ${text.toLowerCase()}`;
  }

  /** The client requests after the playback position. Empty on real processes, where an action comes after them all. */
  private get comingRequests(): FactOf<'asks'>[] {
    const { playback, real } = this.lab;
    return playback && !real ? requestsAfter(playback.show.run, playback.show.timeAt(playback.at)) : [];
  }

  private button(text: string, about: Party, steps: () => Step[]): HTMLElement {
    return h(
      'button',
      {
        class: 'act',
        name: text,
        click: () => {
          void this.lab.act(this.label(text, about), steps());
        },
      },
      text,
    );
  }

  private step(text: string, about: Party, key: string, value: string): HTMLElement {
    return this.button(text, about, () => [{ key, value }]);
  }

  /** Returns the controls for connection faults: the other end, the direction, and a button for each fault. */
  lines(who: Party, to?: Party): HTMLElement {
    const { run } = this.world;
    const end = isReplica(who) ? String(voterOf(who)) : 'clients';
    const others = [...Array(run.n).keys()].filter((id) => String(id) !== end);
    const peer = select(
      'peer',
      'Other end of the connection',
      [
        [others.join(','), isReplica(who) ? 'to all other replicas' : 'to all replicas'],
        ...others.map((id): [string, string] => [String(id), `to replica ${String(id)}`]),
      ],
      to === undefined ? undefined : String(voterOf(to)),
    );
    const way = select(
      'way',
      'Direction',
      isReplica(who)
        ? [
            ['both', 'both ways'],
            ['out', 'outgoing only'],
            ['in', 'incoming only'],
          ]
        : [
            ['out', 'requests'],
            ['in', 'replies'],
            ['both', 'both ways'],
          ],
    );
    const steps = (fault: string): Step[] => [
      ...(way.value === 'in' ? [] : [{ key: 'net', value: `${end} -> ${peer.value} ${fault}` }]),
      ...(way.value === 'out' ? [] : [{ key: 'net', value: `${peer.value} -> ${end} ${fault}` }]),
    ];
    return group(
      isReplica(who) ? 'Its connections' : 'All client connections',
      peer,
      way,
      h('br'),
      LINES.map(([name, fault]) => this.button(name, who, () => steps(fault))),
      isReplica(who) && this.canSplit && this.loseVotes(voterOf(who), peer),
    );
  }

  /** False on real processes, which have no `split` step, and with twins, since a split must give each a side. */
  private get canSplit(): boolean {
    const { run } = this.world;
    return !this.lab.real && run.twins.length === 0 && run.n > 1;
  }

  private loseVotes(id: number, peer: HTMLSelectElement): HTMLElement {
    const { run, view } = this.world;
    const button = this.button('Lose votes', id, () => [
      stepToLoseVotes(run.n, id, peer.value.split(',').map(Number), view),
    ]);
    button.title = 'Drop only votes, in both directions, until the next view change';
    return button;
  }

  /** Returns the controls that partition replica `id`, and the ticked replicas and clients, from all others. */
  private partition(id: number): Child {
    const { run, people, split, links } = this.world;
    const others = [...[...Array(run.n).keys()].filter((other) => other !== id), ...people.keys()].map((party) => ({
      word: isReplica(party) ? String(party) : nameOf(run, party),
      box: h('input', { type: 'checkbox', name: `side-${String(party)}`, 'aria-label': nameOf(run, party) }),
    }));
    const side = (isTicked: boolean): string[] =>
      others.filter(({ box }) => box.checked === isTicked).map(({ word }) => word.toLowerCase());
    const partition = this.button('Partition', id, () => [
      { key: 'split', value: `${[id, ...side(true)].join(',')} | ${side(false).join(',')}` },
    ]);
    const controls = group(
      'Partition the network. On its side:',
      others.map(({ word, box }) => h('label', { class: 'side' }, box, word)),
      h('br'),
      partition,
      (split !== '' || links.size + this.world.lostVotes.length > 0) &&
        this.step('Heal the network', id, 'net', 'heal'),
    );
    controls.addEventListener('change', () => partition.toggleAttribute('disabled', side(false).length === 0));
    return controls;
  }

  /**
   * Makes a replica Byzantine. In the playground, if it lies to clients and no request follows, a read is added for it
   * to lie about. A write is never added; a notice asks the user for one.
   */
  private async betray(id: number, behaviour: string, steps: Step[]): Promise<void> {
    const { lab, comingRequests } = this;
    const { run } = this.world;
    const isPlayground = lab.current?.name === 'playground';
    const lies = behaviour === 'lie-to-clients';
    const reads = isPlayground && lies && comingRequests.length === 0 ? readToLieAbout(run) : [];
    await lab.act(this.label('Turn traitor', id), steps, reads);
    if (isPlayground && !lies && !hasWrite(run, comingRequests) && lab.notice === '')
      lab.update({ notice: 'No write follows. To see what the traitor does with one, choose a person and write.' });
  }

  private betrayal(id: number, replica: Replica): HTMLElement {
    const { run } = this.world;
    const how = select(
      'behaviour',
      'What the traitor does',
      this.lab.behaviours.map(({ name, plain }) => [name, `${name}: ${plain}`]),
      defaultLie(replica, hasWrite(run, this.comingRequests)),
    );
    const whom = select(
      'whom',
      'Accomplice or victim',
      [...Array(run.n).keys()]
        .filter((other) => other !== id)
        .map((other) => [String(other), `replica ${String(other)}`]),
    );
    const chosen = (): Lab['behaviours'][number] | undefined =>
      this.lab.behaviours.find(({ name }) => name === how.value);
    const explain = (): void => {
      whom.hidden = chosen()?.needsReplica !== true;
      how.title = `${how.value}: ${chosen()?.what ?? ''}`;
    };
    how.addEventListener('change', explain);
    explain();
    const steps = (): Step[] => {
      const argument = chosen()?.needsReplica ? whom.value : chosen()?.example;
      const own = { key: 'fault', value: `${String(id)} byzantine ${how.value}${argument ? `=${argument}` : ''}` };
      return chosen()?.hasFriend
        ? [own, { key: 'fault', value: `${whom.value} byzantine ${how.value}=${String(id)}` }]
        : [own];
    };
    const click = (): void => {
      void this.betray(id, how.value, steps());
    };
    return group(
      'Make it a traitor',
      how,
      whom,
      h('button', { class: 'act', name: 'Turn traitor', click }, 'Turn traitor'),
      replica.lies !== '' && this.step('Make honest again', id, 'fault', `${String(id)} none`),
    );
  }

  replica(replica: Replica): Child {
    const id = voterOf(replica.id);
    const step = (text: string, key: string, words = ''): HTMLElement =>
      this.step(text, id, key, `${String(id)} ${words}`.trim());
    const clock = replica.skew
      ? step('Fix its clock', 'clock', 'mend')
      : [step('Clock 5 s behind', 'clock', 'offset=-5s'), step('Clock 5 s ahead', 'clock', 'offset=5s')];
    if (this.world.run.model === 'none') return group('Its machine', clock);
    if (replica.dead)
      return group(
        'Its machine',
        step('Restart', 'restart'),
        replica.disk !== 'lost' && step('Erase its disk', 'lose-disk'),
      );
    return [
      group(
        'Its machine',
        step('Crash', 'kill'),
        step('Freeze for 1 s', 'pause', '1s'),
        clock,
        step('Erase its disk', 'lose-disk'),
        replica.disk ? step('Repair its disk', 'disk', 'mend') : step('Fill its disk', 'disk', 'full'),
      ),
      this.world.run.n > 1 && [this.betrayal(id, replica), this.lines(id), this.canSplit && this.partition(id)],
    ];
  }

  person(id: Party): Child {
    const { run } = this.world;
    if (!this.world.people.has(id)) return this.lines(id);
    const name = called(run, id).toLowerCase();
    const key =
      run.facts.flatMap((fact) => (fact.what === 'asks' && fact.key !== '' ? [fact.key] : []))[0] ?? 'meeting';
    const locks = this.lab.lesson?.stage === 'store';
    const freeze = locks ? '5' : '3'; // A lease of 2 s and its safety margin expire within 5 s.
    const value = h('input', {
      name: 'value',
      'aria-label': 'Value to write',
      maxlength: 16,
      size: 6,
      value: unusedValue(run),
    });
    const write = (text: string, verb: string): HTMLElement => {
      const click = (): void => {
        if (value.value.trim() === '') {
          this.lab.update({ notice: 'Type the value that you want to write.' });
          value.focus();
        } else
          void this.lab.act(this.label(text, id), [{ key: 'ask', value: `${name} ${verb} ${key} ${value.value}` }]);
      };
      return h('button', { class: 'act', name: text, click }, text);
    };
    const plainWrite = write('Write', 'put');
    value.addEventListener('keydown', (event) => {
      if (event.key === 'Enter' && !event.isComposing) plainWrite.click();
    });
    const simple = run.model === 'none';
    return [
      group(
        `As ${nameOf(run, id)}`,
        value,
        plainWrite,
        this.step('Read', id, 'ask', `${name} get ${key}`),
        !simple && this.step(`Freeze for ${freeze} s`, id, 'pause', `${name} ${freeze}s`),
        locks && [
          this.step('Take the lock', id, 'ask', `${name} lock ${key} 2s`),
          write('Write with the token', 'fenced-put'),
          this.step('Release the lock', id, 'ask', `${name} unlock`),
        ],
      ),
      !simple && this.lines(id),
    ];
  }
}

export function actionsFor(lab: Lab, world: World, { who, to }: Choice): Child {
  if (world.breach) return h('p', {}, 'The run stops here. Go back to an earlier moment to change something.');
  const actions = new Actions(lab, world);
  const replica = world.replicas.get(who);
  if (to !== undefined) return actions.lines(who, to);
  return replica ? actions.replica(replica) : actions.person(who);
}
