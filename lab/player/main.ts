// The player's entry point, for `loyal lab live`, shared pages, static sites and reports.
import type { PageData } from './data';
import { onKey } from './keys';
import { ALL_VARIANTS, Lab } from './lab';
import type { Changes } from './lab';
import { SideBySide } from './model/side_by_side';
import { Server } from './server';
import { drawSteps } from './view/attack';
import { Bar } from './view/bar';
import { byId, refresh } from './view/dom';
import { drawExercise } from './view/exercise';
import { drawHeader } from './view/header';
import { drawPanels } from './view/panels';
import { Pictures } from './view/pictures';
import { drawSideBySide } from './view/side_by_side';
import { Stage } from './view/stage';
import { drawStart } from './view/start';
import { drawStory } from './view/story';

const data = JSON.parse(byId('data').textContent ?? '') as PageData;
// The URL fragment is #KEY/CHAPTER/VARIANT/POSITION, with POSITION from 0 to 1. Pages without a server omit KEY.
const address = location.hash.slice(1).split('/');
const key = data.mode === 'live' ? (address.shift() ?? '') : null;
const lab = new Lab(data, key === null ? null : new Server(key), draw);
const stage = new Stage((choice) => {
  lab.choose(choice);
}, lab.server !== null);
const pictures = new Pictures(data.mode === 'report' ? [] : ['log', 'diagram']);
const bar = new Bar(lab);
/** A playback position just before the start, at which the initial state is drawn. */
const BEFORE_ALL = -0.5;
let last: number | null = null;
/** The chapter that the URL currently names, or '' for the start page. */
let addressed: string | undefined;
/** The value of `lab.version` when the history entry was last updated. */
let noted = 0;
/** True once the user has moved to another history entry, which this page must not overwrite. */
let leaving = false;
let shownPart = '';

/** Scrolls to the top when another lesson, variant or question appears. Which element scrolls depends on the width. */
function scrollToNewPart(): void {
  const part = JSON.stringify([lab.atStart, lab.chapter, lab.variant, lab.asking]);
  if (part === shownPart) return;
  shownPart = part;
  for (const element of document.querySelectorAll('html, main, #story')) element.scrollTo(0, 0);
}

function draw(): void {
  const { playback } = lab;
  document.body.classList.toggle('teacher', lab.teacher);
  document.body.classList.toggle('at-start', lab.atStart);
  document.body.classList.toggle('side-by-side', playback?.show instanceof SideBySide);
  if (noted !== lab.version) noteAddress();
  scrollToNewPart();
  drawHeader(lab);
  drawStart(lab);
  if (lab.atStart) return;
  if (!playback) {
    refresh(byId('notice'), lab.notice, () => lab.notice);
    return;
  }
  if (playback.over && lab.eyes === null && !lab.isChanged && !lab.real && !lab.hidesAnswer)
    lab.results.set(lab.variant, playback.show);
  drawStory(lab, playback);
  drawExercise(lab, playback);
  drawSteps(lab, playback);
  drawPanels(lab, playback);
  const at = lab.asking ? BEFORE_ALL : playback.at;
  pictures.draw(playback.show, at, lab.eyes);
  if (playback.show instanceof SideBySide) drawSideBySide(lab, playback.show, at);
  else stage.draw(playback.show, at, lab.eyes, lab.chosen);
  bar.draw(playback);
  if (playback.playing && last === null) {
    last = performance.now();
    requestAnimationFrame(frame);
  }
}

/** Advances playback by one animation frame. It requests another frame only while playback continues. */
function frame(now: number): void {
  lab.playback?.advance(Math.max(0, Math.min(100, now - (last ?? now))), lab.real);
  last = now;
  draw();
  if (lab.playback?.playing) requestAnimationFrame(frame);
  else last = null;
}

/**
 * Updates the URL to link to what is on the screen. With a server, each chapter gets a browser history entry. The
 * entry's state holds the user's changes, so that a reload or the back button restores them.
 */
function noteAddress(): void {
  const { playback, current, atStart } = lab;
  noted = lab.version;
  if (leaving || data.mode === 'report' || !current || (!atStart && !playback)) return;
  const name = atStart ? '' : encodeURIComponent(current.name);
  const variant = lab.variant === ALL_VARIANTS ? 'all' : lab.variant;
  const isStill = playback && !lab.asking && !playback.playing && !lab.isChanged;
  const place = atStart ? [] : [name, variant, ...(isStill ? [(playback.at / playback.show.length).toFixed(4)] : [])];
  const hash = `#${[...(key === null ? [] : [key]), ...place].join('/')}`;
  const changes = atStart ? null : lab.changes;
  if (key !== null && addressed !== undefined && addressed !== name) history.pushState(changes, '', hash);
  else if (hash !== (location.hash || '#') || JSON.stringify(changes) !== JSON.stringify(history.state))
    history.replaceState(changes, '', hash);
  addressed = name;
}

/** Moves a report to its opening frame: the violation, or else the first messages after the first notable event. */
function showFirstPicture(): void {
  lab.move((playback) => {
    const { show } = playback;
    const marked = show.beats.filter((beat) => beat.mark !== undefined && beat.mark !== 'ask');
    const from =
      (marked.find((beat) => beat.mark === 'lie' && show.moments[beat.index]?.type === 'send') ?? marked[0])?.start ??
      0;
    const first = show.flights.find((flight) => flight.leaves >= from);
    playback.go(
      show.run.breach
        ? Infinity
        : first
          ? Math.min(first.leaves + 620, show.beats.find((beat) => beat.start > from)?.start ?? Infinity) - 1
          : from,
    );
  });
}

/** Returns the index of the chapter to open if the address names none, or -1 for the start page. */
async function loadChapters(): Promise<number> {
  if (!lab.server) return data.mode === 'site' ? data.chapters.findIndex((chapter) => chapter.recordings) : 0;
  const { chapters, behaviours, real, opened } = await lab.server.catalogue();
  const first = chapters.findIndex((chapter) => chapter.name === opened);
  data.chapters = chapters;
  lab.update({ behaviours, realChapter: real ? first : null });
  return first;
}

async function begin(): Promise<void> {
  const first = await loadChapters();
  const [name = '', variantName = '', share] = address;
  const named = data.chapters.findIndex((chapter) => encodeURIComponent(chapter.name) === name);
  const index = named < 0 || data.mode === 'site' ? first : named;
  const chapter = data.chapters[index];
  if (!chapter) {
    addressed = '';
    lab.update({ atStart: true });
    return;
  }
  const usual = chapter.overview && data.mode !== 'report' ? ALL_VARIANTS : 0;
  const variant = chapter.variants[parseInt(variantName)] ? parseInt(variantName) : usual;
  const changes = history.state as Changes | null;
  if (changes || index === lab.realChapter) {
    await (changes ? lab.restore(index, variant, changes) : lab.startReal({}, true));
    return;
  }
  await lab.open(index, variant, share === undefined && data.mode !== 'report');
  if (data.mode === 'report') showFirstPicture();
  else if (share !== undefined)
    lab.move((playback) => {
      playback.go(Number(share) * playback.show.length || 0);
    });
}

lab.teacher = location.search === '?teach';
document.body.classList.add(data.mode);
addEventListener('keydown', (event) => {
  onKey(lab, event);
});
addEventListener('pagehide', () => {
  if (lab.real) void lab.server?.leaveReal(true);
});
addEventListener('pageshow', ({ persisted }) => {
  if (persisted && lab.real) location.reload();
});
addEventListener('popstate', () => {
  leaving = true;
  location.reload();
});
const sizes = new ResizeObserver(() => {
  stage.forget();
  pictures.forget();
  requestAnimationFrame(() => {
    lab.update();
  });
});
// Observe #stamps too, because a lesson on logical clocks hides the stage.
for (const id of ['stage', 'stamps']) sizes.observe(byId(id));
setInterval(noteAddress, 400);
// Expose `lab` to the browser's developer console and to tests.
Object.assign(window, { lab });
begin().catch((error: unknown) => {
  lab.update({ notice: (error as Error).message });
});
