// Keys, values and file names are untrusted, and reach the document only as text nodes.
import { VerifyError } from '../src/bytes.js';
import { parseCluster } from '../src/cluster.js';
import { describe, type Description, type Fields, printable } from '../src/describe.js';
import { looksLikeProof, MAX_FILE_BYTES, verifyProof } from '../src/proof.js';

const RECORDS_PER_STEP = 50;
const PREVIEW_LENGTH = 2000;
const chosen: { proof?: File; cluster?: File } = {};
const byId = (id: string) => document.getElementById(id)!;
let latestRun = 0;

function element(tag: string, ...children: (Node | string)[]): HTMLElement {
  const node = document.createElement(tag);
  node.append(...children);
  return node;
}

function field([label, text]: Fields[number]): HTMLElement[] {
  const content =
    text.length <= PREVIEW_LENGTH
      ? text
      : element('details', element('summary', `Show all ${text.length} characters`), text);
  return [element('dt', label), element('dd', content)];
}

function recordList(records: Fields[]): HTMLElement {
  const [list, more] = [element('div'), element('button')];
  const extend = () => {
    const shown = list.childElementCount;
    list.append(
      ...records.slice(shown, shown + RECORDS_PER_STEP).map((fields) => element('dl', ...fields.flatMap(field))),
    );
    more.textContent = `Show more records (${records.length - list.childElementCount} left)`;
    more.hidden = list.childElementCount === records.length;
  };
  more.onclick = extend;
  extend();
  return element('div', list, more);
}

function show(state: string, title: string, detail: string, description?: Description): void {
  const section = (heading: string, lines: string[]) => [
    element('h2', heading),
    element('ul', ...lines.map((line) => element('li', line))),
  ];
  byId('verdict').className = state;
  byId('verdict').replaceChildren(element('strong', title), element('p', printable(detail)));
  byId('result').replaceChildren();
  if (!description) return;
  byId('result').append(
    ...section('What is proven', description.proven),
    recordList(description.records),
    ...section('Who signed it', description.signedBy),
    ...section('What is not proven', description.notProven),
  );
}

async function update(): Promise<void> {
  const run = ++latestRun;
  const { proof, cluster } = chosen;
  if (!proof || !cluster)
    return show('waiting', 'One more file is needed', `Add ${proof ? 'cluster.toml' : 'the proof'}.`);
  show('waiting', 'Verifying', 'A large proof can take a while.');
  try {
    if (proof.size > MAX_FILE_BYTES) throw new VerifyError('not_a_proof', 'the file is larger than 1 GiB');
    const [bytes, text] = await Promise.all([proof.arrayBuffer(), cluster.slice(0, 2 << 20).text()]);
    if (run !== latestRun) return;
    const description = describe(verifyProof(new Uint8Array(bytes), parseCluster(text)));
    show('valid', 'The proof is valid', `${proof.name} was verified against ${cluster.name}.`, description);
  } catch (error) {
    if (run !== latestRun) return;
    const titles = {
      invalid: 'The proof is not valid',
      not_a_proof: 'The proof file cannot be used',
      bad_cluster: 'The cluster file cannot be used',
    };
    const reason = error instanceof Error ? error.message : String(error);
    show(
      'invalid',
      error instanceof VerifyError ? titles[error.code] : 'The files could not be checked',
      `Nothing is proven: ${reason}.`,
    );
  }
}

async function drop(files: File[]): Promise<void> {
  for (const file of files) {
    const start = await file
      .slice(0, 8)
      .arrayBuffer()
      .catch(() => new ArrayBuffer(0));
    const role = !looksLikeProof(new Uint8Array(start)) && /\.toml\b/i.test(file.name) ? 'cluster' : 'proof';
    const transfer = new DataTransfer();
    transfer.items.add(file);
    (byId(role) as HTMLInputElement).files = transfer.files;
    chosen[role] = file;
  }
  if (files.length > 0) await update();
}

for (const role of ['proof', 'cluster'] as const) {
  const input = byId(role) as HTMLInputElement;
  input.onchange = () => {
    chosen[role] = input.files?.[0];
    void update();
  };
}
document.ondragover = (event) => event.preventDefault();
document.ondrop = (event) => {
  event.preventDefault();
  void drop([...(event.dataTransfer?.files ?? [])]);
};
