// Tells proofs from cluster files by their contents, and gives a verdict on each file and on all of them together.
import { hex, utf8, VerifyError } from '../src/bytes.js';
import { parseCluster } from '../src/cluster.js';
import { explain, type Explanation } from '../src/describe.js';
import type { Cluster } from '../src/membership.js';
import { checkHead, HEAD_BYTES, looksLikeProof, verifyProof } from '../src/proof.js';
import { ascii, quote } from '../src/quote.js';

export interface Verdict {
  state: 'valid' | 'invalid' | 'neutral';
  title: string;
  detail: string;
  restored?: boolean;
  /** Set if the user must confirm the file before it is used. */
  confirm?: () => void;
  explanation?: Explanation;
}

export interface ProofFile {
  kind: 'proof';
  file: File;
}
export interface ClusterFile {
  kind: 'cluster';
  file: File;
  text: string;
  cluster: Cluster;
  sha256: string;
  /** False until the user confirms a file whose name does not announce it, because a forger could hide it among proofs. */
  isConfirmed: boolean;
}
export type AddedFile = ProofFile | ClusterFile | { kind: 'unusable'; file: File; verdict: Verdict };

const FAILURES = {
  invalid: 'The proof is not valid',
  earlier_cluster: 'Not verified: the proof names the cluster from before a restore',
  other_cluster: 'The proof is not valid for this cluster',
  unexpected: 'The proof is not the expected one',
  not_a_proof: 'The file cannot be used',
  bad_cluster: 'The cluster file cannot be used',
};

export const nameOf = ({ file }: AddedFile): string => quote(utf8(file.name));

function failure(error: unknown): Verdict {
  return {
    state: 'invalid',
    title: error instanceof VerifyError ? FAILURES[error.reason ?? error.code] : 'The file could not be checked',
    detail: `Nothing is proven: ${ascii(error instanceof Error ? error.message : String(error))}.`,
  };
}

export async function recognize(file: File): Promise<AddedFile> {
  let text = '';
  try {
    const head = new Uint8Array(await file.slice(0, HEAD_BYTES).arrayBuffer());
    if (looksLikeProof(head)) {
      checkHead(head, file.size);
      return { kind: 'proof', file };
    }
    text = await file.slice(0, 2 << 20).text();
    const cluster = parseCluster(text);
    const sha256 = hex(new Uint8Array(await crypto.subtle.digest('SHA-256', await file.arrayBuffer())));
    return { kind: 'cluster', file, text, cluster, sha256, isConfirmed: /\.toml$/i.test(file.name) };
  } catch (error) {
    const isNeither = error instanceof VerifyError && error.code === 'bad_cluster' && !text.includes('[cluster]');
    const neither = new VerifyError('not_a_proof', 'the file is neither a LoyalKV proof nor a cluster file');
    return { kind: 'unusable', file, verdict: failure(isNeither ? neither : error) };
  }
}

async function verify(proof: ProofFile, against: ClusterFile): Promise<Verdict> {
  try {
    const proven = verifyProof(new Uint8Array(await proof.file.arrayBuffer()), against.cluster);
    return {
      state: 'valid',
      title: proven.restore ? 'The proof is valid, and comes from a restored cluster' : 'The proof is valid',
      detail: '',
      restored: Boolean(proven.restore),
      explanation: explain(proven),
    };
  } catch (error) {
    return failure(error);
  }
}

const clusterFiles = (files: AddedFile[]): ClusterFile[] => files.filter((each) => each.kind === 'cluster');
const differ = (clusters: ClusterFile[]): boolean => clusters.some((each) => each.text !== clusters[0]?.text);

/** Returns the confirmed cluster file, or undefined if the cluster files differ: a forger could have supplied any of them. */
function trustedCluster(files: AddedFile[]): ClusterFile | undefined {
  const clusters = clusterFiles(files);
  return differ(clusters) ? undefined : clusters.find((each) => each.isConfirmed);
}

function verdictOnCluster(added: ClusterFile, files: AddedFile[]): Verdict {
  if (differ(clusterFiles(files))) {
    const detail = `Keep only the one that you trust. The SHA-256 of this file is ${added.sha256}.`;
    return { state: 'invalid', title: 'The cluster files differ', detail };
  }
  if (trustedCluster(files))
    return { state: 'neutral', title: 'The cluster file', detail: 'It must come from a source that you trust.' };
  const detail = 'Do not use it if it came with the proofs: whoever supplies the cluster file can forge any proof.';
  const confirm = () => (added.isConfirmed = true);
  return { state: 'neutral', title: 'A cluster file under another name', detail, confirm };
}

const lastResults = new WeakMap<ProofFile, { against: ClusterFile; verdict: Promise<Verdict> }>();

/** Returns the verdict on `added`, which is one of `files`. A proof is verified again only against another cluster file. */
export async function verdictOn(added: AddedFile, files: AddedFile[]): Promise<Verdict> {
  if (added.kind === 'unusable') return added.verdict;
  if (added.kind === 'cluster') return verdictOnCluster(added, files);
  const against = trustedCluster(files);
  if (!against) return { state: 'neutral', title: 'Not verified yet', detail: 'The proof needs one cluster file.' };
  let result = lastResults.get(added);
  if (result?.against !== against) {
    result = { against, verdict: verify(added, against) };
    lastResults.set(added, result);
  }
  return result.verdict;
}

/** Returns the verdict on all files. It is valid only if there is a proof, and no file has failed. */
export function overallVerdict(verdicts: Map<AddedFile, Verdict>): Verdict {
  const files = [...verdicts.keys()];
  const failed = files.filter((each) => verdicts.get(each)?.state === 'invalid');
  if (failed.length > 0)
    return {
      state: 'invalid',
      title: files.length === 1 ? 'The file failed' : `${failed.length} of ${files.length} files failed`,
      detail: `Do not rely on ${failed.map(nameOf).join(', ')}.`,
    };
  const [proofs, against] = [files.filter((each) => each.kind === 'proof'), trustedCluster(files)];
  if (proofs.length === 0 || !against)
    return {
      state: 'neutral',
      title: 'One more file is needed',
      detail: `Add ${against ? 'a proof' : 'cluster.toml'}.`,
    };
  const detail = `Verified against ${nameOf(against)}.`;
  if (proofs.length === 1) return { state: 'valid', title: verdicts.get(proofs[0]!)!.title, detail };
  const restored = proofs.some((each) => verdicts.get(each)?.restored) ? ', and come from a restored cluster' : '';
  return { state: 'valid', title: `All ${proofs.length} proofs are valid${restored}`, detail };
}
