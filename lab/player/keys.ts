// The player's keyboard shortcuts.
import type { Lab } from './lab';
import type { Playback } from './playback';

const MOVES: Record<string, (playback: Playback) => void> = {
  ' ': (playback) => {
    playback.toggle();
  },
  arrowright: (playback) => {
    playback.oneForward();
  },
  arrowleft: (playback) => {
    playback.oneBack();
  },
  arrowdown: (playback) => {
    playback.nextEvent();
  },
  arrowup: (playback) => {
    playback.previousEvent();
  },
  home: (playback) => {
    playback.go(0);
  },
  end: (playback) => {
    playback.go(Infinity);
  },
  s: (playback) => {
    playback.slower();
  },
};

/**
 * Returns true if the focused control needs the key itself. Space toggles playback even while a button has the focus;
 * Enter presses the button. The exception is a question: playback is disabled, so Space presses its buttons too.
 */
function belongsToControl(key: string, target: Element | null): boolean {
  if (key === ' ') return target?.matches('select, input:not([type=range]), .option button, [name=skip]') === true;
  // A count of hands has no letters, so the teacher's keys still work in it.
  if (/^[a-z]$/.test(key) && target?.matches('input[type=number]')) return false;
  return key !== 'escape' && target?.matches('select, input:not(#track)') === true;
}

export function onKey(lab: Lab, event: KeyboardEvent): void {
  const key = event.key.toLowerCase();
  const target = event.target instanceof Element ? event.target : null;
  if (event.ctrlKey || event.metaKey || event.altKey || belongsToControl(key, target)) return;
  if (lab.atStart && !['t', 'b', 'l'].includes(key)) return;
  const others: Record<string, () => void> = {
    l: () => {
      lab.toggleStartPage();
    },
    r: () => {
      if (lab.teacher) lab.reveal();
    },
    n: () => {
      if (lab.teacher) lab.update({ showsNotes: !lab.showsNotes });
    },
    escape: () => {
      lab.choose(null);
    },
    t: () => {
      lab.update({ teacher: !lab.teacher });
    },
    b: () => document.body.classList.toggle('blank'),
    u: () => {
      lab.undo();
    },
    f: () => {
      lab.switchFuture();
    },
  };
  const move = MOVES[key];
  const isAnswer = lab.asking && Number(key) >= 1 && Number(key) <= (lab.lesson?.options.length ?? 0);
  if (isAnswer) lab.answer(Number(key));
  else if (move) lab.move(move);
  else if (key in others) others[key]?.();
  else return;
  event.preventDefault();
}
