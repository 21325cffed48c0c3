// SPDX-License-Identifier: Apache-2.0
/**
 * The lookups that this server makes itself, by its duty (duty.ts), and the way of their results into
 * the store. A server without lookups does not load this file.
 *
 * Invariant
 *   K1  A server serves its own results only while the rows cannot follow them. It goes back to the
 *       rows when they have caught up, so no client is moved back and forth.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { LookupBook } from "../../state/store/lookup-rows.ts";
import { foundOf, type Known } from "../../steering/discovery/lookups.ts";
import type { Lookup } from "../../steering/discovery/types.ts";
import {
  createWatch,
  type SourceReport,
  takeReport,
  type Watch,
} from "../../steering/discovery/watch.ts";
import { type Duty, needsHelp, STAND_IN_AFTER_MS, standsIn } from "./duty.ts";
import { createHolds, type Holds } from "./holds.ts";
import { createLink, type Link } from "./link.ts";
import { createRowWriter, type RowWriter } from "./writer.ts";

export interface Looker {
  /** A configuration has come into force, which needs these lookups. */
  want(lookups: ReadonlyMap<string, Lookup>): void;
  /** Rows have changed: ids of targets by key; null: any. */
  stored(changed: ReadonlyMap<string, readonly string[]> | null): void;
  /** What is served instead of the rows; null: the rows are. */
  own(key: string): Known | null;
  /** Why this server serves its own results; null if it does not. */
  whyOwn(): string | null;
  /** Accepts the list of a watch that is held. */
  accept(key: string): void;
  tick(): void;
  close(): Promise<void>;
}

export interface LookerOptions {
  readonly host: Host;
  readonly book: () => LookupBook;
  /** What the cluster makes of this server at the moment. */
  readonly duty: () => Duty;
  /** `own` may give something else for these keys. */
  readonly onOwn: (keys: Iterable<string>) => void;
  /** For tests. */
  readonly connect?: typeof createLink;
}

/** All in milliseconds. An election is over sooner. */
export const ALONE_AFTER_MS = 5000;
/** For the leader to write what has changed while there was none. */
export const CATCH_UP_MS = 10_000;
/** A rollback finds the rows of its lookups for so long. */
export const UNWANTED_MS = 3_600_000;
const REVIEW_MS = 1000;
const SWEEP_MS = 60_000;

interface State extends LookerOptions {
  readonly link: Link;
  readonly writer: RowWriter;
  readonly holds: Holds;
  readonly watches: Map<string, Watch>;
  /** Since when wanted lookups need help; infinity in the past for those that this server stands in for. */
  readonly needy: Map<string, number>;
  unwanted: ReadonlyMap<string, number>;
  wanted: ReadonlyMap<string, Lookup>;
  resolvers: readonly string[];
  role: Duty;
  /** When the cluster was last there, and when the last role began. */
  readonly times: { joined: number; role: number; review: number; sweep: number };
  whyOwn: string | null;
}

export function createLooker(options: LookerOptions): Looker {
  const { host, book, connect = createLink } = options;
  const watches = new Map<string, Watch>();
  const self = () => ({ name: host.data.node.name, duty: s.role, nowMs: Date.now() });
  const s: State = {
    ...options,
    watches,
    link: connect({
      entry: host.entries.discovery,
      contextOf: (key) => ({ resolvers: s.resolvers, last: foundOf(watches.get(key)!) }),
      onReports: (reports) => take(s, reports),
      onDeath: (reason, count) => died(s, reason, count),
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
      const again = !sameValue(resolvers, s.resolvers);
      if (lookups === s.wanted && !again) return;
      [s.wanted, s.resolvers] = [lookups, resolvers];
      for (const key of s.needy.keys()) if (!lookups.has(key)) s.needy.delete(key);
      for (const key of lookups.keys()) noteNeed(s, key);
      choose(s, again);
    },
    stored(changed) {
      for (const key of (changed ?? s.wanted).keys()) takeRows(s, key, changed?.get(key));
    },
    own(key) {
      const watch = watches.get(key);
      return watch?.hasReported && servesOwn(s, key) ? watch : null;
    },
    whyOwn: () => s.whyOwn,
    accept: (key) => accept(s, key),
    tick: () => tick(s),
    close() {
      s.writer.close();
      return s.link.close();
    },
  };
}

const isForeign = (s: State, key: string): boolean => s.book().lookups.get(key)?.isForeign === true;
const servesOwn = (s: State, key: string): boolean => s.whyOwn !== null || isForeign(s, key);

function noteNeed(s: State, key: string): void {
  const stored = s.book().lookups.get(key);
  if (standsIn(stored, s.host.data.node.name) || stored?.isForeign) {
    s.needy.set(key, Number.NEGATIVE_INFINITY);
  } else if (!needsHelp(stored)) s.needy.delete(key);
  else if (!s.needy.has(key)) s.needy.set(key, s.host.now());
}

/** Starts and ends watches. */
function choose(s: State, again = false): void {
  const { watches, wanted, role } = s;
  const dueSince = s.host.now() - STAND_IN_AFTER_MS;
  const isChosen = (key: string): boolean =>
    role === "member" ? s.needy.get(key)! <= dueSince : isForeign(s, key);
  const isAll = role === "leader" || s.whyOwn !== null;
  const keys = isAll ? [] : [...s.needy.keys().filter(isChosen)];
  const chosen = isAll ? wanted : new Map(keys.map((key) => [key, wanted.get(key)!]));
  for (const key of watches.keys()) if (!chosen.has(key)) watches.delete(key);
  for (const key of chosen.keys()) if (!watches.has(key)) watches.set(key, fromRows(s, key));
  s.link.want(chosen, again);
}

function fromRows({ book }: State, key: string): Watch {
  const stored = book().lookups.get(key);
  const watch = createWatch(book().answered(key) ?? (stored?.isForeign ? null : (stored ?? null)));
  watch.isOutdated = book().isOutdated(key);
  for (const id of stored?.targets.keys() ?? []) watch.changed.add(id);
  return watch;
}

/** `ids`: not given, any may have changed. */
function takeRows(s: State, key: string, ids: readonly string[] | undefined): void {
  if (s.wanted.has(key)) noteNeed(s, key);
  const [watch, stored] = [s.watches.get(key), s.book().lookups.get(key)];
  if (watch === undefined) return;
  const isOfOther = stored !== undefined && stored.writer.by !== s.host.data.node.name;
  // The other server knows better than a source that fails here.
  if (isOfOther && stored.state.isAnswered && (!watch.hasReported || watch.state.failure)) {
    const { failure = stored.state.failure } = watch.state;
    const state = { ...stored.state, failure };
    s.watches.set(key, { ...createWatch({ ...stored, state }), hasReported: watch.hasReported });
  } else {
    const changed = ids ?? [...watch.targets.keys(), ...(stored?.targets.keys() ?? [])];
    for (const id of changed) watch.changed.add(id);
  }
  const { hold } = stored?.state ?? {};
  if (hold?.isAccepted && hold.sinceMs === watch.state.hold?.sinceMs) accept(s, key);
  s.writer.note(key);
}

function accept(s: State, key: string): void {
  const watch = s.watches.get(key);
  if (watch?.state.hold === undefined) return;
  watch.state = { ...watch.state, hold: { ...watch.state.hold, isAccepted: true } };
  s.holds.review(key, watch);
  changed(s, [key]);
}

function take(s: State, reports: readonly SourceReport[]): void {
  const known = reports.filter(({ key }) => s.watches.has(key));
  for (const report of known) {
    takeReport(s.watches.get(report.key)!, report, s.holds.guardOf(report.key), Date.now());
  }
  changed(
    s,
    known.map(({ key }) => key),
  );
}

function changed(s: State, keys: readonly string[]): void {
  for (const key of keys) s.writer.note(key);
  s.onOwn(keys.filter((key) => servesOwn(s, key)));
}

/** One death is no failure of the lookups: the next thread reports within a moment. */
function died(s: State, reason: string, count: number): void {
  s.host.log.error({ reason }, "the discovery thread stopped, and is being restarted");
  const about = { kind: "worker", subject: "discovery", from: "running", to: "restarted" } as const;
  s.host.transitions.record({ atMs: Date.now(), ...about, reason });
  if (count < 2) return;
  const failure = `the discovery thread keeps stopping: ${reason}`;
  const report = { isWhole: false, put: [], removed: [], failure };
  take(s, [...s.watches.keys().map((key) => ({ key, ...report }))]);
}

function tick(s: State): void {
  const now = s.host.now();
  const { times, watches } = s;
  const duty = s.duty();
  if (duty !== "alone") times.joined = now;
  const role = duty !== "alone" || now >= times.joined + ALONE_AFTER_MS ? duty : s.role;
  const isNewRole = role !== s.role;
  if (isNewRole) {
    [s.role, times.role] = [role, now];
    for (const key of watches.keys()) s.writer.note(key);
  }
  const whyOwn = reasonForOwn(s, now);
  const isSwitched = (whyOwn === null) !== (s.whyOwn === null);
  s.whyOwn = whyOwn;
  if (isSwitched) s.onOwn(watches.keys());
  const isReview = now >= times.review + REVIEW_MS;
  if (isNewRole || isSwitched || (isReview && role === "member" && whyOwn === null)) choose(s);
  if (!isReview) return;
  times.review = now;
  const held = s.holds.keys().filter((key) => s.holds.review(key, watches.get(key)));
  changed(s, held);
  // A stand-in renews its heads. The leader's sweep notices when it does not.
  if (role === "member") for (const key of watches.keys()) s.writer.note(key);
  if (now >= times.sweep + SWEEP_MS) sweep(s, now);
}

/** K1. */
function reasonForOwn({ role, writer, whyOwn, times }: State, now: number): string | null {
  if (role === "alone") return "it receives no changes from its cluster";
  if (role !== "leader") return now < times.role + CATCH_UP_MS ? whyOwn : null;
  return writer.trouble() ?? (writer.isIdle() ? null : whyOwn);
}

/** Walks all lookups, so it is done rarely. */
function sweep(s: State, now: number): void {
  s.times.sweep = now;
  const { isConfigured, isRefused } = s.host.configuration.state;
  const unwanted = new Map<string, number>();
  for (const [key, { isForeign, writer, state }] of s.book().lookups) {
    if (s.role !== "leader" || !isConfigured || isRefused) break;
    // A new reason of a failure waits before it is written, and its source does not repeat it.
    if (writer.isStandIn || state.failure !== undefined) s.writer.note(key);
    if (s.wanted.has(key) || isForeign) continue;
    unwanted.set(key, s.unwanted.get(key) ?? now);
    if (now >= unwanted.get(key)! + UNWANTED_MS) s.writer.remove(key);
  }
  s.unwanted = unwanted;
}
