// The keyboard.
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

export function onKey(lab: Lab, event: KeyboardEvent): void {
  const key = event.key.toLowerCase();
  const target = event.target instanceof Element ? event.target : null;
  const isTyped = target?.matches('select, input:not(#track)') === true && key !== 'escape';
  if (event.ctrlKey || event.metaKey || event.altKey || isTyped || (key === ' ' && target?.matches('button'))) return;
  const others: Record<string, () => void> = {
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
