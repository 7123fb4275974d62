// Helpers that build DOM elements. Data from a run becomes only text nodes and attributes, and is never parsed as HTML.
export type Child = Node | string | null | undefined | false | readonly Child[];
type Attributes = Record<string, string | number | boolean | undefined | (() => void)>;

function nodesOf(child: Child): (Node | string)[] {
  if (child === null || child === undefined || child === false) return [];
  return typeof child === 'string' || child instanceof Node ? [child] : child.flatMap(nodesOf);
}

function grown<T extends Element>(element: T, attributes: Attributes, children: Child[]): T {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (value !== undefined && value !== false) element.setAttribute(name, String(value));
  }
  element.append(...nodesOf(children));
  return element;
}

/** Creates an HTML element. An attribute whose value is a function becomes a listener for the event of that name. */
export function h<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: Child[]
): HTMLElementTagNameMap[Tag] {
  return grown(document.createElement(tag), attributes, children);
}

export function svg<Tag extends keyof SVGElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: Child[]
): SVGElementTagNameMap[Tag] {
  return grown(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

export function byId(id: string): HTMLElement {
  const element = document.getElementById(id);
  if (!element) throw new Error(`the page has no #${id}`);
  return element;
}

export const classes = (...names: (string | false | undefined)[]): string => names.filter(Boolean).join(' ');

/** Renders a sentence, with the text between **double asterisks** in bold. */
export const rich = (text: string): Child => text.split('**').map((part, i) => (i % 2 === 1 ? h('b', {}, part) : part));
export const plain = (text: string): string => text.replaceAll('**', '');

const drawn = new WeakMap<Element, string>();

/** Rebuilds the element's content if `state` has changed since the last call. Focus is restored by control name. */
export function refresh(element: Element, state: unknown, build: () => Child): void {
  const key = JSON.stringify(state);
  if (drawn.get(element) === key) return;
  drawn.set(element, key);
  const focused =
    element.contains(document.activeElement) && document.activeElement !== element ? document.activeElement : null;
  element.replaceChildren(...nodesOf(build()));
  if (focused) {
    const controls = [...element.querySelectorAll<HTMLElement>('button, select, input')];
    const same = controls.find((control) => control.getAttribute('name') === focused.getAttribute('name'));
    (same ?? controls[0] ?? byId('play')).focus({ preventScroll: true });
  }
}

export function download(name: string, type: string, content: BlobPart): void {
  const url = URL.createObjectURL(new Blob([content], { type }));
  h('a', { href: url, download: name }).click();
  setTimeout(() => {
    URL.revokeObjectURL(url);
  }, 60_000);
}
