// The time bar and its buttons.
import { lastChangeOf } from '../lab';
import type { Lab } from '../lab';
import type { Beat } from '../model/pace';
import { duration } from '../model/words';
import type { Playback } from '../playback';
import { byId, h, plain, refresh } from './dom';
import { icon } from './icons';

const MARKS_APART = 26;

export class Bar {
  private readonly track = byId('track') as HTMLInputElement;

  constructor(private readonly lab: Lab) {
    const wire = (id: string, act: (playback: Playback) => void): void => {
      byId(id).addEventListener(id === 'track' ? 'input' : 'click', () => {
        lab.move(act);
      });
    };
    byId('back').append(icon('back'));
    byId('forward').prepend(icon('forward'));
    byId('jump').prepend(icon('jump'));
    wire('back', (playback) => {
      playback.oneBack();
    });
    wire('play', (playback) => {
      playback.toggle();
    });
    wire('forward', (playback) => {
      playback.oneForward();
    });
    wire('jump', (playback) => {
      playback.nextEvent();
    });
    wire('speed', (playback) => {
      playback.slower();
    });
    wire('track', (playback) => {
      playback.go(this.track.valueAsNumber);
    });
  }

  draw(playback: Playback): void {
    const { lab, track } = this;
    const { show, at } = playback;
    refresh(byId('marks'), lab.version, () => {
      for (const id of ['back', 'play', 'forward', 'jump', 'track']) byId(id).toggleAttribute('disabled', lab.asking);
      track.max = String(Math.ceil(show.length));
      // Hide the marks while the question is open, because they would give the answer away.
      return !lab.asking && this.marks(playback);
    });
    const t = Math.max(0, show.timeAt(at));
    const clock = t < 1000 ? [String(Math.round(t)), ' ms'] : [(t / 1000).toFixed(2), ' s'];
    track.valueAsNumber = Math.ceil(at);
    track.style.setProperty('--at', `${((100 * at) / show.length).toFixed(1)}%`);
    refresh(byId('clock'), [clock, lab.real], () => {
      track.setAttribute('aria-valuetext', duration(t));
      return [lab.real && h('span', { class: 'real' }, 'real time'), h('b', {}, clock[0]), clock[1]];
    });
    refresh(byId('play'), playback.playing, () =>
      playback.playing ? [icon('stop'), 'Pause'] : [icon('play'), 'Play'],
    );
    refresh(byId('speed'), playback.speed, () =>
      playback.speed === 1
        ? 'Normal'
        : [playback.speed === 0.5 ? '½' : '¼', h('span', { class: 'word' }, '\u00a0speed')],
    );
  }

  /** Returns the event icons: this future's above the bar, and the other future's (since the last change) below. */
  private marks({ show }: Playback): HTMLElement[] {
    const { lab } = this;
    const room = byId('marks').clientWidth;
    const row = (beats: Beat[], placeOf: (beat: Beat) => number, other: boolean): HTMLElement[] => {
      let free = -Infinity;
      return beats.flatMap((beat) => {
        const share = placeOf(beat) / show.length;
        if (beat.mark === undefined || (share * room < free && beat.mark !== 'broken')) return [];
        free = share * room + MARKS_APART;
        const text = `${other ? 'In the other future' : 'Go to'}: ${plain(beat.say)}`;
        const click = (): void => {
          if (other) lab.switchFuture();
          lab.move((playback) => {
            playback.go(beat.start, true);
          });
        };
        return [
          h(
            'button',
            {
              name: text,
              class: `${beat.mark}${other ? ' other' : ''}`,
              style: `left:${(100 * share).toFixed(2)}%`,
              title: text,
              'aria-label': text,
              click,
            },
            icon(beat.mark, other ? 13 : 16),
          ),
        ];
      });
    };
    const withEnd = (of: typeof show): Beat[] =>
      of.run.breach
        ? [...of.beats, { index: of.moments.length - 1, say: 'Safety violated', mark: 'broken', start: of.length }]
        : of.beats;
    const own = row(withEnd(show), (beat) => beat.start, false);
    const other = lab.other?.show;
    if (!other) return own;
    const since = lastChangeOf(lab.future);
    const timeOf = (beat: Beat): number => other.moments[beat.index]?.t ?? 0;
    return [
      ...own,
      ...row(
        withEnd(other).filter((beat) => timeOf(beat) >= since),
        (beat) => show.placeOf(timeOf(beat)),
        true,
      ),
    ];
  }
}
