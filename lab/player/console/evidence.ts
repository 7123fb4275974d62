// The Evidence tab: signed proof that a replica violated the protocol.
import { h, type Child } from '../view/dom';
import { icon } from '../view/icons';
import type { Culprit, Evidence, Proof, Statement } from './data';
import { capitalized, counted } from './format';
import { basisTag, commandRow, emptyState, loaded, panel, pill } from './parts';
import { manualLink } from './route';
import type { State } from './state';

/** Shows statements of one type side by side, and highlights the fields in which they differ. */
function statementTable(statements: Statement[]): HTMLElement {
  const names = new Set(statements.flatMap(({ fields }) => fields.map(([name]) => name)));
  const rows = [...names].map((name) => {
    const values = statements.map(({ fields }) => fields.find(([each]) => each === name)?.[1] ?? '');
    const differs = new Set(values).size > 1;
    const cells = values.map((value) => h('td', {}, value));
    return h('tr', { class: differs && 'differs' }, h('th', { scope: 'row' }, name, differs && ' ≠'), cells);
  });
  const ordinals = statements.length === 2 ? ['first ', 'second '] : [''];
  const titles = statements.map(({ title }, i) => h('th', { scope: 'col' }, capitalized(`${ordinals[i]}${title}`)));
  return h('table', { class: 'statements' }, h('tr', {}, h('td'), titles), rows);
}

function proofCard(state: State, proof: Proof): HTMLElement {
  const { statements, held_by } = proof;
  const paired = statements[0]?.title === statements[1]?.title ? 2 : 1;
  const groups = [statements.slice(0, paired), ...statements.slice(paired).map((statement) => [statement])];
  const facts = [
    `Proof ${proof.id.slice(0, 12)} (${proof.kind})`,
    `epoch ${proof.epoch}`,
    proof.view !== null && `view ${proof.view}`,
    proof.height !== null && `height ${proof.height}`,
    `held by replica${held_by.length > 1 ? 's' : ''} ${held_by.join(', ')}`,
  ];
  return h(
    'article',
    { id: `proof-${proof.id}`, class: 'proof' },
    h(
      'div',
      { class: 'heading' },
      h(
        'div',
        {},
        h('h3', {}, `${capitalized(proof.explanation)}.`),
        h('p', { class: 'soft' }, facts.filter(Boolean).join(' · ')),
      ),
      h('button', { class: 'button', name: 'download', 'data-proof': proof.id }, icon('download', 16), 'Download'),
    ),
    h('details', {}, h('summary', {}, 'What it signed'), groups.map(statementTable)),
    commandRow(state, { label: 'Verify', line: proof.verify }),
  );
}

function culpritPanel(state: State, evidence: Evidence, culprit: Culprit): HTMLElement {
  const { id, member, count, proofs } = culprit;
  const runbook = h('a', { href: manualLink('operate/runbooks/liar.md') }, 'Follow the runbook');
  return panel(
    `culprit-${id}${member ? '' : '-former'}`,
    [`Replica ${id} violated the protocol `, member ? pill('critical', 'Still a member') : pill('neutral', 'Removed')],
    basisTag('verified'),
    h(
      'p',
      { class: 'lead' },
      'Its key signed messages that no correct replica would sign. Anyone who has cluster.toml can verify a downloaded ',
      'proof offline, without trusting you. ',
      member && [runbook, ' to share the proof and replace the replica.'],
    ),
    member && commandRow(state, { label: 'Replace', line: culprit.replace }),
    proofs.map((proof) => proofCard(state, proof)),
    count > proofs.length && [
      h('p', { class: 'note' }, `${counted(count - proofs.length, 'more proof')} not shown.`),
      commandRow(state, { label: 'List all', line: evidence.list }),
    ],
  );
}

const VERDICTS = {
  none: [
    'good',
    'A replica that signs conflicting messages leaves proof here. A crash, silence or slowness leaves none.',
  ],
  unknown: ['open', 'The replicas that responded could be the faulty ones.'],
  impossible: ['info', 'Only the Byzantine fault model can prove that a replica has misbehaved.'],
} as const;

function verdictPanel(verdict: keyof typeof VERDICTS, summary: string): HTMLElement {
  const [symbol, explanation] = VERDICTS[verdict];
  return h(
    'section',
    { id: `verdict-${verdict}`, class: 'panel' },
    emptyState(symbol, capitalized(summary), explanation),
  );
}

export function evidenceTab(state: State): Child {
  const needs = 'The console’s key may not read evidence. Restart the console with the key of an admin or an auditor.';
  return loaded(state.evidence, needs, (evidence) => [
    evidence.verdict === 'found'
      ? evidence.culprits.map((culprit) => culpritPanel(state, evidence, culprit))
      : verdictPanel(evidence.verdict, evidence.summary),
    evidence.gaps.map((gap) => h('p', { class: 'note warning' }, h('bdi', {}, capitalized(gap)))),
  ]);
}
