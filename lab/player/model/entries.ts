// The log entries that replicas vote on in a run. Each gets a label and a shape that distinguish it from its rivals.
import type { Run } from '../data';

/** Each shape has its own colour and its own outline, so the viewer can tell entries apart by either one. */
export type Shape = 'a' | 'b' | 'c';
const SHAPES: readonly Shape[] = ['a', 'b', 'c'];
/** The number of characters of a label that fit in a tag or a log cell. */
export const LABEL_MAX = 7;

export interface Entry {
  block: string;
  height: number;
  view: number;
  /** All requests of the block. Under a background workload, only the last one if they do not fit. */
  label: string;
  /** What the block's requests write, in order. Of a large block, only the last request is known. */
  requests: string[];
  shape: Shape;
}

export class Entries {
  private readonly byBlock = new Map<string, Entry>();
  private readonly byHeight = new Map<number, Entry[]>();
  private readonly batches = new Map<string, string[]>();
  private readonly retries = new Set<string>();
  private readonly wishes: string[];
  private readonly isBusy: boolean;
  /** The blocks that an attack's story calls A, B and C. */
  private readonly named: string[];

  constructor(run: Run) {
    this.isBusy = run.callers > 0;
    this.named = run.story?.blocks ?? [];
    this.wishes = [
      ...new Set(run.facts.flatMap((fact) => (fact.what === 'asks' && fact.verb === 'put' ? [fact.value] : []))),
    ];
    for (const fact of run.facts) {
      if (fact.what !== 'batch') continue;
      const requests = [fact.request1, fact.request2, fact.request3, fact.request4];
      this.batches.set(
        fact.block,
        requests.flatMap((request) => request ?? []),
      );
    }
    this.findRetries(run);
    const named = run.messages.filter((message) => message.block !== '' && message.refused !== true);
    for (const message of named) {
      if (message.kind === 'PROPOSE' || (message.kind === 'VOTE' && message.says !== '')) this.add(message);
    }
    // A vote for a block that was never proposed adds an entry only if that height already has another entry.
    for (const message of named) {
      if (message.kind === 'VOTE' && this.byHeight.has(message.height)) this.add(message);
    }
  }

  get(block: string): Entry | undefined {
    return this.byBlock.get(block);
  }

  at(height: number): readonly Entry[] {
    return this.byHeight.get(height) ?? [];
  }

  /** Returns the shape for a value that a named client asked to write, or undefined for any other value. */
  shapeOf(value: string): Shape | undefined {
    return SHAPES[this.wishes.indexOf(value) % SHAPES.length];
  }

  /** Finds the committed blocks that changed nothing and hold only writes that an earlier block has executed. */
  private findRetries(run: Run): void {
    const executed = new Set<string>();
    const effective = new Set<string>();
    const lastRequest = new Map(
      run.messages.flatMap(({ kind, block, says }) => (kind === 'PROPOSE' ? [[block, says]] : [])),
    );
    for (const fact of run.facts) {
      if (fact.what !== 'wrote' || fact.block === undefined) continue;
      const { block, value } = fact;
      const requests = this.batches.get(block) ?? [lastRequest.get(block) ?? ''];
      if (value !== undefined) {
        for (const request of requests) executed.add(request);
        effective.add(block);
      } else if (requests.every((request) => this.wishes.includes(request) && executed.has(request)))
        this.retries.add(block);
    }
    // After a fork, a block can be a retry at one replica and take effect at another.
    for (const block of effective) this.retries.delete(block);
  }

  private add({ block, height, view, says }: Run['messages'][number]): void {
    if (this.byBlock.has(block)) return;
    const rivals = this.at(height).filter((other) => other.view === view);
    const wanted = this.shapeOf(says) ?? 'a';
    const requests = this.batches.get(block) ?? [says || '?'];
    const inOrder = requests.join(' → ');
    let label = this.isBusy && inOrder.length > LABEL_MAX ? says || '?' : inOrder;
    if (this.retries.has(block)) label = 'retry';
    while (rivals.some((other) => other.label === label)) label += '′';
    const free = SHAPES.filter(
      (shape) => !this.at(height).some((other) => other.shape === shape && other.label !== label),
    );
    const entry = { block, height, view, label, requests, shape: free.includes(wanted) ? wanted : (free[0] ?? 'c') };
    const named = this.named.indexOf(block);
    if (named >= 0) Object.assign(entry, { label: SHAPES[named]?.toUpperCase(), shape: SHAPES[named] });
    this.byBlock.set(block, entry);
    this.byHeight.set(height, [...this.at(height), entry]);
  }
}
