// The panels of an exercise: its goal, the hints, and the verdicts with the rule off and on.
import type { Exercise } from '../data';
import type { Future, Lab } from '../lab';
import { titleOf } from '../model/chapters';
import { objectionTo, RULES, verdictOf } from '../model/exercise';
import { Show } from '../model/show';
import { capital } from '../model/words';
import type { Playback } from '../playback';
import { byId, classes, h, refresh, rich } from './dom';
import type { Child } from './dom';
import { verdictIcon } from './icons';
import { choice, summaryOf } from './story';

/** The variants of every exercise (lab/plan/exercise_table.h). */
const ATTEMPT = 0;
const SOLUTION = 1;
const SOLUTION_WITH_RULE = 2;

/** The replay of each schedule with the rule on; null while the server computes it. */
const replays = new WeakMap<Future, Show | Error | null>();
/** The number of hints that the student has asked for in each exercise. */
const hintsShown = new Map<Exercise, number>();

const quiet = (name: string, text: string, click: () => void): HTMLElement =>
  h('button', { name, class: 'quiet', click }, text);

async function replayWithRuleOn(lab: Lab, future: Future): Promise<void> {
  const { lesson } = lab;
  replays.set(future, null);
  try {
    const run = await lab.runOf(lab.chapter, ATTEMPT, { ...future.set, 'cluster.without': 'none' }, future.clicks);
    const isOpen = verdictOf(run).kind === 'open';
    replays.set(future, isOpen ? new Error(`${capital(run.reasons.join('; '))}.`) : new Show(run, lesson, true));
  } catch (error) {
    replays.set(future, error as Error);
  }
  lab.update();
}

function goal(exercise: Exercise, isOff: boolean, isAttempt: boolean): Child {
  const rule = RULES[exercise.rule];
  return [
    h(
      'p',
      { class: classes('rule', isOff ? 'off' : 'on') },
      h('b', {}, isOff ? 'Rule off:' : 'Rule on:'),
      ' ',
      isOff ? rule.off : rule.on,
    ),
    isOff && isAttempt && h('p', {}, h('b', {}, 'Goal: '), rich(exercise.goal)),
  ];
}

/** A button that shows the verdict of one run, and plays that run. */
function verdictRow(name: 'off' | 'on', show: Show, isCurrent: boolean, click: () => void): HTMLElement {
  const { kind, text } = verdictOf(show.run);
  return h(
    'button',
    { name: `rule-${name}`, class: 'future', 'aria-current': isCurrent && 'true', title: 'Play this run', click },
    h('span', {}, `Rule ${name}`),
    h('b', { class: kind }, verdictIcon(kind, 14), text),
  );
}

function nextChapter(lab: Lab): Child {
  const next = lab.data.chapters[lab.chapter + 1];
  return next && choice('next', `Next: ${titleOf(next)}`, false, () => void lab.start(lab.chapter + 1));
}

function conclusion(lab: Lab): Child {
  const lesson = lab.current?.variants[SOLUTION]?.lesson;
  return [lesson && summaryOf(lesson), nextChapter(lab)];
}

/** Compares the student's run, which violates safety, with its replay with the rule on. */
function judgement(lab: Lab, playback: Playback, future: Future, replay: Show, objection: string | null): Child {
  const play = (show: Show) => (): void => {
    playback.show = show;
    playback.go(show.placeOf(future.clicks[0]?.at ?? 0), true);
    lab.update();
  };
  const seesReplay = playback.show === replay;
  return [
    h(
      'section',
      { class: classes('judgement', objection === null ? 'solved' : 'rejected'), role: 'status' },
      h('h3', {}, objection === null ? 'Solved' : 'Not a solution'),
      h(
        'p',
        {},
        rich(objection ?? 'The checker ran your schedule twice. Only the missing rule lets it break the store.'),
      ),
      verdictRow('off', future.show, !seesReplay, play(future.show)),
      verdictRow('on', replay, seesReplay, play(replay)),
    ),
    objection === null && [
      !seesReplay && choice('replay', 'Watch it with the rule on', true, play(replay)),
      playback.over && conclusion(lab),
    ],
  ];
}

function hintList(exercise: Exercise): Child {
  const items = exercise.hints.slice(0, hintsShown.get(exercise) ?? 0).map((text) => h('li', {}, rich(text)));
  return items.length > 0 && h('ol', { class: 'hints', 'aria-label': 'Hints' }, items);
}

function help(lab: Lab, exercise: Exercise): Child {
  const { hints } = exercise;
  const shown = hintsShown.get(exercise) ?? 0;
  const hint = (): void => {
    hintsShown.set(exercise, shown + 1);
    lab.update();
  };
  return [
    !lab.server &&
      h(
        'p',
        { class: 'guess' },
        'This page has a recorded solution. To solve the exercise by clicking, install LoyalKV and run ',
        h('code', {}, `loyal lab live ${lab.current?.name ?? ''}`),
        '.',
      ),
    hintList(exercise),
    h(
      'div',
      { class: 'links' },
      shown < hints.length && quiet('hint', `Hint ${String(shown + 1)} of ${String(hints.length)}`, hint),
      lab.isChanged && quiet('start-over', 'Start over', () => void lab.open(lab.chapter, ATTEMPT, false)),
      quiet('solution', 'Show the solution', () => void lab.open(lab.chapter, SOLUTION, false)),
    ),
  ];
}

function attempt(lab: Lab, playback: Playback, exercise: Exercise, future: Future): Child {
  const replay = replays.get(future);
  const isJudged = replay instanceof Show && (playback.over || playback.show === replay);
  const objection = isJudged ? objectionTo(exercise, future.show.run, replay.run) : null;
  const isSolved = isJudged && objection === null;
  return [
    isJudged && judgement(lab, playback, future, replay, objection),
    replay instanceof Error && [
      h('p', { role: 'alert' }, `There is no verdict, because the replay with the rule on failed. ${replay.message}`),
      choice('retry', 'Replay again', false, () => void replayWithRuleOn(lab, future)),
    ],
    !isSolved && help(lab, exercise),
  ];
}

function solution(lab: Lab, playback: Playback): Child {
  const open = (variant: number) => (): void => void lab.open(lab.chapter, variant, false);
  const [off, on] = [lab.results.get(SOLUTION), lab.results.get(SOLUTION_WITH_RULE)];
  return [
    playback.over && [
      off &&
        on &&
        h(
          'section',
          { class: 'judgement' },
          h('h3', {}, 'The same schedule, twice'),
          verdictRow('off', off, lab.variant === SOLUTION, open(SOLUTION)),
          verdictRow('on', on, lab.variant === SOLUTION_WITH_RULE, open(SOLUTION_WITH_RULE)),
        ),
      lab.variant === SOLUTION
        ? choice('replay', 'Watch it with the rule on', true, open(SOLUTION_WITH_RULE))
        : conclusion(lab),
    ],
    quiet('attempt', lab.server ? 'Try it yourself' : 'Back to the exercise', open(ATTEMPT)),
  ];
}

export function drawExercise(lab: Lab, playback: Playback): void {
  const { exercise, future } = lab;
  const isAttempt = lab.variant === ATTEMPT;
  if (exercise && isAttempt && future?.show.run.breach && !replays.has(future)) void replayWithRuleOn(lab, future);
  const isOff = playback.show.run.without !== null;
  refresh(byId('goal'), [exercise, isOff, isAttempt], () => exercise && goal(exercise, isOff, isAttempt));
  refresh(byId('exercise'), [lab.version, playback.over, lab.results.size], () => {
    if (!exercise || !future) return null;
    if (lab.chosen) return isAttempt && lab.doing && hintList(exercise);
    return isAttempt ? attempt(lab, playback, exercise, future) : solution(lab, playback);
  });
}
