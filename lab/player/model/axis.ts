// The time axis of the space-time diagram: a piecewise linear map from the time of the run to pixels.

/** Bounds of the width of one message delay, in pixels. A diagram that does not fit at the lower bound scrolls. */
const ROUND_MIN = 52;
const ROUND_MAX = 110;
/** An idle stretch is drawn at most this many message delays wide. */
const IDLE_ROUNDS = 1.25;

interface Knot {
  t: number;
  x: number;
}

export class Axis {
  /** The idle periods that are compressed instead of drawn to scale. */
  readonly breaks: { from: Knot; to: Knot }[] = [];
  readonly knots: Knot[] = [];

  /** `times`: when events happen. `round`: the usual message delay, or null for a linear axis that fits `width`. */
  constructor(times: readonly number[], round: number | null, width: number) {
    const sorted = [...new Set(times)].sort((a, b) => a - b);
    const longest = round === null ? Infinity : IDLE_ROUNDS * round;
    let x = 0;
    for (const t of sorted) {
      const from = this.knots[this.knots.length - 1];
      const gap = t - (from?.t ?? t);
      x += Math.min(gap, longest);
      const to = { t, x };
      this.knots.push(to);
      if (from && gap > 1.5 * longest) this.breaks.push({ from, to });
    }
    const fitting = width / (x || 1);
    const scale = round === null ? fitting : Math.max(ROUND_MIN / round, Math.min(ROUND_MAX / round, fitting));
    for (const knot of this.knots) knot.x *= scale;
  }

  get width(): number {
    return this.knots[this.knots.length - 1]?.x ?? 0;
  }

  xOf(t: number): number {
    let [low, high] = [0, this.knots.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.knots[middle]?.t ?? 0) <= t) low = middle + 1;
      else high = middle;
    }
    const [from, to] = [this.knots[low - 1], this.knots[low]];
    return from && to ? from.x + ((to.x - from.x) * (t - from.t)) / (to.t - from.t) : (from?.x ?? 0);
  }
}
