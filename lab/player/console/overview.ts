// The Overview tab: the cluster's health, alerts, replicas and plots.
import { h, type Child } from '../view/dom';
import { icon } from '../view/icons';
import type { Alert, Overview, Replica, Snapshot } from './data';
import { bytes, capitalized, counted, duration, number, UNKNOWN } from './format';
import { basisTag, commandRow, literal, panel, pill, table, withCode, type Tone } from './parts';
import { plot } from './plot';
import { manualLink, tabLink } from './route';
import type { State } from './state';

export interface Verdict {
  tone: Tone;
  title: string;
  text: string;
}

const HEADLINES: Record<Overview['condition'], Omit<Verdict, 'text'>> = {
  forked: { tone: 'critical', title: 'The cluster has forked' },
  unsafe: { tone: 'critical', title: 'Results may be wrong' },
  unavailable: { tone: 'critical', title: 'Writes cannot commit' },
  unknown: { tone: 'critical', title: 'Unknown from here' },
  too_many_faults: { tone: 'critical', title: 'Writes may stop' },
  degraded: { tone: 'warning', title: 'Writes commit' },
  healthy: { tone: 'good', title: 'Writes commit' },
};

export function verdictOf(state: State): Verdict {
  const { data, failure } = state.status;
  if (failure) return { tone: 'neutral', title: 'Status unknown', text: capitalized(failure.message) };
  if (!data) return { tone: 'neutral', title: 'Status unknown', text: 'Waiting for the console.' };
  if (data.key_unknown) return { tone: 'neutral', title: 'Status unknown', text: 'The console’s key is not accepted.' };
  const { condition, writes, taking_part, n, quorum, replicas } = data.overview;
  const reachable = replicas.filter((replica) => replica.reachable).length;
  const [count, verb] =
    reachable < quorum && writes !== 'commit' ? [reachable, 'respond'] : [taking_part, 'participate'];
  const text = `${count === n ? 'All' : `${count} of`} ${n} replicas ${verb}. A write needs ${quorum}.`;
  if (condition === 'unavailable' && writes === 'clocks_split')
    return { tone: 'critical', title: 'Writes may not commit', text };
  return { ...HEADLINES[condition], text };
}

const SYMBOLS: Record<Tone, string> = {
  good: 'good',
  warning: 'alert',
  critical: 'broken',
  notice: 'info',
  neutral: 'open',
};

export function replicaState(overview: Overview, replica: Replica): HTMLElement {
  if (overview.convicted.includes(replica.id)) return pill('critical', icon('lie', 14), 'Convicted');
  if (!replica.reachable) return pill(replica.takes_part ? 'warning' : 'critical', icon('cut', 14), 'Unreachable');
  if (!replica.takes_part) return pill('warning', icon('alert', 14), 'Not voting');
  return replica.id === overview.primary ? pill('notice', icon('leader', 14), 'Primary') : pill('good', 'Backup');
}

function summary(verdict: Verdict, overview: Overview | undefined): HTMLElement {
  const fact = (id: string, label: string, value: string, detail: string) =>
    h('div', { id, class: 'fact' }, h('dt', {}, label), h('dd', {}, value), h('dd', { class: 'soft' }, detail));
  const facts = ({ tolerates, f, failure_model, primary, height, epoch, replicas, writes }: Overview) => {
    const [missing, why] =
      writes === 'no_quorum'
        ? ['None', 'no working quorum']
        : [writes === 'unknown' ? 'Unknown' : 'Changing', 'no agreed view'];
    const { name = '', address = '' } = replicas.find((replica) => replica.id === primary) ?? {};
    return h(
      'dl',
      { class: 'facts' },
      fact('tolerates', 'Further faults tolerated', number(tolerates), `of ${f}, ${failure_model} model`),
      primary === null
        ? fact('primary', 'Primary', missing, why)
        : fact('primary', 'Primary', `Replica ${primary}`, name || address),
      fact('height', 'Blocks executed', number(height), `epoch ${epoch}`),
    );
  };
  return h(
    'section',
    { id: 'summary', class: `panel ${verdict.tone}` },
    h(
      'div',
      { class: 'verdict' },
      h('span', { class: 'symbol' }, icon(SYMBOLS[verdict.tone], 28)),
      h(
        'div',
        { role: 'status' },
        h('h2', {}, verdict.title),
        h(
          'p',
          { class: 'soft' },
          withCode(verdict.text),
          ' ',
          overview && basisTag(overview.healthy ? 'agreed' : 'observed'),
        ),
      ),
    ),
    overview && facts(overview),
  );
}

function alertRow(state: State, alert: Alert): HTMLElement {
  const quotes = alert.quotes.map(({ replica, text }) =>
    h('p', { class: 'quote' }, `Replica ${replica} reports: `, h('q', {}, h('bdi', {}, text))),
  );
  const more = quotes.slice(2);
  return h(
    'li',
    { class: `alert ${alert.severity}` },
    icon(alert.severity === 'notice' ? 'info' : 'alert', 20),
    h(
      'div',
      { class: 'body' },
      h('h3', {}, alert.title, ' ', basisTag(alert.basis)),
      alert.text && h('p', {}, capitalized(alert.text)),
      alert.advice && h('p', {}, withCode(capitalized(alert.advice)), '.'),
      quotes.slice(0, 2),
      more.length > 0 && h('details', {}, h('summary', {}, counted(more.length, 'more report')), more),
      alert.command && commandRow(state, { label: alert.command_label, line: alert.command }),
    ),
    h(
      'div',
      { class: 'actions' },
      alert.tab && h('a', { class: 'button', href: tabLink(alert.tab) }, capitalized(alert.tab)),
      h('a', { class: 'button remedy', href: manualLink(alert.remedy) }, 'Remedy'),
    ),
  );
}

function clockText({ clock_offset_ms: offset, clock_uncertainty_ms: uncertainty }: Replica): Child {
  if (offset === null) return UNKNOWN;
  const tenths = (ms: number) => number(Math.abs(Math.round(ms * 10) / 10));
  const sign = tenths(offset) === '0' ? '' : offset < 0 ? '−' : '+';
  return [`${sign}${tenths(offset)} ms`, uncertainty !== null && h('small', {}, `±${tenths(uncertainty)} ms`)];
}

function replicasPanel(overview: Overview): HTMLElement {
  const rows = overview.replicas.map((replica) => {
    const { id, name, address, role, fault, throttling, lag, db_bytes, disk_free_bytes, uptime_s, version } = replica;
    const unusualRole = role !== null && role !== 'primary' && role !== 'backup';
    const cells = [
      [h('b', {}, `Replica ${id}`, name && ` · ${name}`), h('small', {}, address)],
      [
        replicaState(overview, replica),
        unusualRole && h('small', {}, 'reports ', literal(role)),
        fault !== null && h('small', {}, 'injected: ', literal(fault)),
        throttling !== '' && h('small', {}, `throttling ${throttling}`),
      ],
      lag === null ? UNKNOWN : counted(lag, 'block'),
      clockText(replica),
      [bytes(db_bytes), disk_free_bytes !== null && h('small', {}, `${bytes(disk_free_bytes)} free`)],
      duration(uptime_s),
      version === null ? UNKNOWN : h('bdi', {}, version),
    ];
    return { id: `replica-${id}`, cells };
  });
  const headings = ['Replica', 'State', 'Lag', 'Clock offset', 'Disk', 'Uptime', 'Version'];
  return panel('replicas', 'Replicas', basisTag('claim', 'Figures are each replica’s claim'), table(headings, rows));
}

function roundTripsPanel({ replicas, round_trips_ms: times }: Overview): HTMLElement {
  // The darkest shade stands for at least 20 ms, so that the jitter of a local network stays pale.
  const slowest = Math.max(20, ...Object.values(times).flatMap((row) => Object.values(row)));
  const cell = (from: Replica, to: Replica) => {
    const ms = times[from.id]?.[to.id];
    if (ms === undefined) return h('td', { class: 'soft' }, from === to ? '' : UNKNOWN);
    const style = `--share: ${Math.round(8 + (27 * ms) / slowest)}%`;
    return h('td', { class: 'measured', style }, ms.toFixed(ms < 10 ? 1 : 0));
  };
  const columns = replicas.map(({ id }) => h('th', { scope: 'col' }, `to ${id}`));
  const rows = replicas.map((from) =>
    h(
      'tr',
      {},
      h('th', { scope: 'row' }, `from ${from.id}`),
      replicas.map((to) => cell(from, to)),
    ),
  );
  const matrix = h('table', { class: 'matrix' }, h('tr', {}, h('td'), columns), rows);
  const element = panel('round-trips', 'Round trips (ms)', basisTag('claim'), h('div', { class: 'scroll' }, matrix));
  element.classList.toggle('wide', replicas.length > 5);
  return element;
}

function charts({ overview, samples }: Snapshot, hover: number | null): HTMLElement {
  return h(
    'div',
    { id: 'charts' },
    plot('Throughput', [{ field: 'operations', label: 'Executed', unit: 'ops/s', basis: 'agreed' }], samples, hover),
    plot(
      'Latency',
      [
        { field: 'write_ms', label: 'Write', unit: 'ms', basis: 'claim' },
        { field: 'read_ms', label: 'Read', unit: 'ms', basis: 'observed' },
      ],
      samples,
      hover,
    ),
    roundTripsPanel(overview),
  );
}

export function overviewTab(state: State): Child {
  const snapshot = state.status.data;
  const known = snapshot?.key_unknown ? undefined : snapshot;
  const alerts = snapshot?.alerts.map((alert) => alertRow(state, alert));
  return [
    summary(verdictOf(state), known?.overview),
    h('ul', { id: 'alerts', 'aria-label': 'Alerts' }, alerts),
    known && [replicasPanel(known.overview), charts(known, state.hover)],
  ];
}
