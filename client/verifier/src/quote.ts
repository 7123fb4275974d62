// Shows untrusted text, with the rules and tables of base/quoted_text.cpp. tests/verifier/quoted_text.json tests both.
import { type Bytes, hex, utf8, within } from './bytes.js';

// The code points that may be shown as they are. The first list that has one gives its kind.
const POINTS = {
  digit: '30-39',
  latin: `41-5a 61-7a c0-d6 d8-f6 f8-131 134-137 139-13e 141-148 14a-17e 181 186 189-18a 18f-190 198-199 19d 1a0-1a1
    1af-1b0 1cd-1dc 218-21b 253-254 256-257 259 25b 272 1e00-1e99 1e9e 1ea0-1ef9`,
  separator: `d7 2013-2014 3001-3002 3007 30ce 30fc ff01 ff08-ff09 ff0c ff1a-ff1b ff1f`,
  plain: `20-7e a1-a5 a7 a9-ac ae b0-b3 b5-b7 b9-bf f7 2bb-2bc 2018-2019 201e 2022 2026 2030 20a9-20bf 2116 2122
    2190-2193 3005 3008-3012 3041-3096 30a1-30fb 3400-4dbf 4e00-9fff ac00-d7a3 ffe5 20000-2a6df 2600-2714 2764
    1f300-1f64f 1f680-1f6ff 1f90c-1f9ff`,
  accent: `300-304 306 308-30c 323 327-328`,
  lookAlike: `391-392 395-397 399-39a 39c-39d 39f 3a1 3a4-3a5 3a7 3b1 3b3 3b9-3ba 3bd 3bf 3c1 3c5 3c7 405-406 408 410
    412 415 417 41a 41c-41e 420-423 425 42c 430-431 435 43e 440-441 443 445 455-456 458 4ae-4af 4ba-4bb 4c0 4cf 4e0
    53c 54d 54f 555 566 570 578 57d 581 585 589 5d5 5df 5e1 627 647 660-66c 6d4-6d5 6f0-6f9 966-96f 9e6-9ef a66-a6f
    ae6-aef b20 b66-b6f be6 c66 ce6 d20 d66 e50 ed0 101d 1040 12d0 17e0`,
  otherScript: `386 388-3ce 1f00-1fbc 400-45f 490-4ff 531-556 561-587 5b0-5bf 5c1-5c2 5d0-5ea 60c 61b 61f-6d3 750-7b1
    900-109f 10d0-10fa 1200-137c 1780-17b3 17b6-17e9`,
};
type Kind = keyof typeof POINTS | 'unlisted';
const RANGES = Object.entries(POINTS).flatMap(([kind, list]) =>
  list.split(/\s+/).map((range) => {
    const bounds = range.split('-').map((digits) => parseInt(digits, 16));
    return { kind: kind as Kind, first: bounds[0]!, last: bounds.at(-1)! };
  }),
);
const kindOf = (point: number) => RANGES.find(({ first, last }) => point >= first && point <= last)?.kind ?? 'unlisted';
const DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Escapes everything but printable ASCII. */
export const ascii = (text: string): string =>
  text.replace(/[^ -~]/gu, (c) => (c === '\n' ? '\\n' : `\\u{${c.codePointAt(0)!.toString(16)}}`));

/** Returns for each code point whether it must be escaped. A word is a run of letters, digits and accents. */
function findMisleading(points: number[]): boolean[] {
  const kinds = points.map(kindOf);
  const hasOtherScript = kinds.includes('otherScript');
  const isAscii = (i: number) => within(points[i] ?? 0, 0x21, 0x7e);
  const misleading: boolean[] = [];
  const endWord = (end: number) => {
    const word = kinds.slice(misleading.length, end);
    const [hasLatin, hasDigit] = [word.includes('latin'), word.includes('digit')];
    let followsLetter = false;
    for (const kind of word) {
      const escape: boolean =
        (kind === 'accent' && !followsLetter) ||
        (kind === 'otherScript' && hasLatin) ||
        (kind === 'lookAlike' && (hasLatin || hasDigit || !hasOtherScript));
      followsLetter = !escape && kind !== 'accent' && kind !== 'digit';
      misleading.push(escape);
    }
  };
  kinds.forEach((kind, i) => {
    if (kind !== 'separator' && kind !== 'plain' && kind !== 'unlisted') return;
    endWord(i);
    misleading.push(kind === 'unlisted' || (kind === 'separator' && isAscii(i - 1) && isAscii(i + 1)));
  });
  endWord(kinds.length);
  return misleading;
}

function quoted(bytes: Bytes, isKey: boolean): string {
  let text;
  try {
    text = DECODER.decode(bytes);
  } catch {
    return `0x${hex(bytes)} (binary)`;
  }
  let readable = text.replace(/["\\]/g, '\\$&'); // This changes neither the words nor which neighbors are ASCII.
  if (/[^ -~]/.test(text)) {
    const characters = [...readable];
    const misleading = findMisleading(characters.map((c) => c.codePointAt(0)!));
    readable = characters.map((c, i) => (misleading[i] ? ascii(c) : c)).join('');
  }
  readable = readable.replace(/ {3,}/g, (run) => `\\s{${run.length}}`);
  // Right-to-left letters change the order in which the numbers next to them appear.
  const exact = isKey || (/[\u0590-\u07ff]/.test(readable) && /\d/.test(text)) ? ascii(readable) : readable;
  return exact === readable ? `"${readable}"` : `"${readable}" (not ASCII: "${exact}")`;
}

/** Delimits a value, and escapes the characters that are invisible or resemble others. */
export const quote = (value: Bytes): string => quoted(value, false);
/** Also spells out a key, prefix or name that is not ASCII. */
export const quoteKey = (key: Bytes): string => quoted(key, true);
export const showPath = (path: string): string => (/^[\w./-]+$/.test(path) ? path : quote(utf8(path)));

/** Splits a text of a `Description`. The parts at odd indices are the quoted ones, including their quotation marks. */
export function splitQuoted(text: string): string[] {
  const parts: string[] = [];
  let start = 0;
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '\\') i++;
    else if (text[i] === '"') parts.push(text.slice(start, (start = i + (parts.length % 2))));
  }
  return [...parts, text.slice(start)];
}
