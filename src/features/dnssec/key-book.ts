// SPDX-License-Identifier: Apache-2.0
/**
 * The key states of all zones as the store has them, and which of them this server does not serve yet.
 *
 * Those are reported as lags of the store. So the signer that steps learns what all servers and followers
 * serve in the same way as a change by API does.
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
  readonly states: ReadonlyMap<string, KeyState | Fault>;
  /** Of the store, when the row was written; 0 without one. */
  versionOf(apex: string): number;
  /** While the store cannot be read, a zone without a state may have one. */
  trouble(): Fault | null;
  /** Returns the zones whose rows have changed. */
  take(changes: StoreChanges): string[];
  /** The zone has come or gone, or another version of it is served. */
  check(apex: string): void;
  lags(): readonly Lag[];
}

/** Stands for all zones beyond LAGS_MAX, since each report goes to all servers. */
export const OTHER_ZONES_SCOPE = "dnssec";
const LAGS_MAX = 20;
/** A zone that takes longer is no longer waited for by changes of the store. Milliseconds. */
const PATIENCE_MS = 5000;

type BookHost = Pick<Host, "store" | "loop" | "now">;

export function openKeyBook(host: BookHost, hasZone: (apex: string) => boolean): KeyBook {
  const states = new Map<string, KeyState | Fault>();
  const versions = new Map<string, number>();
  const unserved = createUnserved(host, states, hasZone);
  let trouble: Fault | null = null;
  const put = (apex: string, state: KeyState | Fault | null, version: number): void => {
    if (state === null) states.delete(apex);
    else states.set(apex, state);
    if (state === null) versions.delete(apex);
    else versions.set(apex, version);
    unserved.check(apex, version);
  };
  const readAll = (): string[] => {
    const { reader } = host.store;
    const apexes = new Set(states.keys());
    try {
      reader.consistently(() => {
        for (const scope of reader.scopes(KEY_SCOPES)) apexes.add(scope.slice(KEY_SCOPES.length));
        for (const apex of apexes) {
          const row = readKeyRow(reader, apex);
          put(apex, row?.state ?? null, row?.version ?? 0);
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
        if (apex !== null) put(apex, row.value && decodeKeyState(apex, row.value), row.version);
        return apex ?? [];
      });
    },
    check: (apex) => unserved.check(apex, versions.get(apex) ?? 0),
    lags: () =>
      trouble === null
        ? unserved.lags()
        : [{ scope: OTHER_ZONES_SCOPE, since: 1, reason: trouble.detail }],
  };
}

function createUnserved(
  { loop, now }: BookHost,
  states: KeyBook["states"],
  hasZone: (apex: string) => boolean,
) {
  const zones = new Map<string, { readonly since: number; readonly atMs: number }>();
  /** No zone has an earlier `since`. */
  let first = Number.POSITIVE_INFINITY;
  const isServed = (apex: string): boolean => {
    const state = states.get(apex);
    if (state === undefined || !hasZone(apex)) return true;
    return isKeyState(state) && (loop.signing.factsOf(apex)?.step ?? 0) >= state.step;
  };
  const lagOf = (scope: string, since: number, atMs: number, fault: Fault | null): Lag => {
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
        first = Math.min(first, version);
      }
    },
    lags(): Lag[] {
      const lags: Lag[] = [];
      for (const [apex, { since, atMs }] of zones) {
        if (lags.length === LAGS_MAX) return [...lags, lagOf(OTHER_ZONES_SCOPE, first, atMs, null)];
        if (isServed(apex)) zones.delete(apex);
        else lags.push(lagOf(keyScope(apex), since, atMs, loop.signing.faultOf(apex)));
      }
      first = Math.min(...lags.map(({ since }) => since));
      return lags;
    },
  };
}

/** Why a zone whose policy has `imported` has no state. */
export function notImported(apex: string): Fault {
  const detail = `the keys of ${apex} are not imported yet: run \`azimuth dnssec import ${apex} PATH --from SERVER\``;
  return fault("DNSSEC_NOT_IMPORTED", { file: "", line: 0, column: 0 }, detail);
}
