// The pictures below the stage that belong to one topic, such as clock readings or a card statement.
import type { Lesson } from '../data';
import { logicalClockOf } from '../model/logical_clocks';
import type { Show } from '../model/show';
import { bitsPicture } from './bits';
import { chargesPicture } from './charges';
import { byId, refresh } from './dom';
import type { Child } from './dom';
import { clockTable, eventsOf } from './logical_clocks';
import { readingsPicture } from './readings';
import { stopwatchPicture } from './stopwatch';

/** Returns the IDs of the panels that a lesson needs without listing them in `show`. */
export const impliedPictures = (lesson: Lesson | null): string[] => [
  ...(lesson?.stage === 'clocks' ? ['readings'] : []),
  ...(logicalClockOf(lesson) ? ['diagram', 'stamps'] : []),
];

/** `version` changes whenever `show` does. */
export function drawLessonPictures(show: Show, at: number, version: number): void {
  const draw = (id: string, count: () => number, build: (show: Show, count: number) => Child): void => {
    if (!byId(id).hidden) refresh(byId(id), [version, count()], () => build(show, count()));
  };
  const applied = (): number => show.worldAt(at).applied;
  draw('readings', applied, readingsPicture);
  draw('charges', applied, chargesPicture);
  draw('bits', applied, bitsPicture);
  draw('stopwatch', () => at, stopwatchPicture);
  draw('stamps', () => eventsOf(show).filter((event) => event.at <= at).length, clockTable);
}
