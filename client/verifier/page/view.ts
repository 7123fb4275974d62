// Renders verdicts and explanations. Keys, values and names are untrusted: they reach the document only as text nodes,
// each inside a box that the page's own words never have.
import type { Explanation } from '../src/describe.js';
import type { Fields } from '../src/phrases.js';
import { splitQuoted } from '../src/quote.js';
import type { Timeline, TimelineEvent } from '../src/timeline.js';
import type { Verdict } from './files.js';

const ITEMS_PER_STEP = 50;
const PREVIEW_LENGTH = 1000;
const LEGEND = String.raw`Text in a box was chosen by its writer. In it, \n is a line break, \s{5} is five spaces, and a code such as \u{200b} is an invisible, look-alike or unusual character.`;

function element<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, ...children: (Node | string)[]) {
  const node = document.createElement(tag);
  node.append(...children);
  return node;
}

function textElement(tag: keyof HTMLElementTagNameMap, text: string): HTMLElement {
  return element(tag, ...splitQuoted(text).map((part, i) => (i % 2 === 0 ? part : element('samp', part))));
}

function field([label, text]: Fields[number]): HTMLElement[] {
  const content =
    text.length <= PREVIEW_LENGTH
      ? textElement('dd', text)
      : element(
          'dd',
          element('details', element('summary', `Show all ${text.length} characters`), textElement('div', text)),
        );
  return [element('dt', label), content];
}

const card = (fields: Fields) => element('dl', ...fields.flatMap(field));
const bullets = (lines: string[]) => element('ul', ...lines.map((line) => textElement('li', line)));

/** Fills `list` in steps. A long list gets a search field, because the browser can search only what is rendered. */
function paged<T>(
  list: HTMLElement,
  noun: string,
  items: T[],
  render: (item: T) => Node,
  texts: (item: T) => string[],
) {
  if (items.length <= ITEMS_PER_STEP) {
    list.append(...items.map(render));
    return list;
  }
  const [search, status, more] = [element('input'), element('p'), element('button', `Show more ${noun}`)];
  let matches = items;
  const extend = () => {
    list.append(...matches.slice(list.childElementCount, list.childElementCount + ITEMS_PER_STEP).map(render));
    status.textContent = `Showing ${list.childElementCount} of ${matches.length}${search.value && ' matching'} ${noun}.`;
    more.hidden = list.childElementCount === matches.length;
  };
  search.type = 'search';
  search.oninput = () => {
    const wanted = search.value.toLowerCase();
    matches = items.filter((item) => texts(item).some((text) => text.toLowerCase().includes(wanted)));
    list.replaceChildren();
    extend();
  };
  more.onclick = extend;
  extend();
  return element('div', element('label', `Search all ${items.length} ${noun}`, search), status, list, more);
}

const textsOfEvent = ({ title, fields }: TimelineEvent) => [title, ...fields.flat()];

function event({ kind, title, fields }: TimelineEvent): HTMLElement {
  return Object.assign(element('li', element('h3', title), card(fields)), { className: kind });
}

function timeline({ title, summary, events }: Timeline): HTMLElement {
  const list = Object.assign(element('ol'), { className: 'timeline' });
  return element(
    'section',
    textElement('h2', title),
    bullets(summary),
    paged(list, 'events', events, event, textsOfEvent),
  );
}

function render({ proven, records, timelines, signedBy, notProven }: Explanation): HTMLElement[] {
  const section = (heading: string, lines: string[]) => element('section', element('h2', heading), bullets(lines));
  return [
    section('What is proven', proven),
    element('p', element('small', LEGEND)),
    paged(element('div'), 'records', records, card, (fields) => fields.flat()),
    paged(element('div'), 'timelines', timelines, timeline, (t) => [t.title, ...t.events.flatMap(textsOfEvent)]),
    section('Who signed it', signedBy),
    section('What is not proven', notProven),
  ];
}

export function showVerdict(box: HTMLElement, { state, title, detail }: Verdict): void {
  box.className = `verdict ${state}`;
  box.replaceChildren(textElement('strong', title), textElement('p', detail));
}

/** Renders the verdict on one file, whose `name` is quoted. */
export function fileSection(
  name: string,
  verdict: Verdict,
  isOpen: boolean,
  remove: () => void,
  update: () => void,
): HTMLElement {
  const [box, button] = [element('div'), element('button', 'Remove')];
  showVerdict(box, verdict);
  button.ariaLabel = `Remove ${name}`;
  const updateAfter = (action: () => void) => () => {
    action();
    update();
  };
  button.onclick = updateAfter(remove);
  box.prepend(element('header', textElement('span', name), button));
  if (verdict.confirm) {
    const onclick = updateAfter(verdict.confirm);
    box.append(Object.assign(element('button', 'Use it as the cluster file'), { className: 'confirm', onclick }));
  }
  const section = Object.assign(element('section', box), { className: 'file' });
  if (verdict.explanation) {
    const details = element('details', element('summary', 'What this proof says'), ...render(verdict.explanation));
    section.append(Object.assign(details, { open: isOpen }));
  }
  return section;
}
