// Resource holds the latest response from one path of the server, and decides when to request it again.
import { post } from '../http';
import type { Failure } from './data';

const OFFLINE = 'The console is not responding. Run `loyal console` again and open the URL that it prints.';
const RETRY_MS = 2000;
const RELOAD_GAP_MS = 500;

/** Sends one request, and returns every error as a failure. */
export function send(path: string, request: object, token: string): Promise<{ failure?: Failure | null }> {
  return post<object>(path, request, { key: token, offline: OFFLINE }).catch((error: Error) => ({
    failure: { denied: false, message: error.message },
  }));
}

export class Resource<T> {
  /** The last successful response. After a failure it is kept, unless the request was denied or is a new one. */
  data: T | undefined;
  failure: Failure | undefined;
  /** True while `data` still belongs to an earlier request. */
  outdated = false;

  private request = '';
  private version = '';
  private loading = false;
  private loadedAt = -Infinity;
  private sent = 0;

  constructor(
    private readonly path: string,
    private readonly token: string,
    private readonly onLoad: () => void,
  ) {}

  /**
   * Loads the response if `request` or `version` has changed, or if it is older than `maxAgeMs`. A denied request is
   * not repeated before retry(), because the replicas write each one to their audit logs.
   */
  keepFresh(request: object, maxAgeMs = Infinity, version = ''): void {
    const text = JSON.stringify(request);
    const age = performance.now() - this.loadedAt;
    if (text !== this.request) {
      this.request = text;
      this.outdated = true;
      this.failure = undefined;
    } else if (this.loading || (this.failure?.denied && age < Infinity)) {
      return;
    } else if (age < (this.failure ? RETRY_MS : version === this.version ? maxAgeMs : RELOAD_GAP_MS)) {
      return;
    }
    this.version = version;
    void this.load(request);
  }

  /** Makes the next keepFresh() load the response. */
  retry(): void {
    this.loadedAt = -Infinity;
  }

  private async load(request: object): Promise<void> {
    const number = ++this.sent;
    this.loading = true;
    const response = await send(this.path, request, this.token);
    if (number !== this.sent) return;
    this.failure = response.failure ?? undefined;
    if (!this.failure) this.data = response as T;
    else if (this.failure.denied || this.outdated) this.data = undefined;
    this.loading = this.outdated = false;
    this.loadedAt = performance.now();
    this.onLoad();
  }
}
