// The pictures below the stage: the logs, the costs of a timeout and the space-time diagram.
import type { Party } from '../data';
import type { Show } from '../model/show';
import { Diagram } from './diagram';
import { byId, refresh } from './dom';
import { drawLessonPictures, impliedPictures } from './lesson_pictures';
import { logTable } from './log';
import { costPanel, costRows } from './timeouts';

export class Pictures {
  private readonly diagram = new Diagram(byId('diagram'));
  private show: Show | undefined;
  /** Incremented for each new show. It is part of the redraw keys, so that one run never reuses another's drawing. */
  private shows = 0;
  private width = 0;

  /** `fallback`: the pictures of a scenario that has no lesson. */
  constructor(private readonly fallback: readonly string[]) {}

  /** Makes the next draw() compute the layout again. Call it when the page's size has changed. */
  forget(): void {
    this.show = undefined;
  }

  draw(show: Show, at: number, eyes: Party | null): void {
    if (show !== this.show) this.arrange(show);
    if (!byId('diagram').hidden) this.diagram.draw(show, at, eyes, this.width);
    drawLessonPictures(show, at, this.shows);
    const world = show.worldAt(at);
    if (!byId('log').hidden) refresh(byId('log'), [this.shows, world.applied, eyes], () => logTable(world, eyes));
    if (byId('costs').hidden) return;
    // No participant can tell whether a replaced primary was alive, so only the global view shows that row.
    const rows = costRows(world, show.timeAt(at)).slice(eyes === null ? 0 : world.people.has(eyes) ? 1 : 2);
    refresh(byId('costs'), rows, () => costPanel(rows));
  }

  private arrange(show: Show): void {
    // A store without consensus has no log.
    const names = (show.lesson?.show ?? this.fallback).filter((name) => name !== 'log' || show.run.model !== 'none');
    names.push(...impliedPictures(show.lesson));
    const panels = [...byId('pictures').querySelectorAll<HTMLElement>(':scope > div')];
    for (const panel of panels) panel.hidden = !names.includes(panel.id);
    byId('pictures').hidden = panels.every((panel) => panel.hidden);
    this.width = byId('diagram').clientWidth;
    this.show = show;
    this.shows += 1;
  }
}
