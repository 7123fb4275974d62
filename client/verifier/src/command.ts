#!/usr/bin/env node
import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { hex, utf8 } from './bytes.js';
import { explain, parseCluster, type Proof, VerifyError, verifyProof } from './index.js';
import type { Fields } from './phrases.js';
import { checkHead, HEAD_BYTES } from './proof.js';
import { ascii, showPath } from './quote.js';

const USAGE = `Usage: loyal-verify FILE... --cluster cluster.toml [--json]
                    [--expect-key KEY] [--expect-prefix PREFIX] [--max-age DURATION]

Verifies LoyalKV proofs offline. --json prints one line per file, with bytes in hexadecimal and 64-bit integers as strings.
Exit code: 0 if all proofs are valid, 6 if one is invalid, otherwise 2 for unusable input,
and 1 if a proof is for other keys or is older than DURATION, such as 30s, 5m or 7d.`;

function toJson(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key]; // A Buffer has already converted itself in `value`.
  return original instanceof Uint8Array ? hex(original) : typeof value === 'bigint' ? String(value) : value;
}

function toText(file: string, proof: Proof): string {
  const { proven, records, timelines, signedBy, notProven } = explain(proof);
  const section = (title: string, lines: string[]) => [title, ...lines.map((line) => `  ${line}`)].join('\n');
  const rows = (fields: Fields, indent = '') => fields.map((field) => indent + field.join(': '));
  return [
    section(`${showPath(file)} is valid. It proves:`, proven),
    ...records.map((fields) => section('Record:', rows(fields))),
    ...timelines.map(({ title, summary, events }) =>
      section(`${title}:`, [...summary, ...events.flatMap((event) => [event.title, ...rows(event.fields, '  ')])]),
    ),
    section('Signed by:', signedBy),
    section('Not proven:', notProven),
  ].join('\n');
}

/** Checks the start and the size of a regular file before it reads the whole file into memory. */
function readProof(file: string): Uint8Array {
  const descriptor = openSync(file, 'r');
  try {
    const status = fstatSync(descriptor);
    if (status.isFile()) {
      const head = new Uint8Array(HEAD_BYTES);
      checkHead(head.subarray(0, readSync(descriptor, head, 0, head.length, 0)), status.size);
    }
    return readFileSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function report(file: string, error: unknown, json = false): number {
  const { code, reason } = error instanceof VerifyError ? error : { code: 'unreadable', reason: undefined };
  const message = error instanceof Error ? error.message : String(error);
  const exit = code === 'invalid' ? 6 : code === 'unexpected' ? 1 : 2;
  if (json) console.log(JSON.stringify({ file, proven: false, code, reason, message, exit }));
  else console.error(`${showPath(file)}: ${code === 'invalid' && !reason ? 'invalid proof: ' : ''}${ascii(message)}`);
  return exit;
}

function only<T>(name: string, texts: string[] | undefined, parse: (text: string) => T): T | undefined {
  if (!texts) return undefined;
  if (texts.length > 1 || !texts[0]) throw new Error(`${name} needs exactly one value, which must not be empty`);
  return parse(texts[0]);
}

function parseAge(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text);
  if (!match) throw new Error('--max-age needs a number and a unit, such as 30s, 5m or 7d');
  const units: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
  return Number(match[1]) * units[match[2]!]!;
}

function main(): number {
  const list = { type: 'string', multiple: true } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      cluster: list,
      json: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
      'expect-key': list,
      'expect-prefix': list,
      'max-age': list,
    },
  });
  const clusterFile = only('--cluster', values.cluster, String);
  if (values.help || !clusterFile || positionals.length === 0) {
    (values.help ? console.log : console.error)(USAGE);
    return values.help ? 0 : 2;
  }
  const expected = {
    key: only('--expect-key', values['expect-key'], utf8),
    prefix: only('--expect-prefix', values['expect-prefix'], utf8),
    maxAgeMs: only('--max-age', values['max-age'], parseAge),
  };
  let cluster;
  try {
    cluster = parseCluster(readFileSync(clusterFile, 'utf8'));
  } catch (error) {
    return report(clusterFile, error, values.json);
  }
  let exit = 0;
  for (const file of positionals) {
    try {
      const proof = verifyProof(readProof(file), cluster, expected);
      console.log(values.json ? JSON.stringify({ file, proven: true, ...proof }, toJson) : toText(file, proof));
    } catch (error) {
      exit = Math.max(exit, report(file, error, values.json));
    }
  }
  return exit;
}

try {
  process.exitCode = main();
} catch (error) {
  process.exitCode = report('loyal-verify', error);
}
