// The data that the player receives (lab/report/play.cpp, lab/live/live.cpp). Times are in milliseconds of the run.

/** A participant's ID. Replicas start at 0, twins (second copies with the same key) at 500, and clients at 1000. */
export type Party = number;
export const FIRST_TWIN = 500;
export const STORE = 998;
export const CLIENTS = 999;
export const FIRST_CLIENT = 1000;

/** The consensus core counts time in ticks of this length, so a timeout fires up to one tick early or late. */
export const TICK_MS = 10;

export interface Place {
  height: number;
  block: string;
}

export interface Message extends Place {
  t: number;
  /** The arrival time, or null if the message was lost. */
  r: number | null;
  from: Party;
  to: Party;
  kind: string;
  view: number;
  says: string;
  /** Set if a vote includes a commit vote: the block that the voter has seen a quorum of prepare votes for. */
  sure?: Place;
  refused?: boolean;
  /** In an attack: the number of the story's step that is about this message. */
  step?: number;
}

/** An event of the run other than a message. sim/fact.h and lab/verdict/record.h document the fields of each kind. */
export type Fact = { t: number; who: Party } & (
  | { what: 'wrote'; height?: number; block?: string; key?: string; value?: string; stamp?: number }
  | { what: 'reached'; height: number }
  | { what: 'dropped'; value: string; kept: string; stamp: number; kept_stamp: number }
  | { what: 'flipped'; key: string; value: string; before: string; after: string }
  | { what: 'entered'; view: number; leader: number }
  | { what: 'gave-up'; view: number; why: string }
  | { what: 'state'; state: string }
  | { what: 'patience'; ms: number }
  | { what: 'timeout'; view: number; ms: number }
  | { what: 'batch'; block: string; request1: string; request2: string; request3?: string; request4?: string }
  | { what: 'clock'; ahead: number; error?: number }
  | { what: 'misses'; peer: number; silent: number }
  | { what: 'lock'; holder?: Party; token: number; left?: number }
  | {
      what: 'asks';
      verb: 'put' | 'get' | 'lock' | 'unlock' | 'sleep';
      key: string;
      value: string;
      token: number;
      ms: number;
    }
  | { what: 'told'; outcome: string; value: string; token: number }
  | { what: 'lies'; fault?: string; plain?: string }
  | { what: 'pause'; ms: number }
  | { what: 'skew'; fault?: string; ms?: number }
  | { what: 'disk'; fault?: string }
  | { what: 'link'; to: Party; fault: string; cut: number; drop: number; delay: number }
  | { what: 'split'; fault: string }
  | { what: 'replaced'; height: number }
  | { what: 'healed'; part: 'links' | 'all' }
  | { what: 'proof'; culprit: number; kind: string }
  | { what: 'skip'; messages?: number }
  | { what: 'crash' | 'restart' | 'wake' }
);
export type FactOf<What extends Fact['what']> = Extract<Fact, { what: What }>;

/** The first violation of a safety or liveness property in the run. */
export interface Breach {
  t: number;
  /** `checked` (any other safety check of the simulator) and `live` (liveness) occur only in attack runs. */
  property: 'agreement' | 'linearizable' | 'durable' | 'once' | 'checked' | 'live';
  text: string;
  replicas: number[];
  height: number;
  /** The client operation that violates the property, or null if the checker names none. */
  deed: { who: Party; op: string; applied: boolean; value: string | null; expect: string | null } | null;
}

/** The protocol rules that a run can switch off (sim/rules/protocol_change.h). */
export type Rule = 'quorum' | 'second-round' | 'sync' | 'deduplication' | 'fencing' | 'availability';

/** The story of `loyal lab attack`, as printed (lab/attack/attack_story.h). */
export interface Story {
  opening: string;
  /** A step happens at `t`, and has taken effect at `until`. */
  steps: { text: string; t: number; until: number }[];
  end: string;
  /** The blocks that the story calls A, B and C. */
  blocks: string[];
}

export interface Run {
  /** The fault model: "byzantine", "crash", or "none" for a last-write-wins store without consensus. */
  model: string;
  n: number;
  /** `need`: the quorum size. `equal`: matching replies that a client needs. `bears`: Byzantine replicas tolerated. */
  need: number;
  equal: number;
  bears: number;
  /** The rules that are switched off in this run and its quorum size, joined by "+". */
  without: string | null;
  traitors: number[];
  twins: number[];
  callers: number;
  people: string[];
  delay: number;
  simulated: boolean;
  seed: string;
  hash: string;
  end: number;
  unfinished: boolean;
  leftOut: number;
  outcome: 'as-expected' | 'violated' | 'inconclusive';
  reasons: string[];
  breach: Breach | null;
  /** In an exercise: a violation that appeared only after the visible run (model/exercise.ts). */
  latent?: Breach;
  story?: Story;
  messages: Message[];
  /** The primary's heartbeats, if the lesson draws timeouts. */
  heartbeats: Pick<Message, 't' | 'r' | 'from' | 'to'>[];
  facts: Fact[];
  /** The text of the scenario file that reproduces this run. */
  text?: string;
}

/** The narration and display options of a lesson. lab/plan/lesson.h documents the fields. */
export interface Lesson {
  tab: string;
  concept: string;
  summary: string[];
  /** The extra pictures to draw, such as "log". */
  show: string[];
  sideBySide: boolean;
  scene: string;
  ask: string;
  options: string[];
  right: number;
  say: string[];
  end: string;
  result: string;
  notes: string;
  stage: 'replicas' | 'store' | 'clocks';
  book: string;
  eyes: string;
  hide: string[];
  from: number;
  until: number;
  slider: { path: string; values: string[]; label: string } | null;
}

export interface Variant {
  name: string;
  lesson: Lesson | null;
}

/** A run that was computed in advance, with the slider setting that it was computed for. */
export interface Recording {
  variant: number;
  set: Settings;
  run: Run;
}

export interface Exercise {
  rule: Rule;
  goal: string;
  /** The conditions of the goal. lab/plan/exercise.h documents them. */
  violates: Breach['property'] | '';
  traitorsMax: number;
  writesNeedLock: boolean;
  hints: string[];
}

export interface Chapter {
  exercise?: Exercise | null;
  name: string;
  title: string;
  variants: Variant[];
  /** The narration for all variants together, if the lesson plays them side by side. */
  overview?: Lesson | null;
  /** The run of each variant, in a report or a shared page. */
  runs?: Run[];
  /** In a static site, `page` is the chapter's HTML file. Only that file contains the chapter's `recordings`. */
  page?: string;
  recordings?: Recording[];
  text?: string;
}

export interface PageData {
  mode: 'live' | 'shared' | 'site' | 'report';
  chapters: Chapter[];
}

export interface Behaviour {
  name: string;
  plain: string;
  what: string;
  needsReplica: boolean;
  hasFriend: boolean;
  example: string;
}

export interface Catalogue {
  chapters: Chapter[];
  behaviours: Behaviour[];
  real: boolean;
  /** The chapter to open first, or null for the start page. */
  opened: string | null;
}

/** A step of a scenario. */
export interface Step {
  key: string;
  value: string;
}
export type Click = Step & { at: number };
export type Settings = Record<string, string>;

/** The run on real processes so far. Every open page gets the same one, and any of them can change it. */
export interface RealRun {
  /** Null while the processes start. */
  run: Run | null;
  over: boolean;
  /** Increases when a new cluster replaces the previous one. */
  cluster: number;
  set: Settings;
  clicks: Click[];
}
