// SPDX-License-Identifier: Apache-2.0
/**
 * The key book: a copy in memory of the DNSSEC key states of all zones, which the store holds. It
 * also tracks the zones whose latest key state this server does not serve yet.
 *
 * Those zones are reported as lags of the store. A lag names a scope of rows, and the version of
 * the store `since` which this server does not serve them. With a `reason` it is stuck, and without
 * one it is only on its way. So the signer that advances a rollover learns what all servers and
 * followers serve, by the same mechanism as a change by API.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { isKeyState, type KeyState } from "../../serving/sign/key-state.ts";
import {
  apexOfKeyRow,
  decodeKeyState,
  KEY_SCOPES,
  keyScope,
  readKeyRow,
  unreadableKeyState,
} from "../../state/store/key-rows.ts";
import type { Lag } from "../../state/store/progress.ts";

export interface KeyBook {
  /** By apex. A fault stands for a row that cannot be read. */
  readonly states: ReadonlyMap<string, KeyState | Fault>;
  /** The version of the store at which the zone's row was written; 0 without a row. */
  versionOf(apex: string): number;
  /**
   * The fault while the store cannot be read. A zone that is missing from `states` may then have a
   * state.
   */
  trouble(): Fault | null;
  /**
   * Applies changes of the store, and returns the zones whose rows have changed. Null means that
   * anything may have changed: all rows are then read again, and all zones returned.
   */
  take(changes: StoreChanges): string[];
  /**
   * Checks again whether the zone's state is served, after the zone was added, removed or published
   * anew.
   */
  check(apex: string): void;
  lags(): readonly Lag[];
}

/**
 * The scope of the one lag that represents all zones beyond LAGS_MAX. The list is short because
 * each report goes to all servers.
 */
export const OTHER_ZONES_SCOPE = "dnssec";
const LAGS_MAX = 20;
/**
 * After this time a lag gets a reason, so that changes of the store no longer wait for it.
 * Milliseconds.
 */
const PATIENCE_MS = 5000;

type BookHost = Pick<Host, "store" | "loop" | "now">;

export function openKeyBook(host: BookHost, hasZone: (apex: string) => boolean): KeyBook {
  const states = new Map<string, KeyState | Fault>();
  const versions = new Map<string, number>();
  const unserved = trackUnservedZones(host, states, hasZone);
  let trouble: Fault | null = null;

  const setState = (apex: string, state: KeyState | Fault | null, version: number): void => {
    if (state === null) states.delete(apex);
    else states.set(apex, state);
    if (state === null) versions.delete(apex);
    else versions.set(apex, version);
    unserved.check(apex, version);
  };

  const readAll = (): string[] => {
    const { reader } = host.store;
    // The zones that are known already are read too, so that a deleted row is noticed.
    const apexes = new Set(states.keys());
    try {
      reader.consistently(() => {
        for (const scope of reader.scopes(KEY_SCOPES)) apexes.add(scope.slice(KEY_SCOPES.length));
        for (const apex of apexes) {
          const row = readKeyRow(reader, apex);
          setState(apex, row?.state ?? null, row?.version ?? 0);
        }
      });
      trouble = null;
    } catch (error) {
      trouble = unreadableKeyState(`the store cannot be read: ${reasonOf(error)}`);
    }
    return [...apexes];
  };

  readAll();
  return {
    states,
    versionOf: (apex) => versions.get(apex) ?? 0,
    trouble: () => trouble,
    take(changes) {
      if (changes === null || trouble !== null) return readAll();
      return changes.flatMap((row) => {
        const apex = apexOfKeyRow(row);
        if (apex !== null)
          setState(apex, row.value && decodeKeyState(apex, row.value), row.version);
        return apex ?? [];
      });
    },
    check: (apex) => unserved.check(apex, versions.get(apex) ?? 0),
    /** If the store cannot be read, everything lags from its first version. */
    lags: () =>
      trouble === null
        ? unserved.lags()
        : [{ scope: OTHER_ZONES_SCOPE, since: 1, reason: trouble.detail }],
  };
}

function trackUnservedZones(
  { loop, now }: BookHost,
  states: KeyBook["states"],
  hasZone: (apex: string) => boolean,
) {
  // The unserved zones, the oldest first. `since` is the version of the first unserved state, and
  // `atMs` when it was noticed.
  const zones = new Map<string, { readonly since: number; readonly atMs: number }>();
  /** A lower bound for the `since` of all zones. */
  let earliestSince = Number.POSITIVE_INFINITY;

  // A zone without a state, or one that this server does not have, cannot lag. `step` counts the
  // changes of a key state, and the served zone records the step that it was signed with.
  const isServed = (apex: string): boolean => {
    const state = states.get(apex);
    if (state === undefined || !hasZone(apex)) return true;
    return isKeyState(state) && (loop.signing.factsOf(apex)?.step ?? 0) >= state.step;
  };

  const describeLag = (scope: string, since: number, atMs: number, fault: Fault | null): Lag => {
    if (fault === null && now() - atMs < PATIENCE_MS) return { scope, since };
    return {
      scope,
      since,
      reason: fault?.detail ?? "it does not serve the latest change of the DNSSEC keys yet",
    };
  };

  return {
    check(apex: string, version: number): void {
      if (isServed(apex)) zones.delete(apex);
      else if (!zones.has(apex)) {
        zones.set(apex, { since: version, atMs: now() });
        earliestSince = Math.min(earliestSince, version);
      }
    },
    lags(): Lag[] {
      const lags: Lag[] = [];
      for (const [apex, { since, atMs }] of zones) {
        if (lags.length === LAGS_MAX)
          return [...lags, describeLag(OTHER_ZONES_SCOPE, earliestSince, atMs, null)];
        if (isServed(apex)) zones.delete(apex);
        else lags.push(describeLag(keyScope(apex), since, atMs, loop.signing.faultOf(apex)));
      }

      // All zones were visited, so the bound is exact again. Without lags it is Infinity.
      earliestSince = Math.min(...lags.map(({ since }) => since));
      return lags;
    },
  };
}

/** The fault of a zone that has no key state, and whose policy has `imported`. */
export function createNotImportedFault(apex: string): Fault {
  const detail = `the keys of ${apex} are not imported yet: run \`azimuth dnssec import ${apex} PATH --from SERVER\``;
  return fault("DNSSEC_NOT_IMPORTED", { file: "", line: 0, column: 0 }, detail);
}
