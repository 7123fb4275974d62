// The client for the HTTP API of `loyal lab live` (lab/live/live.cpp).
import type { Catalogue, Chapter, Click, Run, Settings, Step } from './data';
import { post } from './http';

export class Server {
  constructor(private readonly key: string) {}

  catalogue(): Promise<Catalogue> {
    return this.post('/lessons', {});
  }

  run(chapter: Chapter, variant: number, set: Settings, clicks: readonly Click[]): Promise<Run> {
    return this.post('/run', { name: chapter.name, scenario: chapter.text, variant, set, clicks });
  }

  startReal(chapter: Chapter, variant: number, set: Settings): Promise<unknown> {
    return this.post('/real', { name: chapter.name, scenario: chapter.text, variant, set });
  }

  /** `run` is null while the processes start. */
  lookAtReal(): Promise<{ run: Run | null; over: boolean }> {
    return this.post('/real/now', {});
  }

  stepReal(step: Step): Promise<{ at: number }> {
    return this.post('/real/step', step);
  }

  stopReal(): Promise<unknown> {
    return this.post('/real/stop', {});
  }

  private post<Answer>(path: string, request: object): Promise<Answer> {
    const offline = 'The lab server is not responding. Run `loyal lab live` again and open the address that it prints.';
    return post(path, request, { key: this.key, offline, keepalive: path === '/real/stop' });
  }
}
