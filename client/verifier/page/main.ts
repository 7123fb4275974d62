// Takes the two files, verifies the proof, and shows the verdict.
import { utf8, VerifyError } from '../src/bytes.js';
import { parseCluster } from '../src/cluster.js';
import { explain, type Explanation } from '../src/describe.js';
import { looksLikeProof, MAX_FILE_BYTES, verifyProof } from '../src/proof.js';
import { ascii, quote } from '../src/quote.js';
import { render, textElement } from './view.js';

const chosen: { proof?: File; cluster?: File } = {};
const byId = (id: string) => document.getElementById(id)!;
let latestRun = 0;

function show(state: string, title: string, detail: string, description?: Explanation): void {
  byId('verdict').className = state;
  byId('verdict').replaceChildren(textElement('strong', title), textElement('p', detail));
  byId('result').replaceChildren(...(description ? render(description) : []));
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
    const proven = verifyProof(new Uint8Array(bytes), parseCluster(text));
    show(
      'valid',
      proven.restore ? 'The proof is valid, and comes from a restored cluster' : 'The proof is valid',
      `${quote(utf8(proof.name))} was verified against ${quote(utf8(cluster.name))}.`,
      explain(proven),
    );
  } catch (error) {
    if (run !== latestRun) return;
    const titles = {
      invalid: 'The proof is not valid',
      earlier_cluster: 'Not verified: the proof names the cluster from before a restore',
      other_cluster: 'The proof is not valid for this cluster',
      unexpected: 'The proof is not the expected one',
      not_a_proof: 'The proof file cannot be used',
      bad_cluster: 'The cluster file cannot be used',
    };
    const reason = error instanceof Error ? error.message : String(error);
    show(
      'invalid',
      error instanceof VerifyError ? titles[error.reason ?? error.code] : 'The files could not be checked',
      `Nothing is proven: ${ascii(reason)}.`,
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
