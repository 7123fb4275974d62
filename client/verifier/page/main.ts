// Keeps the list of the files that were dropped or chosen, and shows their verdicts.
import { type AddedFile, nameOf, overallVerdict, recognize, type Verdict, verdictOn } from './files.js';
import { fileSection, showVerdict } from './view.js';

const input = document.getElementById('files') as HTMLInputElement;
const banner = document.getElementById('verdict')!;
const list = document.getElementById('result')!;

const added = new Set<Promise<AddedFile>>();
let latestRun = 0;

async function update(): Promise<void> {
  const run = ++latestRun;
  showVerdict(banner, { state: 'neutral', title: 'Verifying', detail: 'A large proof can take a while.' });
  list.replaceChildren();
  const entries = [...added];
  const files = await Promise.all(entries);
  const verdicts = new Map<AddedFile, Verdict>();
  // One at a time, because a proof can have 1 GiB.
  for (const file of files) if (run === latestRun) verdicts.set(file, await verdictOn(file, files));
  if (run !== latestRun) return;

  const hasOneProof = files.filter((file) => file.kind === 'proof').length === 1;
  const refresh = () => {
    input.focus();
    void update();
  };
  const sections = files.map((file, i) =>
    fileSection(nameOf(file), verdicts.get(file)!, hasOneProof, () => added.delete(entries[i]!), refresh),
  );
  // An open explanation is long, and must not push another file's verdict out of sight.
  const isOpen = (section: HTMLElement) => Number(section.querySelector('details[open]') !== null);
  list.replaceChildren(...sections.sort((a, b) => isOpen(a) - isOpen(b)));
  if (files.length > 0) showVerdict(banner, overallVerdict(verdicts));
  else banner.replaceChildren();
}

function add(files: Iterable<File>): void {
  for (const file of files) added.add(recognize(file));
  void update();
}

input.onchange = () => {
  add(input.files ?? []);
  input.value = '';
};
document.ondragover = (event) => event.preventDefault();
document.ondrop = (event) => {
  event.preventDefault();
  add(event.dataTransfer?.files ?? []);
};
