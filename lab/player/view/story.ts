// The text beside the stage: the lesson's question, the current sentence of the narration, and the final verdict.
import type { Lesson } from '../data';
import { ALL_VARIANTS } from '../lab';
import type { Lab } from '../lab';
import { titleOf } from '../model/chapters';
import { presentOf } from '../model/ending';
import { knowledgeOf } from '../model/knowledge';
import { nameOf } from '../model/words';
import type { Playback } from '../playback';
import { actionsFor } from './actions';
import { byId, classes, h, refresh, rich } from './dom';
import type { Child } from './dom';
import { icon, verdictIcon } from './icons';

export const choice = (name: string, text: string, first: boolean, click: () => void): HTMLElement =>
  h('button', { name, class: classes('choice', first && 'first'), click }, text);

function question(lab: Lab, lesson: Lesson): Child {
  const hands = (i: number): HTMLElement => {
    const input = h('input', {
      name: `hands-${String(i)}`,
      type: 'number',
      min: 0,
      max: 999,
      'aria-label': `Number of hands raised for answer ${String(i + 1)}`,
      placeholder: '0',
    });
    input.addEventListener('input', () => {
      lab.hands[i] = input.valueAsNumber || 0;
    });
    return input;
  };
  return [
    h('h2', {}, lesson.ask),
    lesson.options.map((option, i) =>
      h(
        'div',
        { class: 'option' },
        choice(`guess-${String(i + 1)}`, option, false, () => {
          lab.answer(i + 1);
        }),
        lab.teacher && hands(i),
      ),
    ),
    h(
      'button',
      {
        name: 'skip',
        class: 'quiet',
        click: () => {
          lab.answer(null);
        },
      },
      lab.teacher ? 'Show what happens' : 'Just show me',
    ),
  ];
}

function verdictOnGuess(lab: Lab, lesson: Lesson): Child {
  const right = lesson.options[lesson.right - 1] ?? '';
  if (lab.hands.some((count) => count > 0)) {
    return h(
      'div',
      { class: 'guess' },
      lesson.options.map((option, i) =>
        h(
          'div',
          {},
          i + 1 === lesson.right
            ? h('b', {}, `${String(lab.hands[i] ?? 0)}: ${option} `, icon('good', 14))
            : `${String(lab.hands[i] ?? 0)}: ${option}`,
        ),
      ),
    );
  }
  if (lab.guess === null) return null;
  return lab.guess === lesson.right
    ? h('div', { class: 'guess right' }, 'As you expected.')
    : h('div', { class: 'guess' }, `You expected “${lesson.options[lab.guess - 1] ?? ''}”. The answer is “${right}”.`);
}

export function summaryOf({ concept, summary }: Lesson): Child {
  return (
    summary.length > 0 &&
    h(
      'section',
      { class: 'summary' },
      h('h3', {}, concept ? `Summary: ${concept}` : 'Summary'),
      h(
        'ul',
        {},
        summary.map((line) => h('li', {}, rich(line))),
      ),
    )
  );
}

function whatNext(lab: Lab, playback: Playback): Child {
  const { current, lesson } = lab;
  if (lab.hidesAnswer)
    return choice('answer', 'Reveal the answer (R)', true, () => {
      lab.reveal();
    });
  const variants = current?.variants ?? [];
  const hasOverview = Boolean(current?.overview) && lab.data.mode !== 'report';
  // If the lesson has shown its variants side by side, do not prompt the viewer to watch each one.
  const unseen = hasOverview ? -1 : variants.findIndex((_, i) => i !== lab.variant && !lab.results.has(i));
  const isDetail = hasOverview && lab.variant !== ALL_VARIANTS;
  const isLast = (unseen < 0 || lab.variant === variants.length - 1) && !isDetail;
  const next = lab.data.chapters[lab.chapter + 1];
  const isAsked = lab.variant <= 0 || lesson?.ask !== variants[0]?.lesson?.ask;
  const asksAnew =
    variants[unseen]?.lesson?.ask !== lesson?.ask && variants[unseen]?.lesson?.ask !== variants[0]?.lesson?.ask;
  return [
    lesson && playback.show.scripted && [isAsked && verdictOnGuess(lab, lesson), isLast && summaryOf(lesson)],
    unseen >= 0 &&
      choice('variant', `Next variant: ${variants[unseen]?.name ?? ''}`, true, () => {
        void lab.open(lab.chapter, unseen, false).then(() => {
          if (asksAnew) lab.ask();
        });
      }),
    isDetail &&
      choice('overview', `Back to all ${String(variants.length)} runs`, true, () => {
        void lab.open(lab.chapter, ALL_VARIANTS, false).then(() => {
          lab.move((all) => {
            all.go(Infinity);
          });
        });
      }),
    next &&
      lab.data.mode !== 'report' &&
      choice('next', `Next: ${titleOf(next)}`, unseen < 0 && !isDetail, () => {
        void lab.start(lab.chapter + 1);
      }),
    h(
      'button',
      {
        name: 'again',
        class: 'quiet',
        click: () => {
          playback.go(0, true);
          lab.update();
        },
      },
      'Watch again',
    ),
  ];
}

function tabs(lab: Lab): Child {
  const tab = (name: string, text: string, doing: boolean): HTMLElement =>
    h(
      'button',
      {
        name,
        'aria-pressed': String(lab.doing === doing),
        click: () => {
          lab.update({ doing });
        },
      },
      text,
    );
  return (
    lab.server !== null &&
    lab.chosen?.to === undefined &&
    h('div', { class: 'tabs' }, tab('knows', 'What it knows', false), tab('do', 'Do something to it', true))
  );
}

/** The notes usually give the answer away, so the projector shows them only on request. */
function notesButton(lab: Lab): Child {
  const text = lab.lesson?.notes ?? '';
  if (!lab.teacher || text === '') return null;
  const click = (): void => {
    lab.update({ showsNotes: !lab.showsNotes });
  };
  return h(
    'button',
    { name: 'notes', class: 'quiet', click },
    `${lab.showsNotes ? 'Hide' : 'Show'} teaching notes (N)`,
  );
}

/** Returns the text to show beside the stage, and its CSS class. */
function saying(lab: Lab, playback: Playback): [string, string] {
  const { show, at } = playback;
  if (lab.asking) return [lab.lesson?.scene ?? '', 'scene'];
  if (lab.eyes !== null) return [knowledgeOf(show.worldAt(at), lab.eyes), 'eyes'];
  if (playback.over && lab.real && !show.run.breach)
    return [`${presentOf(show.worldAt(at))} Click a replica or a person to make something happen.`, ''];
  if (playback.over && lab.hidesAnswer) return [lab.lesson?.ask ?? '', 'end'];
  return playback.over ? [show.ending.say, 'end'] : [show.beatAt(at)?.say ?? 'Nothing has happened yet.', ''];
}

export function drawStory(lab: Lab, playback: Playback): void {
  const { show } = playback;
  const { chosen, lesson } = lab;
  const world = show.worldAt(playback.at);
  const [text, style] = saying(lab, playback);
  const doing = chosen !== null && lab.doing;
  byId('story').classList.toggle('doing', doing);
  byId('say').className = style;
  refresh(byId('say'), [text, style], () => [
    style === 'end' && h('h2', { class: show.ending.kind }, verdictIcon(show.ending.kind, 22), show.ending.head),
    h('p', {}, rich(text)),
  ]);
  // Rebuild the controls only when a state that affects them changes, because the user may be using them.
  const replica = chosen && world.replicas.get(chosen.who);
  const reasons = doing
    ? [replica?.dead, replica?.lies, replica?.skew, replica?.disk, world.breach]
    : [playback.over, lab.results.size, lab.hidesAnswer];
  refresh(
    byId('choices'),
    [
      lab.chapter,
      lab.variant,
      lab.asking,
      lab.teacher,
      lab.real,
      chosen,
      lab.doing,
      lab.future?.clicks.length,
      show.scripted,
      reasons,
    ],
    () => {
      if (lab.asking && lesson) return question(lab, lesson);
      if (!chosen) return playback.over && !lab.real && !lab.exercise && whatNext(lab, playback);
      return [
        tabs(lab),
        doing && actionsFor(lab, world, chosen),
        !doing &&
          playback.over &&
          !lab.real &&
          choice('truth', 'Reveal the truth', true, () => {
            if (lesson?.eyes) playback.go(0, true);
            lab.choose(null);
          }),
        doing &&
          h(
            'button',
            {
              name: 'close',
              class: 'quiet',
              click: () => {
                lab.choose(null);
              },
            },
            'Close',
          ),
      ];
    },
  );
  refresh(byId('notes'), [lab.teacher, lab.showsNotes, lesson?.notes], () => notesButton(lab));
  const notes = lab.teacher && lab.showsNotes ? (lesson?.notes ?? '') : '';
  refresh(byId('teaching'), notes, () => notes !== '' && h('p', { class: 'notes' }, rich(notes)));
  refresh(byId('notice'), lab.notice, () => lab.notice);
  const verb = matchMedia('(hover: none)').matches ? 'Tap' : 'Click';
  refresh(byId('eyes'), [lab.eyes, lab.asking, lab.chapter], () =>
    lab.eyes !== null && !lab.asking
      ? [
          h('span', {}, 'You see only what ', h('b', {}, nameOf(show.run, lab.eyes)), ' sees.'),
          h(
            'button',
            {
              name: 'reveal',
              click: () => {
                lab.choose(null);
              },
            },
            'Reveal the truth',
          ),
        ]
      : !lab.asking &&
        `You see everything. ${verb} anyone to see what they know${lab.server ? ', or to make trouble' : ''}.`,
  );
}
