// SPDX-License-Identifier: Apache-2.0
/**
 * The answers of lookups in the control thread: reads their rows, and brings changes into force.
 *
 * Invariants
 *   A1  The rows are read before the first configuration is applied, so a restart serves what was
 *       served before, without any source.
 *   A2  A lone change is applied at once, and a stream of them about once a second.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { signingOf } from "../../state/config/node/section.ts";
import {
  createLookupBook,
  LOOKUP_SCOPE,
  type LookupBook,
  readLookups,
} from "../../state/store/lookup-rows.ts";
import type { Lag } from "../../state/store/progress.ts";
import { type Known, sourceOfKey } from "../../steering/discovery/lookups.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { createExpander, type Expander } from "./expander.ts";
import { createPace } from "./pace.ts";

export interface Answers {
  readonly expander: Expander;
  book(): LookupBook;
  /** What is served of a lookup, or will be in a moment. Also one that has only failed. */
  known(key: string): Known | null;
  /** Returns what `LookupBook.take` does; null if all rows were read again. */
  take(changes: StoreChanges): ReadonlyMap<string, readonly string[]> | null;
  /** These lookups may have other answers. */
  changed(keys: Iterable<string>): void;
  /** Applies changes if it is time, or else later by itself. `isForced`: also without any. */
  apply(isForced?: boolean, isAtOnce?: boolean): void;
  /** Changes wait for their turn. */
  isWaiting(): boolean;
  /** Another number after each change. */
  generation(): number;
  /** `isLate`: what is served is not all that was applied. */
  lags(isLate: boolean): readonly Lag[];
  /** Why the rows cannot be read; null if they can. */
  trouble(): string | null;
  close(): void;
}

/** A little faster than the writer, so that its batches do not wait twice. Milliseconds. */
const PERIOD_MS = 900;
const BURST = 4;

export function createAnswers(
  host: Host,
  ownOf: (key: string) => Known | null,
  keep: (state: DesiredState) => DesiredState,
): Answers {
  const { store, configuration, now } = host;
  let book = createLookupBook();
  let trouble: string | null = null;
  const known = (key: string) => ownOf(key) ?? book.answered(key) ?? book.lookups.get(key) ?? null;
  const expander = createExpander(known, () => signingOf(configuration.state.loaded.node), keep);
  const pace = createPace(PERIOD_MS, BURST);
  const waiting = new Set<string>();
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
    const keys = withEdited([...waiting], expander);
    waiting.clear();
    [isDue, generation] = [false, generation + 1];
    if (bringIntoForce(host, expander, keys) && !isAtOnce) pace.taken(now());
  };
  const take: Answers["take"] = (changes) => {
    if (changes !== null && trouble === null) {
      const rows = changes.filter(({ scope }) => scope === LOOKUP_SCOPE);
      const taken = book.take(rows);
      lagSince ??= rows[0]?.version ?? null;
      changed(taken.keys());
      return taken;
    }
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

/** Steering that waits for another answer does not count: the writer must go on to store it. */
function isSteeringComing({ loop: { serving } }: Host): boolean {
  return !serving.awaitsSources() && serving.ofSteering().kind === "pending";
}

/** An edited source is served from the rows of its earlier form. */
function withEdited(keys: readonly string[], expander: Expander): readonly string[] {
  const sources = new Set(keys.flatMap((key) => sourceOfKey(key) ?? []));
  const wanted = sources.size === 0 ? [] : [...expander.wanted().keys()];
  return [...new Set([...keys, ...wanted.filter((key) => sources.has(sourceOfKey(key) ?? ""))])];
}

/** False if nothing has changed, as when a source has begun to fail. */
function bringIntoForce(host: Host, expander: Expander, keys: readonly string[]): boolean {
  const { configuration, loop, now } = host;
  if (!configuration.state.isConfigured) {
    expander.renew(keys);
    return false;
  }
  const present = () => {
    configuration.desired();
    return [expander.state(), expander.wanted()];
  };
  const before = present();
  expander.renew(keys);
  if (present().every((part, i) => part === before[i])) return false;
  configuration.apply();
  // A drain changes plans alone, which would wait for the next tick.
  if (!loop.serving.hasNewSteering()) loop.feed({ kind: "tick", now: now() });
  return true;
}
