// Draws the time series of the overview.
import { h, svg } from '../view/dom';
import type { Basis, Sample } from './data';
import { duration, number, UNKNOWN } from './format';
import { basisTag, panel } from './parts';

export interface Series {
  field: 'operations' | 'write_ms' | 'read_ms';
  label: string;
  unit: string;
  basis: Basis;
}

/** The plot's own coordinates run from 0 to SIZE on both axes. */
const SIZE = 1000;

/** Returns the smallest of 1, 2, 4 or 10 times a power of ten that is at least `value`. */
function roundedUp(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 4].find((step) => step * unit >= value) ?? 10);
}

/** Splits a series at its missing values. */
function runsOf(samples: Sample[], field: Series['field']): [number, number][][] {
  const runs: [number, number][][] = [[]];
  for (const sample of samples) {
    const value = sample[field];
    if (value === null) runs.push([]);
    else runs[runs.length - 1]?.push([sample.at_s, value]);
  }
  return runs.filter((run) => run.length > 0);
}

/** `hover` is the pointer's position from 0 to 1. The numbers above the plot are for that time, or else the latest. */
export function plot(title: string, series: Series[], all: Sample[], hover: number | null): HTMLElement {
  const now = all[all.length - 1]?.at_s ?? 0;
  const span = [30, 60, 120].find((seconds) => seconds >= now - (all[0]?.at_s ?? 0)) ?? 300;
  const samples = all.filter((sample) => sample.at_s >= now - span);
  const top = roundedUp(Math.max(2, ...series.flatMap(({ field }) => samples.map((sample) => sample[field] ?? 0))));
  const x = (at: number) => Math.round(SIZE - ((now - at) / span) * SIZE);
  const y = (value: number) => Math.round(SIZE - (value / top) * SIZE);
  const distance = (sample: Sample) => Math.abs(x(sample.at_s) - (hover ?? 1) * SIZE);
  const shown = [...samples].sort((a, b) => distance(a) - distance(b))[0];

  const figures = series.map(({ field, label, unit, basis }) => {
    const value = shown?.[field] ?? null;
    return h(
      'div',
      { class: `figure ${field}` },
      h('span', { class: 'value' }, value === null ? UNKNOWN : [number(value), h('small', {}, ` ${unit}`)]),
      h('span', { class: 'legend' }, h('i'), label, basisTag(basis)),
    );
  });
  const lines = series.map(({ field }) => {
    const runs = runsOf(samples, field).map((run) => run.map(([at, value]) => [x(at), y(value)] as const));
    const line = runs.map((run) => `M${run.join('L')}`).join('');
    const area = runs.map((run) => `M${run[0]?.[0]},${SIZE}L${run.join('L')}V${SIZE}z`).join('');
    // A sample between two gaps has no line, so it becomes a dot.
    const dots = runs.map((run) => (run.length === 1 ? `M${run.join()}h.01` : '')).join('');
    const paths = Object.entries({ area, line, dots }).map(([name, d]) => svg('path', { class: name, d }));
    return svg('g', { class: field }, paths);
  });
  const picture = svg(
    'svg',
    { viewBox: `0 0 ${SIZE} ${SIZE}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `Plot: ${title}` },
    svg('path', { class: 'grid', d: [0, SIZE / 2, SIZE].map((level) => `M0,${level}H${SIZE}`).join('') }),
    lines,
    hover !== null && shown && svg('path', { class: 'cursor', d: `M${x(shown.at_s)},0V${SIZE}` }),
  );
  const labels = (name: string, texts: string[]) =>
    h(
      'div',
      { class: name },
      texts.map((text) => h('span', {}, text)),
    );
  return panel(
    title.toLowerCase(),
    title,
    shown && shown.at_s < now && h('span', { class: 'soft' }, `${duration(now - shown.at_s)} ago`),
    h('div', { class: 'figures' }, figures),
    h(
      'div',
      { class: 'plot' },
      labels('y', [top, top / 2, 0].map(number)),
      h('div', { class: 'canvas' }, picture),
      labels('x', [`${duration(span)} ago`, 'now']),
    ),
  );
}
