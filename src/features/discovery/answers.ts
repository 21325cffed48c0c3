// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the results of discovery lookups (host names and sources of endpoints) in the control
 * thread. It reads them from their rows in the store, and applies the configuration again when they
 * change.
 *
 * Invariants
 *   A1  The rows are read before the first configuration is applied, so a restart serves what was
 *       served before, without any source.
 *   A2  A single change is applied at once, and a stream of changes about once a second.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import {
  createLookupBook,
  LOOKUP_SCOPE,
  type LookupBook,
  readLookups,
} from "../../state/store/lookup-rows.ts";
import type { Lag } from "../../state/store/progress.ts";
import { type Known, sourceIdFromLookupKey } from "../../steering/discovery/lookups.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { createExpander, type Expander } from "./expander.ts";
import { createPace } from "./pace.ts";

export interface Answers {
  /** Adds the results of the lookups to the configured state, as endpoints. */
  readonly expander: Expander;
  /** The lookups as they are in the store. */
  book(): LookupBook;
  /**
   * The result of a lookup that is being served, or is about to be. It may consist only of a
   * failure.
   */
  known(key: string): Known | null;
  /**
   * Reads changed rows of the store. Returns the result of `LookupBook.take`, or null if all rows
   * were read again.
   */
  take(changes: StoreChanges): ReadonlyMap<string, readonly string[]> | null;
  /** Marks these lookups as possibly changed, for the next `apply`. */
  changed(keys: Iterable<string>): void;
  /**
   * Applies the marked changes, or schedules that if the rate limit requires it. `isForced` applies
   * even without changes, and `isAtOnce` ignores the limit.
   */
  apply(isForced?: boolean, isAtOnce?: boolean): void;
  /** Whether marked changes are not applied yet. */
  isWaiting(): boolean;
  /** A counter that rises each time changes are applied. */
  generation(): number;
  /**
   * Returns the first version of the store that is not served yet, and forgets it once nothing
   * waits any more. `isLate` means that applied changes are not all served.
   */
  lags(isLate: boolean): readonly Lag[];
  /** Why the rows cannot be read; null if they can. */
  trouble(): string | null;
  close(): void;
}

/**
 * Period of the rate limit. It is a little shorter than that of the store's writer, so that a batch
 * does not wait twice. Milliseconds.
 */
const PERIOD_MS = 900;
/** So many changes may be applied without a pause. */
const BURST = 4;

export function createAnswers(
  host: Host,
  getLocalResult: (key: string) => Known | null,
  keep: (state: DesiredState) => DesiredState,
): Answers {
  const { store, configuration, now } = host;
  let book = createLookupBook();
  let trouble: string | null = null;
  // This server's own result wins. Next is a stored result with an answer, and last any stored row.
  const known = (key: string) =>
    getLocalResult(key) ?? book.answered(key) ?? book.lookups.get(key) ?? null;
  const expander = createExpander(known, () => configuration.state.loaded.node.signing, keep);

  const pace = createPace(PERIOD_MS, BURST);
  // Keys of the lookups that have changed since the last `apply`.
  const waiting = new Set<string>();
  // `isDue` keeps a forced `apply` in mind while the rate limit delays it.
  let [isDue, generation] = [false, 0];
  let timer: NodeJS.Timeout | undefined;
  /** The first version of the store that is not served. */
  let lagSince: number | null = null;

  const changed: Answers["changed"] = (keys) => {
    for (const key of keys) waiting.add(key);
  };

  const apply: Answers["apply"] = (isForced = false, isAtOnce = false) => {
    isDue ||= isForced || waiting.size > 0;
    if (!isDue || (timer !== undefined && !isAtOnce)) return;

    const waitMs = isAtOnce ? 0 : pace.waitMs(now());
    if (waitMs > 0) {
      timer = setTimeout(() => {
        timer = undefined;
        apply();
      }, waitMs);
      return;
    }

    const keys = addLookupsOfSameSources([...waiting], expander);
    waiting.clear();
    [isDue, generation] = [false, generation + 1];
    // Only a real change counts against the rate limit.
    if (applyChangedLookups(host, expander, keys) && !isAtOnce) pace.taken(now());
  };

  const take: Answers["take"] = (changes) => {
    if (changes !== null && trouble === null) {
      const rows = changes.filter(({ scope }) => scope === LOOKUP_SCOPE);
      const taken = book.take(rows);
      lagSince ??= rows[0]?.version ?? null;
      changed(taken.keys());
      return taken;
    }

    // All rows are read again: the changes are unknown (null), or the last reading failed.
    try {
      [book, trouble] = [store.reader.consistently(() => readLookups(store.reader)), null];
      changed(expander.wanted().keys());
      if (waiting.size > 0) lagSince ??= store.head().version;
    } catch (error) {
      trouble = reasonOf(error);
    }
    return null;
  };

  take(null);
  return {
    expander,
    known,
    take,
    changed,
    apply,
    book: () => book,
    trouble: () => trouble,
    isWaiting: () => waiting.size > 0,
    generation: () => generation,
    lags(isLate) {
      if (waiting.size === 0 && !isSteeringComing(host) && !isLate) lagSince = null;
      return lagSince === null ? [] : [{ scope: LOOKUP_SCOPE, since: lagSince }];
    },
    close: () => clearTimeout(timer),
  };
}

/**
 * Whether new steering is about to be served. Steering that waits for another lookup does not
 * count, since the writer must continue in order to store that one.
 */
function isSteeringComing({ loop: { serving } }: Host): boolean {
  return !serving.awaitsSources() && serving.ofSteering().kind === "pending";
}

/**
 * Adds the wanted lookups of the same sources, because an edited source is served from the rows of
 * its earlier form.
 */
function addLookupsOfSameSources(keys: readonly string[], expander: Expander): readonly string[] {
  const sources = new Set(keys.flatMap((key) => sourceIdFromLookupKey(key) ?? []));
  const wanted = sources.size === 0 ? [] : [...expander.wanted().keys()];
  return [
    ...new Set([...keys, ...wanted.filter((key) => sources.has(sourceIdFromLookupKey(key) ?? ""))]),
  ];
}

/**
 * Recomputes the endpoints of these lookups, and applies them. Returns false if nothing has
 * changed, as when a source has merely begun to fail.
 */
function applyChangedLookups(host: Host, expander: Expander, keys: readonly string[]): boolean {
  const { configuration, loop, now } = host;
  if (!configuration.state.isConfigured) {
    expander.renew(keys);
    return false;
  }

  // `desired()` makes the expander recompute. Its results keep their identity unless they change.
  const takeSnapshot = () => {
    configuration.desired();
    return [expander.state(), expander.wanted()];
  };
  const before = takeSnapshot();
  expander.renew(keys);
  if (takeSnapshot().every((part, i) => part === before[i])) return false;

  configuration.apply();
  // A drain changes only the plans, which would otherwise wait for the next tick.
  if (!loop.serving.hasNewSteering()) loop.feed({ kind: "tick", now: now() });
  return true;
}
