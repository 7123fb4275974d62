// Resource holds the latest response from one path of the server. Every fact on the page comes from a Resource, which
// renews the response while the page needs it, and drops it once it is older than LIFETIME_MS.
import { post } from '../http';
import type { Failure } from './data';

const OFFLINE = 'The console is not responding. Run `loyal console` again and open the URL that it prints.';
const LIFETIME_MS = 8000;
const RENEW_MS = 2000;
const EXPIRED: Failure = {
  denied: false,
  message: `Nothing was confirmed in the last ${LIFETIME_MS / 1000} seconds. The console or the cluster is not responding.`,
};
const RELOAD_GAP_MS = 500;

interface Envelope {
  failure?: Failure | null;
  /** How old the facts already were when the console sent them. */
  age_ms?: number;
}

/** Sends one request, and returns every error as a failure. */
export function send(path: string, request: object, token: string): Promise<Envelope> {
  return post<object>(path, request, { key: token, offline: OFFLINE }).catch((error: Error) => ({
    failure: { denied: false, message: error.message },
  }));
}

/** Returns a function that tells the time since this call. The monotonic clock may stop while the machine sleeps. */
function stopwatch(): () => number {
  const [monotonic, wall] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonic, Date.now() - wall);
}

export class Resource<T> {
  /** The latest response, unless it is a failure or has expired. */
  data: T | undefined;
  failure: Failure | undefined;
  /** True while `data` still belongs to an earlier request. */
  outdated = false;

  private request = '';
  private version = '';
  private loading = false;
  private retrying = true;
  private sent = 0;
  private sinceSent = () => Infinity;
  /** Counts from the request for `data`, because the response may have been on its way for any length of time. */
  private age = () => Infinity;

  /** A `lasting` response says nothing about the cluster's state, so it neither expires nor gives way to a failure. */
  constructor(
    private readonly path: string,
    private readonly token: string,
    private readonly onLoad: () => void,
    private readonly lasting = false,
  ) {}

  /**
   * Loads the response if `request` or `version` has changed, or if the last request was sent `renewMs` ago. A denied
   * request is not repeated before retry(), because the replicas write each one to their audit logs.
   */
  keepFresh(request: object, version = '', renewMs = RENEW_MS): void {
    const text = JSON.stringify(request);
    if (text !== this.request) {
      this.request = text;
      this.outdated = true;
      this.failure = undefined;
    } else if (this.loading) {
      return;
    } else if (!this.retrying) {
      const pauseMs = this.failure ? RENEW_MS : version === this.version ? renewMs : RELOAD_GAP_MS;
      if (this.failure?.denied || this.sinceSent() < pauseMs) return;
    }
    this.version = version;
    void this.load(request);
  }

  /** Makes the next keepFresh() load the response, and makes the console repeat the reads that were denied. */
  retry(): void {
    this.retrying = true;
  }

  /** Drops the data if it is too old. Returns true if that changes what the page shows. */
  expire(): boolean {
    const [data, failure] = [this.data, this.failure];
    if (!this.lasting && this.age() > LIFETIME_MS) this.data = undefined;
    // A request that was sent just now, such as after a return to this tab, is not overdue.
    if (!this.data && this.loading && this.sinceSent() > (data ? RENEW_MS : LIFETIME_MS)) this.failure = EXPIRED;
    return data !== this.data || failure !== this.failure;
  }

  private async load(request: object): Promise<void> {
    const [number, retry, sinceSent] = [++this.sent, this.retrying, stopwatch()];
    this.sinceSent = sinceSent;
    this.loading = true;
    this.retrying = false;
    const response = await send(this.path, { ...request, retry }, this.token);
    if (number !== this.sent) return;
    const age = () => sinceSent() + (response.age_ms ?? 0);
    this.failure = response.failure ?? (!this.lasting && age() > LIFETIME_MS ? EXPIRED : undefined);
    if (!this.failure) [this.data, this.age] = [response as T, age];
    else if (!this.lasting || this.outdated) this.data = undefined;
    this.loading = this.outdated = false;
    this.onLoad();
  }
}
