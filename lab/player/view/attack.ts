// The numbered steps of an attack's story. A click on a step plays it.
import type { Lab } from '../lab';
import type { Playback } from '../playback';
import { byId, h, refresh } from './dom';

export function drawSteps(lab: Lab, { show, at, over }: Playback): void {
  const steps = show.run.story?.steps ?? [];
  const current = over ? undefined : show.beatAt(at);
  const item = (text: string, number: number): HTMLElement => {
    const beat = show.beats[number];
    const click = (): void => {
      lab.move((playback) => {
        playback.go(beat?.start ?? 0, true);
      });
      byId('say').scrollIntoView({ block: 'nearest' });
    };
    const attributes = { name: `step-${String(number)}`, 'aria-current': beat === current && 'step', click };
    return h('li', {}, h('button', attributes, h('span', {}, `${String(number)}. `), text));
  };
  refresh(
    byId('steps'),
    [lab.variant, steps.length, current?.start],
    () =>
      steps.length > 0 && [
        h(
          'ol',
          {},
          steps.map(({ text }, i) => item(text, i + 1)),
        ),
        h('p', {}, 'Only the messages of these steps are drawn.'),
      ],
  );
}
