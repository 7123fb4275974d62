// The entries that are voted on in a run, each with a label and a shape of its own.
import type { Run } from '../data';

/** Colour and outline say the same, so that neither is needed. */
export type Shape = 'a' | 'b' | 'c';
const SHAPES: readonly Shape[] = ['a', 'b', 'c'];

export interface Entry {
  block: string;
  height: number;
  view: number;
  label: string;
  shape: Shape;
}

export class Entries {
  private readonly byBlock = new Map<string, Entry>();
  private readonly byHeight = new Map<number, Entry[]>();
  private readonly wishes: string[];

  constructor(run: Run) {
    this.wishes = [
      ...new Set(run.facts.flatMap((fact) => (fact.what === 'asks' && fact.verb === 'put' ? [fact.value] : []))),
    ];
    const named = run.messages.filter((message) => message.block !== '' && message.refused !== true);
    for (const message of named) {
      if (message.kind === 'PROPOSE' || (message.kind === 'VOTE' && message.says !== '')) this.add(message);
    }
    // A vote for what nobody proposed counts as a story only where there is another.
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

  /** Of what a person wanted. */
  shapeOf(value: string): Shape | undefined {
    return SHAPES[this.wishes.indexOf(value) % SHAPES.length];
  }

  private add({ block, height, view, says }: Run['messages'][number]): void {
    if (this.byBlock.has(block)) return;
    const rivals = this.at(height).filter((other) => other.view === view);
    const free = SHAPES.filter((shape) => !rivals.some((other) => other.shape === shape));
    const wanted = this.shapeOf(says) ?? 'a';
    let label = says || '?';
    while (rivals.some((other) => other.label === label)) label += '′';
    const entry = { block, height, view, label, shape: free.includes(wanted) ? wanted : (free[0] ?? 'c') };
    this.byBlock.set(block, entry);
    this.byHeight.set(height, [...this.at(height), entry]);
  }
}
