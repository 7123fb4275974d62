// The page of `loyal console`. It is rendered from State after each response and each user action.
import { byId, download } from '../view/dom';
import type { KeyProof } from './data';
import { hexOfTyped } from './format';
import { page } from './frame';
import { headingId } from './manual';
import { verdictOf } from './overview';
import { patchChildren } from './patch';
import { send } from './resource';
import { currentRoute, keysLink, token } from './route';
import { State } from './state';

const TICK_MS = 250;
const COPIED_MS = 1500;

const state = new State(update);
const firstToken = token();
let mustScroll = true;

function render(): void {
  state.expire();
  patchChildren(byId('app'), page(state));
  document.title = `${verdictOf(state).title} · LoyalKV console`;
  const { route, manual } = state;
  if (mustScroll && !(route.tab === 'manual' && (manual.outdated || !manual.data))) {
    mustScroll = false;
    const heading = route.tab === 'manual' ? document.getElementById(headingId(route.anchor)) : null;
    if (heading) heading.scrollIntoView();
    else scrollTo(0, 0);
  }
}

function update(): void {
  state.refresh();
  render();
}

async function copy(button: HTMLElement, line: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(line);
  } catch {
    // Without access to the clipboard, select the command so that the user can copy it.
    getSelection()?.selectAllChildren(button.previousElementSibling ?? button);
    return;
  }
  state.copied = line;
  render();
  setTimeout(() => {
    if (state.copied === line) state.copied = '';
    render();
  }, COPIED_MS);
}

async function downloadProof(key: string): Promise<void> {
  if (state.proof?.pending && state.proof.key === key) return;
  state.proof = { key, pending: true };
  render();
  const response = await send('/proof', { key }, firstToken);
  if (response.failure) {
    state.proof = { key, failure: response.failure };
  } else {
    const proof = response as KeyProof;
    const content = Uint8Array.from(atob(proof.base64), (character) => character.charCodeAt(0));
    download(proof.file_name, 'application/octet-stream', content);
    state.proof = { key, proof };
  }
  render();
}

addEventListener('hashchange', () => {
  // A restarted console has a new token, and the browser does not reload for a URL that differs only after the #.
  if (token() !== firstToken) return location.reload();
  const [before, after] = [state.route, currentRoute()];
  // Selecting a key keeps the position in the listing, if the listing stays visible beside the key.
  const sameListing =
    before.tab === 'keys' && after.tab === 'keys' && before.prefix === after.prefix && before.from === after.from;
  mustScroll = !(sameListing && matchMedia('(min-width: 861px)').matches);
  state.route = after;
  update();
});

addEventListener('click', ({ target }) => {
  const button = target instanceof Element ? target.closest('button') : null;
  if (!button) return;
  const { copy: line, proof: id, prove, retry } = button.dataset;
  if (line) void copy(button, line);
  const proof = state.evidence.data?.culprits.flatMap(({ proofs }) => proofs).find((each) => each.id === id);
  if (proof) download(proof.file_name, 'application/json', proof.file);
  if (prove) void downloadProof(prove);
  if (retry !== undefined) state.retry();
});

addEventListener('submit', (event) => {
  event.preventDefault();
  const typed = document.querySelector<HTMLInputElement>('input[name=prefix]')?.value ?? '';
  location.hash = keysLink({ prefix: hexOfTyped(typed) });
});

addEventListener('pointermove', ({ target, clientX }) => {
  const box = (target instanceof Element ? target.closest('.canvas') : null)?.getBoundingClientRect();
  const hover = box ? (clientX - box.left) / box.width : null;
  if (hover === state.hover) return;
  state.hover = hover;
  render();
});

// A hidden page stops polling, which also ends its watch. Its facts still expire, because the title stays visible.
document.addEventListener('visibilitychange', update);
setInterval(() => {
  if (!document.hidden) state.refresh();
  if (state.expire()) render();
}, TICK_MS);
update();
