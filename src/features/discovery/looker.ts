// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the lookups that this server must make itself according to its role in the cluster
 * (duty.ts), and has their results written to rows of the store. The leader runs all lookups.
 * Another voter (`member`) runs one as a stand-in when the store has had no working result for a
 * while. A server that is cut off (`alone`) runs all for itself. A watch is the state of one
 * running lookup. A hold keeps serving the targets that vanished when a source's list shrank too
 * much. A server without lookups does not load this file.
 *
 * Invariant
 *   K1  A server serves its own results only while the store cannot keep up with them. It returns
 *       to the stored rows when they have caught up, so no client is moved back and forth.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { LookupBook } from "../../state/store/lookup-rows.ts";
import { type Known, snapshotLookup } from "../../steering/discovery/lookups.ts";
import type { Lookup } from "../../steering/discovery/types.ts";
import {
  applySourceReport,
  createWatch,
  type SourceReport,
  type Watch,
} from "../../steering/discovery/watch.ts";
import { type Duty, needsHelp, STAND_IN_AFTER_MS, standsIn } from "./duty.ts";
import { createHolds, type Holds } from "./holds.ts";
import { createLink, type Link } from "./link.ts";
import { createRowWriter, type RowWriter } from "./writer.ts";

export interface Looker {
  /** Sets the lookups that the configuration in force needs. */
  want(lookups: ReadonlyMap<string, Lookup>): void;
  /**
   * Handles changed rows. `changed` has the ids of changed targets by lookup key; null means that
   * any may have changed.
   */
  stored(changed: ReadonlyMap<string, readonly string[]> | null): void;
  /**
   * The local result that is served instead of the stored one; null if the stored one is served.
   */
  own(key: string): Known | null;
  /** Why this server serves its own results; null if it does not. */
  whyOwn(): string | null;
  /** Accepts the shrunken list of a source, which ends its hold. */
  accept(key: string): void;
  tick(): void;
  close(): Promise<void>;
}

export interface LookerOptions {
  readonly host: Host;
  /** The results of lookups as they are in the store. */
  readonly book: () => LookupBook;
  /** The current role of this server in its cluster. */
  readonly duty: () => Duty;
  /** Called with the keys for which `Looker.own` may return something new. */
  readonly onOwn: (keys: Iterable<string>) => void;
  /** For tests. */
  readonly connect?: typeof createLink;
}

/**
 * How long a server must be cut off before it looks up for itself. An election takes less. All
 * times are in milliseconds.
 */
export const ALONE_AFTER_MS = 5000;
/** Time for a new leader to write what has changed while there was no leader. */
export const CATCH_UP_MS = 10_000;
/** How long the rows of an unused lookup are kept, so that a rollback still finds them. */
export const UNWANTED_MS = 3_600_000;
const REVIEW_MS = 1000;
const SWEEP_MS = 60_000;

interface State extends LookerOptions {
  /** The connection to the discovery thread, which makes the lookups. */
  readonly link: Link;
  readonly writer: RowWriter;
  readonly holds: Holds;
  readonly watches: Map<string, Watch>;
  /**
   * Since when each wanted lookup has had no working result in the store. It is minus infinity, and
   * so due at once, if this server is its stand-in already, or if a later version of Azimuth wrote
   * its rows.
   */
  readonly needy: Map<string, number>;
  /** Since when each stored lookup has not been needed. */
  unwanted: ReadonlyMap<string, number>;
  wanted: ReadonlyMap<string, Lookup>;
  resolvers: readonly string[];
  /** Follows `duty()`, but turns "alone" only after ALONE_AFTER_MS. */
  role: Duty;
  /**
   * When the server was last in contact with its cluster, when its role began, and when the last
   * review and sweep were.
   */
  readonly times: { joined: number; role: number; review: number; sweep: number };
  whyOwn: string | null;
}

export function createLooker(options: LookerOptions): Looker {
  const { host, book, connect = createLink } = options;
  const watches = new Map<string, Watch>();
  const self = () => ({ name: host.data.node.name, duty: looker.role, nowMs: Date.now() });
  const looker: State = {
    ...options,
    watches,
    link: connect({
      entry: host.entries.discovery,
      contextOf: (key) => ({
        resolvers: looker.resolvers,
        last: snapshotLookup(watches.get(key)!),
      }),
      onReports: (reports) => handleReports(looker, reports),
      onDeath: (reason, count) => handleThreadDeath(looker, reason, count),
    }),
    writer: createRowWriter({ host, book, watches, self }),
    holds: createHolds(host),
    needy: new Map(),
    unwanted: new Map(),
    wanted: new Map(),
    resolvers: [],
    role: options.duty() === "alone" ? "follower" : options.duty(),
    times: { joined: host.now(), role: host.now(), review: 0, sweep: 0 },
    whyOwn: null,
  };

  return {
    want(lookups) {
      const { resolvers = [] } = host.configuration.state.loaded.node;
      const hasNewResolvers = !sameValue(resolvers, looker.resolvers);
      if (lookups === looker.wanted && !hasNewResolvers) return;

      [looker.wanted, looker.resolvers] = [lookups, resolvers];
      for (const key of looker.needy.keys()) if (!lookups.has(key)) looker.needy.delete(key);
      for (const key of lookups.keys()) updateStandInNeed(looker, key);
      syncWatches(looker, hasNewResolvers);
    },
    stored(changed) {
      for (const key of (changed ?? looker.wanted).keys())
        handleChangedRows(looker, key, changed?.get(key));
    },
    own(key) {
      const watch = watches.get(key);
      return watch?.hasReported && servesOwn(looker, key) ? watch : null;
    },
    whyOwn: () => looker.whyOwn,
    accept: (key) => acceptHeldList(looker, key),
    tick: () => tick(looker),
    close() {
      looker.writer.close();
      return looker.link.close();
    },
  };
}

/**
 * Whether a later version of Azimuth wrote the rows, so that this server can neither read nor
 * change them.
 */
const isForeign = (looker: State, key: string): boolean =>
  looker.book().lookups.get(key)?.isForeign === true;
const servesOwn = (looker: State, key: string): boolean =>
  looker.whyOwn !== null || isForeign(looker, key);

/** Updates since when a lookup has needed a stand-in. */
function updateStandInNeed(looker: State, key: string): void {
  const stored = looker.book().lookups.get(key);
  if (standsIn(stored, looker.host.data.node.name) || stored?.isForeign) {
    looker.needy.set(key, Number.NEGATIVE_INFINITY);
  } else if (!needsHelp(stored)) looker.needy.delete(key);
  else if (!looker.needy.has(key)) looker.needy.set(key, looker.host.now());
}

/**
 * Starts and stops watches, so that exactly the lookups run that this server is responsible for.
 * The leader, and a server that serves its own results, run all. A member runs those that have
 * needed a stand-in for long enough, and any other server only those with foreign rows. `again` is
 * set when the resolvers have changed.
 */
function syncWatches(looker: State, again = false): void {
  const { watches, wanted, role } = looker;
  const dueSince = looker.host.now() - STAND_IN_AFTER_MS;
  const isChosen = (key: string): boolean =>
    role === "member" ? looker.needy.get(key)! <= dueSince : isForeign(looker, key);
  const runsAll = role === "leader" || looker.whyOwn !== null;
  const keys = runsAll ? [] : [...looker.needy.keys().filter(isChosen)];
  const chosen = runsAll ? wanted : new Map(keys.map((key) => [key, wanted.get(key)!]));

  for (const key of watches.keys()) if (!chosen.has(key)) watches.delete(key);
  for (const key of chosen.keys())
    if (!watches.has(key)) watches.set(key, createWatchFromRows(looker, key));
  looker.link.want(chosen, again);
}

/** Creates a watch that continues from the stored result. */
function createWatchFromRows({ book }: State, key: string): Watch {
  const stored = book().lookups.get(key);
  const watch = createWatch(book().answered(key) ?? (stored?.isForeign ? null : (stored ?? null)));
  watch.isOutdated = book().isOutdated(key);
  // Marking the stored targets as changed makes the writer compare them with the watch.
  for (const id of stored?.targets.keys() ?? []) watch.changed.add(id);
  return watch;
}

/**
 * Updates a watch after its rows have changed. `ids` are the changed targets; if absent, any may
 * have changed.
 */
function handleChangedRows(looker: State, key: string, ids: readonly string[] | undefined): void {
  if (looker.wanted.has(key)) updateStandInNeed(looker, key);
  const [watch, stored] = [looker.watches.get(key), looker.book().lookups.get(key)];
  if (watch === undefined) return;

  const isByOtherServer = stored !== undefined && stored.writer.by !== looker.host.data.node.name;
  // Another server's result is preferred while the lookup has not reported here, or fails here.
  if (isByOtherServer && stored.state.isAnswered && (!watch.hasReported || watch.state.failure)) {
    const { failure = stored.state.failure } = watch.state;
    const state = { ...stored.state, failure };
    looker.watches.set(key, {
      ...createWatch({ ...stored, state }),
      hasReported: watch.hasReported,
    });
  } else {
    const changed = ids ?? [...watch.targets.keys(), ...(stored?.targets.keys() ?? [])];
    for (const id of changed) watch.changed.add(id);
  }

  const { hold } = stored?.state ?? {};
  // The store shows that this very hold was accepted: `sinceMs` identifies a hold.
  if (hold?.isAccepted && hold.sinceMs === watch.state.hold?.sinceMs) acceptHeldList(looker, key);
  looker.writer.note(key);
}

function acceptHeldList(looker: State, key: string): void {
  const watch = looker.watches.get(key);
  if (watch?.state.hold === undefined) return;
  watch.state = { ...watch.state, hold: { ...watch.state.hold, isAccepted: true } };
  looker.holds.review(key, watch);
  propagateChanges(looker, [key]);
}

function handleReports(looker: State, reports: readonly SourceReport[]): void {
  const watchedReports = reports.filter(({ key }) => looker.watches.has(key));
  for (const report of watchedReports) {
    applySourceReport(
      looker.watches.get(report.key)!,
      report,
      looker.holds.guardOf(report.key),
      Date.now(),
    );
  }
  propagateChanges(
    looker,
    watchedReports.map(({ key }) => key),
  );
}

function propagateChanges(looker: State, keys: readonly string[]): void {
  for (const key of keys) looker.writer.note(key);
  looker.onOwn(keys.filter((key) => servesOwn(looker, key)));
}

/**
 * A single crash does not count as a failure of the lookups, since the restarted thread reports
 * within a moment.
 */
function handleThreadDeath(looker: State, reason: string, count: number): void {
  looker.host.log.error({ reason }, "the discovery thread stopped, and is being restarted");
  const about = { kind: "worker", subject: "discovery", from: "running", to: "restarted" } as const;
  looker.host.transitions.record({ atMs: Date.now(), ...about, reason });
  if (count < 2) return;

  const failure = `the discovery thread keeps stopping: ${reason}`;
  const report = { isWhole: false, put: [], removed: [], failure };
  handleReports(looker, [...looker.watches.keys().map((key) => ({ key, ...report }))]);
}

function tick(looker: State): void {
  const now = looker.host.now();
  const { times, watches } = looker;

  const duty = looker.duty();
  if (duty !== "alone") times.joined = now;
  const role = duty !== "alone" || now >= times.joined + ALONE_AFTER_MS ? duty : looker.role;
  const isNewRole = role !== looker.role;
  if (isNewRole) {
    [looker.role, times.role] = [role, now];
    for (const key of watches.keys()) looker.writer.note(key);
  }

  const whyOwn = findReasonToServeOwn(looker, now);
  const isSwitched = (whyOwn === null) !== (looker.whyOwn === null);
  looker.whyOwn = whyOwn;
  if (isSwitched) looker.onOwn(watches.keys());

  const isReviewDue = now >= times.review + REVIEW_MS;
  if (isNewRole || isSwitched || (isReviewDue && role === "member" && whyOwn === null))
    syncWatches(looker);
  if (!isReviewDue) return;

  times.review = now;
  const releasedKeys = looker.holds
    .keys()
    .filter((key) => looker.holds.review(key, watches.get(key)));
  propagateChanges(looker, releasedKeys);
  // A stand-in rewrites its head rows regularly. The leader's sweep notices when it stops.
  if (role === "member") for (const key of watches.keys()) looker.writer.note(key);
  if (now >= times.sweep + SWEEP_MS) sweepStoredLookups(looker, now);
}

/**
 * Returns why this server serves its own results, or null. It keeps doing so until the store has
 * caught up (K1).
 */
function findReasonToServeOwn({ role, writer, whyOwn, times }: State, now: number): string | null {
  // A server that is cut off starts to serve its own results, and so does a leader that cannot
  // write. The earlier reason (`whyOwn`) then stays: on the leader until all is written, elsewhere
  // for CATCH_UP_MS after the change of role.
  if (role === "alone") return "it receives no changes from its cluster";
  if (role !== "leader") return now < times.role + CATCH_UP_MS ? whyOwn : null;
  return writer.trouble() ?? (writer.isIdle() ? null : whyOwn);
}

/**
 * On the leader, rechecks failing lookups and those of stand-ins, and removes unused ones. It
 * visits all lookups, so it runs rarely.
 */
function sweepStoredLookups(looker: State, now: number): void {
  looker.times.sweep = now;
  const { isConfigured, isRefused } = looker.host.configuration.state;
  const unwanted = new Map<string, number>();

  for (const [key, { isForeign, writer, state }] of looker.book().lookups) {
    if (looker.role !== "leader" || !isConfigured || isRefused) break;
    // A changed reason of a failure is written only after a delay, and the source does not report
    // it again.
    if (writer.isStandIn || state.failure !== undefined) looker.writer.note(key);

    if (looker.wanted.has(key) || isForeign) continue;
    unwanted.set(key, looker.unwanted.get(key) ?? now);
    if (now >= unwanted.get(key)! + UNWANTED_MS) looker.writer.remove(key);
  }
  looker.unwanted = unwanted;
}
