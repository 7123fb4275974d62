// The client for the HTTP API of `loyal lab live` (lab/live/live.cpp).
import type { Catalogue, Chapter, Click, RealRun, Run, Settings, Step } from './data';
import { post } from './http';

export class Server {
  /** Identifies this page among those that show the real cluster. */
  private readonly viewer = Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);

  constructor(private readonly key: string) {}

  catalogue(): Promise<Catalogue> {
    return this.post('/lessons', {});
  }

  run(chapter: Chapter, variant: number, set: Settings, clicks: readonly Click[]): Promise<Run> {
    return this.post('/run', { name: chapter.name, scenario: chapter.text, variant, set, clicks });
  }

  /** Starts a new cluster, unless `join` is true and one is running. */
  startReal(chapter: Chapter, set: Settings, join: boolean): Promise<unknown> {
    return this.post('/real', { name: chapter.name, scenario: chapter.text, set, join, viewer: this.viewer });
  }

  lookAtReal(): Promise<RealRun> {
    return this.post('/real/now', {});
  }

  stepReal(step: Step): Promise<{ at: number }> {
    return this.post('/real/step', step);
  }

  /** The cluster stops when its last page leaves. If that page `unloads`, the cluster outlasts a reload. */
  leaveReal(unloads = false): Promise<unknown> {
    return this.post('/real/stop', { viewer: this.viewer, unloads });
  }

  private post<Answer>(path: string, request: object): Promise<Answer> {
    const offline = 'The lab server is not responding. Run `loyal lab live` again and open the address that it prints.';
    return post(path, request, { key: this.key, offline, keepalive: path === '/real/stop' });
  }
}
