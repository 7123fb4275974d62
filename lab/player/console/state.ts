// State holds everything that the page shows, and loads what the current tab needs.
import type {
  About,
  Evidence,
  Failure,
  Feed,
  History,
  KeyProof,
  Listing,
  Members,
  Snapshot,
  TraitorReport,
} from './data';
import { Resource } from './resource';
import { currentRoute, pageRequest, token, type KeysRoute } from './route';

export interface ProofDownload {
  key: string;
  pending?: boolean;
  proof?: KeyProof;
  failure?: Failure;
}

/** How long a denial is shown before its request is repeated. The replicas write each denial to their audit logs. */
const DENIAL_LIFETIME_MS = 60_000;

export class State {
  route = currentRoute();
  /** The command that was just copied. */
  copied = '';
  /** The pointer's position over the plots, from 0 to 1. */
  hover: number | null = null;
  /** The latest request for a state proof. */
  proof: ProofDownload | undefined;

  readonly about: Resource<About>;
  readonly status: Resource<Snapshot>;
  readonly members: Resource<Members>;
  readonly evidence: Resource<Evidence>;
  readonly traitors: Resource<TraitorReport>;
  readonly listing: Resource<Listing>;
  readonly history: Resource<History>;
  readonly feed: Resource<Feed>;
  readonly manual: Resource<{ markdown: string }>;

  private readonly resources: Resource<unknown>[] = [];
  private clusterId = '';
  /** The key whose values the console may not read. */
  private hiddenKey = '';
  private seenHistory: History | undefined;
  private seenFeed: Feed | undefined;
  private keyChanges = 0;
  private retriedAt = performance.now();

  constructor(onLoad: () => void) {
    const resource = <T>(path: string, lasting = false) => {
      const created = new Resource<T>(path, token(), onLoad, lasting);
      this.resources.push(created);
      return created;
    };
    this.about = resource('/about', true);
    this.status = resource('/status');
    this.members = resource('/members');
    this.evidence = resource('/evidence');
    this.traitors = resource('/traitors');
    this.listing = resource('/keys');
    this.history = resource('/history');
    this.feed = resource('/watch');
    this.manual = resource('/manual', true);
  }

  /** Starts the requests that are due. */
  refresh(): void {
    if (performance.now() - this.retriedAt > DENIAL_LIFETIME_MS) this.retry();
    this.about.keepFresh({});
    if (!this.about.data) return;
    // After `loyal cluster reset`, everything that the page has loaded describes the old cluster.
    const shown = this.clusterId;
    this.clusterId = this.about.data.cluster_id;
    if (shown && shown !== this.clusterId) return location.reload();
    this.status.keepFresh({}, '', 500);
    const { route } = this;
    if (route.tab === 'keys') this.refreshKeys(route);
    if (route.tab === 'traitors') this.traitors.keepFresh({});
    if (route.tab === 'manual') this.manual.keepFresh({ path: route.path }, '', Infinity);
    const overview = this.status.data?.overview;
    // Load the members on every tab, because the navigation bar always shows the number of proposals.
    this.members.keepFresh({}, JSON.stringify([overview?.epoch, overview?.change]));
    if (route.tab === 'evidence') this.evidence.keepFresh({});
  }

  /** Drops the facts that are too old. Returns true if that changes what the page shows. */
  expire(): boolean {
    return this.resources.filter((resource) => resource.expire()).length > 0;
  }

  retry(): void {
    this.retriedAt = performance.now();
    this.hiddenKey = '';
    for (const resource of this.resources) resource.retry();
  }

  private refreshKeys({ prefix, from, key, revision }: KeysRoute): void {
    this.feed.keepFresh({ prefix }, '', 400);
    const feed = this.feed.data;
    if (feed && feed !== this.seenFeed) {
      if (mayHaveChanged(key, this.seenFeed, feed)) this.keyChanges++;
      this.seenFeed = feed;
    }
    this.listing.keepFresh({ prefix, ...pageRequest(from) }, JSON.stringify([feed?.watch, feed?.started, feed?.count]));
    // Requesting denied values again would fill the replicas' audit logs.
    const history = this.history.data;
    if (history !== this.seenHistory && history?.keys_only) this.hiddenKey = history.key.hex;
    this.seenHistory = history;
    if (key) this.history.keepFresh({ key, revision, keys_only: key === this.hiddenKey }, String(this.keyChanges));
  }
}

function mayHaveChanged(key: string, before: Feed | undefined, after: Feed): boolean {
  if (before?.watch !== after.watch || before.started !== after.started) return true;
  const added = after.count - before.count;
  return added > after.changes.length || after.changes.slice(0, added).some((change) => change.key.hex === key);
}
