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
import { currentRoute, token, type KeysRoute } from './route';

export interface ProofDownload {
  key: string;
  pending?: boolean;
  proof?: KeyProof;
  failure?: Failure;
}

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

  private clusterId = '';
  private seenFeed: Feed | undefined;
  private keyChanges = 0;

  constructor(onLoad: () => void) {
    const resource = <T>(path: string) => new Resource<T>(path, token(), onLoad);
    this.about = resource('/about');
    this.status = resource('/status');
    this.members = resource('/members');
    this.evidence = resource('/evidence');
    this.traitors = resource('/traitors');
    this.listing = resource('/keys');
    this.history = resource('/history');
    this.feed = resource('/watch');
    this.manual = resource('/manual');
  }

  /** Starts the requests that are due. */
  refresh(): void {
    this.about.keepFresh({}, 2000);
    if (!this.about.data) return;
    // After `loyal cluster reset`, everything that the page has loaded describes the old cluster.
    const shown = this.clusterId;
    this.clusterId = this.about.data.cluster_id;
    if (shown && shown !== this.clusterId) return location.reload();
    this.status.keepFresh({}, 500);
    const { route } = this;
    if (route.tab === 'keys') this.refreshKeys(route);
    if (route.tab === 'traitors') this.traitors.keepFresh({}, 2000);
    if (route.tab === 'manual') this.manual.keepFresh({ path: route.path });
    const overview = this.status.data?.overview;
    if (!overview) return;
    // Load the members on every tab, because the navigation bar always shows the number of proposals.
    const pollMs = this.members.data?.changes_failure?.denied ? Infinity : route.tab === 'members' ? 2000 : 15_000;
    this.members.keepFresh({}, pollMs, JSON.stringify([overview.epoch, overview.change]));
    if (route.tab === 'evidence') {
      const accusations = overview.replicas.map((replica) => replica.accusations);
      this.evidence.keepFresh({}, 30_000, JSON.stringify([overview.epoch, overview.convicted, accusations]));
    }
  }

  retry(): void {
    for (const resource of [this.members, this.evidence, this.traitors, this.listing, this.history, this.feed])
      resource.retry();
  }

  private refreshKeys({ prefix, from, key, revision }: KeysRoute): void {
    this.feed.keepFresh({ prefix }, 400);
    const feed = this.feed.data;
    if (feed && feed !== this.seenFeed) {
      if (mayHaveChanged(key, this.seenFeed, feed)) this.keyChanges++;
      this.seenFeed = feed;
    }
    this.listing.keepFresh({ prefix, from }, Infinity, JSON.stringify([feed?.watch, feed?.started, feed?.count]));
    // Requesting denied values again would fill the replicas' audit logs.
    const keys_only = this.history.data?.key.hex === key && this.history.data.keys_only;
    if (key) this.history.keepFresh({ key, revision, keys_only }, Infinity, String(this.keyChanges));
  }
}

function mayHaveChanged(key: string, before: Feed | undefined, after: Feed): boolean {
  if (before?.watch !== after.watch || before.started !== after.started) return true;
  const added = after.count - before.count;
  return added > after.changes.length || after.changes.slice(0, added).some((change) => change.key.hex === key);
}
