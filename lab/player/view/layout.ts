// Positions the cards on the stage: replicas in a ring with clients beside it, or in rows if a ring does not fit.
import { STORE } from '../data';
import type { Party } from '../data';

export type Point = readonly [x: number, y: number];

export interface Layout {
  places: Map<Party, Point>;
  ring: { centre: Point; rx: number; ry: number } | null;
  /** The height in pixels that the stage needs, or null if the layout adapts to the stage's height. */
  height: number | null;
  /** The size of the replicas' cards. */
  size: 'full' | 'tight' | 'dots';
}

export interface Needs {
  /** Forces a ring, for a run with a partition. In a rectangle, the wall would separate clients from their own side. */
  ring: boolean;
  /** True if the first two clients use replicas 0 and 1, which must then be placed nearest to the clients. */
  pairs: boolean;
}

/** Reverses the order after replica 0, so that replicas 0 and 1 are both on the clients' side. */
const besideClients = (replicas: Party[]): Party[] => [...replicas.slice(0, 1), ...replicas.slice(1).reverse()];

function aroundStore(people: Party[], width: number, height: number, narrow: boolean): Layout {
  const places = new Map<Party, Point>([[STORE, [width / 2, narrow ? 345 : height * 0.3]]]);
  for (const [i, id] of people.entries())
    places.set(id, [(width * (i + 0.5)) / people.length, narrow ? 80 : height * 0.76]);
  return { places, ring: null, height: narrow ? 510 : null, size: 'full' };
}

/** For a narrow stage: two columns of replicas, clockwise as in the ring (down the right side and up the left). */
function inRows(replicas: Party[], people: Party[], width: number, size: Layout['size']): Layout {
  const places = new Map<Party, Point>();
  const x = (column: number): number => width * (0.25 + column / 2);
  for (const [i, id] of people.entries())
    places.set(id, [people.length === 1 ? width / 2 : x(i % 2), 42 + 78 * (i >> 1)]);
  const top = 78 * Math.ceil(people.length / 2) + 98;
  const rows = Math.ceil(replicas.length / 2);
  const apart = rows > 2 ? 166 : 184;
  for (const [i, id] of replicas.entries()) {
    const [column, row] = i === 0 ? [0, 0] : i <= rows ? [1, i - 1] : [0, replicas.length - i];
    places.set(id, [replicas.length === 1 ? width / 2 : x(column), top + apart * row]);
  }
  return { places, ring: null, height: top + apart * (rows - 1) + 122, size };
}

/** For a stage that is too low for a ring: three or four replicas at the corners of a rectangle, clockwise. */
function inRectangle(
  replicas: Party[],
  people: Party[],
  width: number,
  height: number,
  size: Layout['size'],
  pairs: boolean,
): Layout {
  const half = size === 'full' ? 114 : 91;
  const right = Math.min(width - half - 16, width / 2 + 420);
  const left = Math.max(right - 520, size === 'full' ? 392 : 284);
  const [top, bottom] = [Math.max(124, height / 2 - 130), Math.min(height - 90, height / 2 + 170)];
  const corners: Point[] = [
    replicas.length === 3 && !pairs ? [left, (top + bottom) / 2] : [left, top],
    replicas.length === 3 && pairs ? [right, (top + bottom) / 2] : [right, top],
    replicas.length === 3 && pairs ? [left, bottom] : [right, bottom],
    [left, bottom],
  ];
  const places = new Map(replicas.map((id, i): [Party, Point] => [id, corners[i] ?? [0, 0]]));
  const apart = Math.min(150, (height - 130) / Math.max(1, people.length - 1));
  for (const [i, id] of people.entries())
    places.set(id, [Math.max(88, left - 340), (top + bottom) / 2 + apart * (i - (people.length - 1) / 2)]);
  return { places, ring: null, height: null, size };
}

/**
 * For a stage that is too low for a ring: five to seven replicas in two rows, clockwise. A seventh replica goes between
 * the clients if there are two, or else at the right end. Returns null if the stage is too narrow.
 */
function inTwoRows(replicas: Party[], people: Party[], width: number, height: number): Layout | null {
  const [top, bottom] = [Math.max(104, height / 2 - 130), Math.min(height - 70, height / 2 + 170)];
  const middle = (top + bottom) / 2;
  const endsRight = replicas.length === 7 && people.length !== 2;
  const [left, right] = endsRight ? [272, width - 304] : [310, width - 112];
  if (right - left < 2 * 198) return null;
  const row = (y: number, ...shares: number[]): Point[] => shares.map((share) => [left + (right - left) * share, y]);
  const spots: Point[] = [
    ...row(top, 0, 0.5, 1),
    ...(endsRight ? [[width - 102, middle] as const] : []),
    ...(replicas.length === 5 ? row(bottom, 0.75, 0.25) : row(bottom, 1, 0.5, 0)),
    [110, middle],
  ];
  const places = new Map(replicas.map((id, i): [Party, Point] => [id, spots[i] ?? [0, 0]]));
  const apart = (bottom - top + 56) / Math.max(1, people.length - 1);
  for (const [i, id] of people.entries()) places.set(id, [88, middle + apart * (i - (people.length - 1) / 2)]);
  return { places, ring: null, height: null, size: 'tight' };
}

function inRing(replicas: Party[], people: Party[], width: number, height: number, size: Layout['size']): Layout {
  const narrow = width < 640;
  const half = { full: 122, tight: 102, dots: 40 }[size];
  const aside = narrow ? 0 : size === 'full' ? 40 : replicas.length > 4 ? 80 : 150;
  const tall = narrow ? 520 : height;
  const rx = Math.min(280, (width - aside) / 2 - half - (size === 'full' ? 70 : 0));
  const ry = Math.min(replicas.length > 4 ? 275 : 230, tall / 2 - (narrow ? 80 : 112));
  const centre: Point = [
    Math.min(width - half - rx, (width + aside) / 2 + 70),
    tall / 2 + (narrow ? 40 : replicas.length % 2 === 1 ? 24 : 12),
  ];
  const places = new Map<Party, Point>();
  for (const [i, id] of replicas.entries()) {
    const angle = (2 * Math.PI * i) / replicas.length;
    places.set(
      id,
      replicas.length === 1 ? centre : [centre[0] + rx * Math.sin(angle), centre[1] - ry * Math.cos(angle)],
    );
  }
  // Place the clients above and below the leftmost replica.
  const far = replicas.length > 4 ? (tall / 2 - 72) / Math.max(ry, 180) : 0.86;
  const spots =
    replicas.length === 1 && people.length === 1 ? [0] : people.length <= 2 ? [-far, far] : [-1.1, 1.1, -0.62, 0.62, 0];
  for (const [i, id] of people.entries()) {
    places.set(
      id,
      narrow ? [(width * (i + 0.5)) / people.length, 42] : [88, centre[1] + Math.max(ry, 180) * (spots[i] ?? 0)],
    );
  }
  return { places, ring: replicas.length > 2 ? { centre, rx, ry } : null, height: narrow ? tall : null, size };
}

export function layoutOf(replicas: Party[], people: Party[], width: number, height: number, needs: Needs): Layout {
  const narrow = width < 640;
  if (replicas.length === 0) return aroundStore(people, width, height, narrow);
  const size = replicas.length > 7 ? 'dots' : replicas.length > 4 || width < 800 ? 'tight' : 'full';
  if (size !== 'dots' && width < (replicas.length > 4 ? 785 : 640)) return inRows(replicas, people, width, size);
  if (height < 620 && !needs.ring && [3, 4].includes(replicas.length))
    return inRectangle(needs.pairs ? besideClients(replicas) : replicas, people, width, height, size, needs.pairs);
  const isLow = height < 600 && !needs.ring && size === 'tight' && replicas.length > 4 && people.length <= 3;
  return (isLow ? inTwoRows(replicas, people, width, height) : null) ?? inRing(replicas, people, width, height, size);
}
