// The playback position and speed within a show (model/show.ts), and the controls that change them.
import type { Show } from './model/show';

export const SPEEDS = [1, 0.5, 0.25];

export class Playback {
  at = 0;
  playing = false;
  speed = 1;
  private until = Infinity;

  constructor(public show: Show) {}

  get over(): boolean {
    return this.at >= this.show.length;
  }

  /** Advances by `ms` of real time. If `endless` is true, the run is still growing, so playback stays on at its end. */
  advance(ms: number, endless: boolean): void {
    if (!this.playing) return;
    this.at = Math.min(this.at + ms * this.speed, this.until, this.show.length);
    if (this.at >= this.until || (this.over && !endless)) this.go(this.at);
  }

  go(at: number, playing = false): void {
    this.at = Math.max(0, Math.min(this.show.length, at));
    this.playing = playing;
    this.until = Infinity;
  }

  toggle(): void {
    this.go(this.over && !this.playing ? 0 : this.at, !this.playing);
  }

  slower(): void {
    this.speed = SPEEDS[(SPEEDS.indexOf(this.speed) + 1) % SPEEDS.length] ?? 1;
  }

  /** Plays until the next message arrives. It does not jump, so that the user sees where the message goes. */
  oneForward(): void {
    const from = this.playing && this.until < Infinity ? this.until : this.at;
    const next = this.show.flights.filter((flight) => flight.lands > from).sort((a, b) => a.lands - b.lands)[0];
    // If no message follows, as in side-by-side runs, play up to the next sentence of the narration.
    const sentence = this.show.beats.find((beat) => beat.start > from + 1);
    this.go(next ? Math.max(from, next.leaves) : sentence ? from : this.show.length, (next ?? sentence) !== undefined);
    this.until = next?.lands ?? (sentence ? sentence.start - 1 : Infinity);
  }

  oneBack(): void {
    const { flights, beats } = this.show;
    const stops = flights.length > 0 ? flights.map((flight) => flight.lands) : beats.map((beat) => beat.start - 1);
    this.go(Math.max(0, ...stops.filter((stop) => stop < this.at)));
  }

  nextEvent(): void {
    const beat = this.show.beats.find((each) => each.start > this.at);
    this.go(beat?.start ?? this.show.length, this.playing && beat !== undefined);
  }

  previousEvent(): void {
    this.go(this.show.beats.filter((each) => each.start < this.at - 400).pop()?.start ?? 0, this.playing);
  }
}
