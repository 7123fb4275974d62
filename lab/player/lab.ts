// The player's state and the user's actions on it. The views read and call `Lab`, which does not depend on them.
import type { Behaviour, Chapter, Click, Exercise, Lesson, PageData, Party, Run, Settings, Step } from './data';
import { withLatentBreach } from './model/exercise';
import { Show } from './model/show';
import { SideBySide } from './model/side_by_side';
import { counted } from './model/words';
import { Playback } from './playback';
import type { Server } from './server';
import type { Choice } from './view/stage';

/** One version of a run, with the settings and injected steps (`clicks`) by which it differs from its scenario. */
export interface Future {
  show: Show;
  set: Settings;
  clicks: Click[];
  /** Describes the user's last change, such as "Replica 1: crash". */
  label: string;
  /** The same run without the last change. It is set only if the previous future differs in other steps as well. */
  without?: Future | undefined;
}

/** A future without its run, which the simulator can compute again. */
interface Recipe extends Pick<Future, 'set' | 'clicks' | 'label'> {
  without?: Recipe | undefined;
}

/** The user's changes to a run, as plain data that outlasts the page. */
export interface Changes {
  /** The futures that Undo returns to, followed by the current one. */
  futures: Recipe[];
  /** The playback position, or null while it plays. */
  at: number | null;
}

const recipeOf = ({ set, clicks, label, without }: Future): Recipe => ({
  set,
  clicks,
  label,
  without: without && recipeOf({ ...without, without: undefined }),
});
/** Returns the time of the step that the user injected last. */
export const lastChangeOf = (future: Future | undefined): number => future?.clicks[future.clicks.length - 1]?.at ?? 0;
const differs = ({ set, clicks }: Recipe): boolean => clicks.length + Object.keys(set).length > 0;

/** The number of changes that can be undone after a reload, which has to simulate each of them. */
const UNDOS_KEPT = 5;
const LOOK_EVERY_MS = 300;
/** A client that has just received a reply cannot start its next request at the same moment. */
const REST_MS = 50;
/** The value of `Lab.variant` while all variants play side by side. */
export const ALL_VARIANTS = -1;

const unanswered = (): Partial<Lab> => ({ guess: null, hands: [], revealed: false, showsNotes: false });

export class Lab {
  /** True while the start page covers the player. */
  atStart = false;
  chapter = 0;
  variant = 0;
  future: Future | undefined;
  /** The futures that the user's changes have replaced, oldest first. Undo returns to the last one. */
  earlier: Future[] = [];
  /** Plays the run on the screen, which is normally `future` or `before`. */
  playback: Playback | undefined;
  asking = false;
  guess: number | null = null;
  hands: number[] = [];
  /** The variants of this chapter that the user has watched to the end, by index. */
  results = new Map<number, Show>();
  chosen: Choice | null = null;
  doing = false;
  teacher = false;
  /** In teach mode, the answer and the notes stay hidden until the teacher reveals them. */
  revealed = false;
  showsNotes = false;
  notice = '';
  behaviours: Behaviour[] = [];
  /** The chapter that runs on real processes, if any. `real` is true while those processes run. */
  realChapter: number | null = null;
  real = false;
  /** Incremented on every state change except a move of the playback position. The views redraw when it changes. */
  version = 0;
  /** Numbers the requests to the server, so that the response to a superseded request is ignored. */
  private ticket = 0;

  constructor(
    readonly data: PageData,
    readonly server: Server | null,
    private readonly changed: () => void,
  ) {}

  get current(): Chapter | undefined {
    return this.data.chapters[this.chapter];
  }
  get lesson(): Lesson | null {
    return this.lessonOf(this.chapter, this.variant);
  }
  /** A report shows an exercise as three ordinary variants. */
  get exercise(): Exercise | null {
    return this.data.mode === 'report' ? null : (this.current?.exercise ?? null);
  }
  get hidesAnswer(): boolean {
    return this.teacher && !this.revealed && !this.isChanged && Boolean(this.lesson?.ask);
  }
  get hasStartPage(): boolean {
    return this.data.mode === 'live' || this.data.mode === 'site';
  }
  get eyes(): Party | null {
    const beforeAll = this.asking && !this.lesson?.eyes;
    return this.chosen && !this.doing && !beforeAll && this.chosen.to === undefined ? this.chosen.who : null;
  }
  get isChanged(): boolean {
    return this.future !== undefined && differs(this.future);
  }
  /** Null if the run is unchanged, or on real processes, whose run the server keeps. */
  get changes(): Changes | null {
    const { future, playback } = this;
    if (!future?.show.run.simulated || !playback || !this.isChanged) return null;
    return {
      futures: [...this.earlier.slice(-UNDOS_KEPT), future].map(recipeOf),
      at: playback.playing || playback.show !== future.show ? null : playback.at,
    };
  }
  /** The future to compare with, which lacks only the last change. */
  get before(): Future | undefined {
    return this.future?.without ?? this.earlier[this.earlier.length - 1];
  }
  /** Returns whichever of `future` and `before` is not on the screen, or undefined if there is only one future. */
  get other(): Future | undefined {
    const { before } = this;
    return before && this.playback?.show === before.show ? this.future : before;
  }

  update(change: Partial<Lab> = {}): void {
    Object.assign(this, change);
    this.version += 1;
    this.changed();
  }

  /** Opens a chapter at its beginning. In a static site, other chapters are on other pages. */
  async start(chapter: number): Promise<void> {
    const { page, recordings, overview } = this.data.chapters[chapter] ?? {};
    if (page !== undefined && !recordings) location.assign(this.linkTo(page));
    else if (chapter === this.realChapter) await this.startReal({}, !this.real || this.atStart);
    else await this.open(chapter, overview ? ALL_VARIANTS : 0, true);
  }

  /** Returns the address of another page of a static site. Teach mode carries over. */
  linkTo(page: string): string {
    return this.teacher ? `${page}?teach` : page;
  }

  /** Shows the start page, or returns from it to the paused lesson. */
  toggleStartPage(): void {
    if (!this.hasStartPage || !this.playback) return;
    this.playback.go(this.playback.at);
    this.update({ atStart: !this.atStart, notice: '' });
  }

  reveal(): void {
    if (!this.asking) this.update({ revealed: true, showsNotes: true });
  }

  async open(chapter: number, variant: number, ask: boolean, set: Settings = {}): Promise<void> {
    const lesson = this.lessonOf(chapter, variant);
    await this.attempt(
      () => this.showOf(chapter, variant, set),
      (show) => {
        const changed = Object.keys(set).length > 0;
        const person = show.run.people.findIndex((name) => name.toLowerCase() === lesson?.eyes.toLowerCase());
        if (chapter !== this.chapter || ask) Object.assign(this, { ...unanswered(), results: new Map() });
        const asking = ask && Boolean(lesson?.ask);
        const chosen =
          person < 0 || changed || variant === ALL_VARIANTS
            ? null
            : { who: [...show.worldAt(0).people.keys()][person] ?? 0 };
        Object.assign(this, {
          atStart: false,
          chapter,
          variant,
          asking,
          chosen,
          doing: this.server !== null && Boolean(this.data.chapters[chapter]?.exercise),
          earlier: [],
          future: { show, set, clicks: [], label: '' },
        });
        this.watch(show, 0, !asking);
      },
    );
  }

  /** Opens a variant with the changes that the user had made to it. */
  async restore(chapter: number, variant: number, { futures, at }: Changes): Promise<void> {
    const futureOf = async (recipe: Recipe): Promise<Future> => {
      const run = await this.runOf(chapter, variant, recipe.set, recipe.clicks);
      const show = new Show(run, this.lessonOf(chapter, variant), differs(recipe));
      return { ...recipe, show, without: recipe.without && (await futureOf(recipe.without)) };
    };
    await this.attempt(
      () => Promise.all(futures.map(futureOf)),
      (earlier) => {
        const future = earlier.pop();
        if (!future) return;
        Object.assign(this, { chapter, variant, earlier, future });
        this.doing = this.server !== null && this.exercise !== null;
        this.watch(future.show, at ?? future.show.placeOf(lastChangeOf(future)), at === null);
      },
    );
  }

  /** Applies `how` to the playback, unless the lesson's question is still waiting for an answer. */
  move(how: (playback: Playback) => void): void {
    if (this.playback && !this.asking) how(this.playback);
    this.changed();
  }

  /** Rewinds and shows the question. Used for a variant that has its own question. */
  ask(): void {
    this.playback?.go(0);
    this.update({ ...unanswered(), asking: true });
  }

  answer(guess: number | null): void {
    this.playback?.go(0, true);
    this.update({ guess, asking: false });
  }

  choose(choice: Choice | null): void {
    if (this.asking) return;
    const again = JSON.stringify(choice) === JSON.stringify(this.chosen);
    this.update({ chosen: again ? null : choice, doing: choice?.to !== undefined || this.doing });
  }

  /** Injects `steps` just after the playback position. `requests` follow, in the runs both with and without `steps`. */
  async act(label: string, steps: Step[], requests: Step[] = []): Promise<void> {
    const { playback, server } = this;
    const from = this.other === this.future ? this.before : this.future;
    if (!playback || !from || !server) return;
    if (this.real) {
      await this.actOnReal(server, from, [...steps, ...requests]);
      return;
    }
    const at = (Math.floor(playback.show.timeAt(playback.at) * 1000 + 0.001) + 1) / 1000;
    // Drop the steps that the user had injected after this time. Client requests are kept, except in an exercise.
    const common = [
      ...from.clicks.filter((click) => click.at <= at || (click.key === 'ask' && !this.exercise)),
      ...requests.map((step) => ({ ...step, at: at + REST_MS })),
    ];
    const clicks = [...common, ...steps.map((step) => ({ ...step, at }))];
    const isComparable = this.exercise !== null || JSON.stringify(common) === JSON.stringify(from.clicks);
    const showOf = async (added: Click[]): Promise<Show> =>
      new Show(await this.runOf(this.chapter, this.variant, from.set, added), this.lesson, true);
    // An exercise stays paused, so that the student can inject several faults at one moment.
    const plays = !this.exercise || playback.playing || playback.over;
    await this.attempt(
      async () => ({
        show: await showOf(clicks),
        without: isComparable ? undefined : { ...from, show: await showOf(common), clicks: common },
      }),
      ({ show, without }) => {
        Object.assign(this, {
          earlier: [...this.earlier.filter((each) => each !== from), from],
          future: { show, set: from.set, clicks, label, without },
          chosen: null,
        });
        this.watch(show, show.placeOf(at), plays);
      },
    );
  }

  undo(): void {
    const before = this.earlier.pop();
    if (!before) return;
    const at = lastChangeOf(this.future);
    this.watch(before.show, before.show.placeOf(at) - 1, false);
    this.update({ future: before, notice: '' });
  }

  /** Switches to the other future, at the same time of the run. */
  switchFuture(): void {
    const { other, playback } = this;
    if (!other || !playback) return;
    this.watch(other.show, playback.over ? Infinity : other.show.placeOf(playback.show.timeAt(playback.at)), false);
    this.update();
  }

  /** Changes a cluster or timer setting, and starts a new run from the beginning. */
  async setAnew(path: string, value: string): Promise<void> {
    const set = { ...this.future?.set, [path]: value };
    await (this.real ? this.startReal(set, false) : this.open(this.chapter, this.variant, false, set));
    this.update({ notice: this.notice || 'The setting changed, so a new run has started from the beginning.' });
  }

  async runOf(chapter: number, variant: number, set: Settings, clicks: Click[]): Promise<Run> {
    const of = this.data.chapters[chapter];
    const recorded = of?.recordings?.find(
      (each) => each.variant === variant && JSON.stringify(each.set) === JSON.stringify(set),
    );
    const run =
      of && this.server ? await this.server.run(of, variant, set, clicks) : (recorded?.run ?? of?.runs?.[variant]);
    if (!run) throw new Error('This page does not contain that run.');
    return of?.exercise && clicks.length > 0 ? withLatentBreach(run) : run;
  }

  private lessonOf(chapter: number, variant: number): Lesson | null {
    const of = this.data.chapters[chapter];
    return (variant === ALL_VARIANTS ? of?.overview : of?.variants[variant]?.lesson) ?? null;
  }

  private async showOf(chapter: number, variant: number, set: Settings): Promise<Show> {
    const lesson = this.lessonOf(chapter, variant);
    if (variant !== ALL_VARIANTS || !lesson)
      return new Show(await this.runOf(chapter, variant, set, []), lesson, Object.keys(set).length > 0);
    const seen = chapter === this.chapter ? this.results.get(ALL_VARIANTS) : undefined;
    if (seen) return seen;
    const names = this.data.chapters[chapter]?.variants.map(({ name }) => name) ?? [];
    const others = names.slice(1).map((_, i) => this.runOf(chapter, i + 1, {}, []));
    return new SideBySide(await Promise.all([this.runOf(chapter, 0, {}, []), ...others]), names, lesson);
  }

  // ---- Real processes

  /** Shows the real cluster. With `join`, that is the one that is already running, if there is one. */
  async startReal(set: Settings, join: boolean): Promise<void> {
    const { server } = this;
    const chapter = this.data.chapters[this.realChapter ?? -1];
    if (!server || !chapter) return;
    this.update({ notice: 'The replica processes are starting.' });
    await this.attempt(
      () => server.startReal(chapter, set, join),
      () => {
        Object.assign(this, {
          real: true,
          atStart: false,
          chapter: this.realChapter,
          variant: 0,
          asking: false,
          chosen: null,
          earlier: [],
          future: undefined,
          notice: 'The replica processes are starting.',
        });
        void this.follow(server, this.ticket);
      },
    );
  }

  /** Replays the real run's steps at the same times in the simulator, where the user can rewind. */
  async simulateReal(): Promise<void> {
    const from = this.future;
    if (!from) return;
    await this.attempt(
      () => this.runOf(this.chapter, 0, from.set, from.clicks),
      (run) => {
        const show = new Show(run, this.lesson, true);
        this.future = { ...from, show, label: 'same steps as the real run' };
        this.watch(show, 0, true);
      },
    );
  }

  private async actOnReal(server: Server, future: Future, steps: Step[]): Promise<void> {
    try {
      for (const step of steps) future.clicks.push({ ...step, at: (await server.stepReal(step)).at });
      this.playback?.go(Infinity, true);
      this.update({ chosen: null, notice: '' });
    } catch (error) {
      this.update({ notice: (error as Error).message });
    }
  }

  private async follow(server: Server, ticket: number): Promise<void> {
    let shownCluster: number | undefined;
    for (let over = false, seen = ''; !over; await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS))) {
      const sight = await server.lookAtReal().catch((error: unknown) => error as Error);
      if (ticket !== this.ticket) return;
      if (sight instanceof Error) {
        this.update({ real: false, notice: sight.message });
        return;
      }
      const { run, cluster, set, clicks } = sight;
      over = sight.over;
      const news = JSON.stringify([cluster, clicks.length, run?.messages.length, run?.facts.length, run?.breach, over]);
      if (run && news !== seen) {
        seen = news;
        const show = new Show(run, this.lesson, true);
        const before = cluster === shownCluster ? this.playback : undefined;
        const greeting = shownCluster === undefined ? '' : 'Another page has started a new run.';
        // The server may have forgotten this page when the previous cluster stopped.
        if (shownCluster !== undefined && cluster !== shownCluster && !over && this.current)
          void server.startReal(this.current, set, true).catch(() => undefined);
        shownCluster = cluster;
        this.watch(show, before?.at ?? 0, before?.playing ?? true);
        this.update({
          future: { show, set, clicks, label: '' },
          notice: before ? this.notice : greeting,
        });
      }
      if (over) {
        const minutes = run && !run.unfinished ? Math.round(run.end / 60_000) : 0;
        const limit = minutes > 0 ? `The run has reached its time limit of ${counted(minutes, 'minute')}. ` : '';
        this.update({ real: false, notice: `${limit}The replica processes have exited.` });
      }
    }
  }

  private watch(show: Show, at: number, playing: boolean): void {
    this.playback ??= new Playback(show);
    this.playback.show = show;
    this.playback.go(at, playing);
  }

  /**
   * Runs `ask` and passes its result to `take`. An error is shown as a notice and changes nothing else. On success, the
   * page stops showing the real cluster, unless `take` has started a new one. If `take` opens another chapter, the
   * cluster keeps running for a while, so that the user can go back to it.
   */
  private async attempt<T>(ask: () => Promise<T>, take: (answer: T) => void): Promise<void> {
    const wasReal = this.real;
    const ticket = wasReal ? this.ticket : ++this.ticket;
    try {
      const answer = await ask();
      if (ticket !== this.ticket) return;
      this.ticket += 1;
      Object.assign(this, { real: false, notice: '' });
      take(answer);
      if (wasReal && !this.real && this.chapter === this.realChapter) void this.server?.leaveReal();
      this.update();
    } catch (error) {
      this.update({ notice: (error as Error).message });
    }
  }
}
