// The header: navigation between chapters, and the buttons that save or share a run.
import type { Chapter, PageData } from '../data';
import { ALL_VARIANTS } from '../lab';
import type { Lab } from '../lab';
import { headingOf, titleOf } from '../model/chapters';
import { byId, download, h, refresh } from './dom';
import type { Child } from './dom';
import { icon } from './icons';

/** A copy of the page as it was loaded, before any rendering. share() uses it as a template. */
const pristine = document.documentElement.cloneNode(true) as HTMLElement;

async function share(lab: Lab, chapter: Chapter): Promise<void> {
  const { before } = lab;
  let shared: Chapter = { name: chapter.name, title: chapter.title, variants: chapter.variants };
  if (lab.future && (lab.isChanged || !lab.future.show.run.simulated)) {
    // The lesson's script does not describe these runs, so drop it and keep only the lesson's layout.
    const lesson = lab.lesson && {
      ...lab.lesson,
      ask: '',
      say: [],
      end: '',
      hide: [],
      eyes: '',
      until: 0,
      slider: null,
      summary: [],
    };
    const futures = [lab.future, ...(before ? [{ ...before, label: 'without that change' }] : [])];
    shared = {
      ...shared,
      variants: futures.map(({ label }) => ({ name: label, lesson })),
      runs: futures.map(({ show }) => show.run),
    };
  } else {
    shared.overview = chapter.overview ?? null;
    shared.runs = await Promise.all(chapter.variants.map((_, variant) => lab.runOf(lab.chapter, variant, {}, [])));
  }
  const data: PageData = { mode: 'shared', chapters: [shared] };
  const page = pristine.cloneNode(true) as HTMLElement;
  page.querySelector('#data')?.replaceChildren(JSON.stringify(data).replaceAll('<', '\\u003c'));
  page.querySelector('title')?.replaceChildren(chapter.title);
  download(`${chapter.name}.html`, 'text/html', `<!doctype html>\n${page.outerHTML}`);
}

function navigation(lab: Lab): Child {
  const { current } = lab;
  if (!current || !lab.playback) return null;
  if (lab.atStart) {
    const click = (): void => {
      lab.toggleStartPage();
    };
    return h('button', { name: 'resume', click }, h('span', {}, `Back to ${titleOf(current)}`));
  }
  const start = (index: number) => (): void => {
    void lab.start(index);
  };
  const neighbour = (side: 'previous' | 'next', index: number): HTMLElement => {
    const chapter = lab.data.chapters[index];
    if (!chapter) return h('span', { class: side });
    const label = `${side === 'next' ? 'Next' : 'Previous'}: ${titleOf(chapter)}`;
    return h(
      'button',
      { name: `${side}-chapter`, class: side, title: label, 'aria-label': label, click: start(index) },
      icon(side, 16),
      h('span', {}, titleOf(chapter)),
    );
  };
  const { concept } = headingOf(current);
  return [
    neighbour('previous', lab.chapter - 1),
    h(
      'button',
      { name: current.name, 'aria-current': 'true', title: 'Start again', click: start(lab.chapter) },
      h('span', { role: 'heading', 'aria-level': 1 }, titleOf(current)),
      concept !== '' && h('span', { class: 'concept' }, concept),
    ),
    neighbour('next', lab.chapter + 1),
  ];
}

export function drawHeader(lab: Lab): void {
  const isLoaded = lab.playback !== undefined;
  const showStartPage = (): void => {
    lab.toggleStartPage();
  };
  refresh(byId('home'), [lab.atStart, isLoaded], () =>
    lab.hasStartPage && !lab.atStart && isLoaded
      ? h(
          'button',
          { name: 'lessons', title: 'All lessons and the legend (L)', click: showStartPage },
          icon('list', 16),
          'Lessons',
        )
      : h('b', {}, 'LoyalKV'),
  );
  refresh(byId('lessons'), [lab.chapter, lab.atStart, isLoaded], () => navigation(lab));
  const tool = (text: string, title: string, click: () => void): HTMLElement =>
    h('button', { name: text.toLowerCase(), title, click }, text);
  const { current } = lab;
  const runTools = (chapter: Chapter): Child => [
    lab.real &&
      tool('Simulate', 'Replay the same steps in the simulator, where you can rewind', () => {
        void lab.simulateReal();
      }),
    lab.earlier.length > 0 &&
      tool('Undo', 'Undo your last change (U)', () => {
        lab.undo();
      }),
    lab.server && [
      tool('Save', 'Download this run as a scenario file for loyal lab run', () => {
        const text = lab.variant === ALL_VARIANTS ? chapter.text : lab.playback?.show.run.text;
        download(`${chapter.name}.toml`, 'application/toml', text ?? '');
      }),
      tool('Share', 'Download these runs as one HTML page that works without a server', () => {
        share(lab, chapter).catch((error: unknown) => {
          lab.update({ notice: (error as Error).message });
        });
      }),
    ],
  ];
  refresh(byId('tools'), [lab.earlier.length, lab.real, lab.teacher, lab.chapter, lab.atStart, isLoaded], () => [
    current && isLoaded && !lab.atStart && runTools(current),
    h(
      'button',
      {
        name: 'teacher',
        title: 'Teach mode: larger text, a show of hands, and an answer that you reveal (T)',
        'aria-pressed': String(lab.teacher),
        click: () => {
          lab.update({ teacher: !lab.teacher });
        },
      },
      'Teach',
    ),
  ]);
}
