import { svg } from './dom';

/** The SVG paths of each icon, on a 20 by 20 grid. A path with the prefix "F" is filled. */
const PATHS: Record<string, string[]> = {
  play: ['FM6 4v12l10-6z'],
  stop: ['FM6 4h2v12H6zM12 4h2v12h-2z'],
  forward: ['M3 10h11M10 6l4 4-4 4M18 9v2'],
  back: ['M17 10H6M10 6l-4 4 4 4M2 9v2'],
  jump: ['FM4 5l7 5-7 5z', 'M15 5v10'],
  previous: ['M13 4l-6 6 6 6'],
  next: ['M7 4l6 6-6 6'],
  list: ['M3 5h14M3 10h14M3 15h14'],
  leader: ['FM4 13L3 6l4 3 3-5 3 5 4-3-1 7z', 'M4 16.500h12'],
  lie: ['M2 6q8-2 16 0q0 8-5 8l-3-2-3 2q-5 0-5-8z', 'M5.500 9l2 .5M14.500 9l-2 .5'],
  votes: ['M2 11l4 4 6-9M11 14l1 1 6-9'],
  proof: ['M4 8h12M4 12h12M13 3L7 17'],
  silence: ['M3 10h1M9.500 10h1M16 10h1'],
  broken: ['M4 4l12 12M16 4L4 16'],
  good: ['M3 11l5 5 9-11'],
  stalled: ['M5 3h10M5 17h10M6 3q0 5 4 7q-4 2-4 7M14 3q0 5-4 7q4 2 4 7'],
  open: ['M6 7a4 4 0 1 1 6 3.500q-2 1-2 3M10 17v.1'],
  freeze: ['M10 2v16M3 6l14 8M17 6L3 14'],
  wake: ['M7 10a3 3 0 1 0 6 0a3 3 0 1 0-6 0M10 2v2M10 16v2M2 10h2M16 10h2'],
  crash: ['FM12 2L5 11h4l-1 7 7-10h-4z'],
  cut: ['M2 10h4M14 10h4M12 5l-4 10'],
  clock: ['M3 10a7 7 0 1 0 14 0a7 7 0 1 0-14 0M10 6v4l3 2'],
  disk: ['M4 5q6-4 12 0v10q-6 4-12 0zM4 5q6 4 12 0'],
  alert: ['M10 3l8 14H2zM10 8.500v3M10 14.300v.1'],
  info: ['M2.500 10a7.500 7.500 0 1 0 15 0a7.500 7.500 0 1 0-15 0M10 9.500v4M10 6.500v.1'],
  eye: ['M2 10q8-10 16 0q-8 10-16 0M10 10v.1'],
  copy: ['M8 8h9v9H8zM5 12H3V3h9v2'],
  download: ['M10 3v10M6 9l4 4 4-4M4 17h12'],
  directory: ['M2.500 4.500h5l2 2.500h8v9h-15z'],
  lock: ['M4.500 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3'],
  entry: ['M5 3h7l3 3v11H5z'],
  ask: ['M3 4h14v9H9l-4 4v-4H3z'],
};

/** The verdicts (model/ending.ts) that have no icon of their own. */
const VERDICTS: Record<string, string> = { safe: 'good', lucky: 'alert' };
export const verdictIcon = (kind: string, size: number): SVGSVGElement => icon(VERDICTS[kind] ?? kind, size);

export function icon(name: string, size = 18): SVGSVGElement {
  const paths = (PATHS[name] ?? PATHS.ask ?? []).map((d) =>
    d.startsWith('F') ? svg('path', { d: d.slice(1), fill: 'currentColor' }) : svg('path', { d }),
  );
  return svg('svg', { class: 'icon', width: size, height: size, viewBox: '0 0 20 20', 'aria-hidden': 'true' }, paths);
}
