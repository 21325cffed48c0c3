// SPDX-License-Identifier: Apache-2.0
/**
 * The state that the stepper (../stepper.ts) shares with the files of this folder, and `submit`, by
 * which they write key states to the store.
 */
import type { Fault } from "../../../base/common/faults.ts";
import type { SortedList } from "../../../base/common/sorted-list.ts";
import type { Alarms } from "../../../reconciler/jobs/alarms.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { DsConfirmation } from "../../../serving/sign/key-parent.ts";
import type { KeyState } from "../../../serving/sign/key-state.ts";
import type { Write } from "../../../state/store/transaction.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import type { KeyBook } from "../key-book.ts";
import type { Keyring } from "../keyring.ts";

export interface Clock {
  nowSecs(): number;
  isTrusted(): boolean;
}

export type Confirmation = DsConfirmation | { readonly kind: "dismiss"; readonly server: string };

export type Outcome =
  | { readonly kind: "done" }
  | { readonly kind: "refused" | "unavailable"; readonly reason: string };

export interface Shared {
  readonly host: Host;
  readonly keyring: Keyring;
  readonly clock: Clock;
  readonly book: KeyBook;
  zones: SortedList<Zone>;
  zoneOf(apex: string): Zone | undefined;
  stateOf(apex: string): KeyState | Fault | null;
  /** Whether the zone had a key folder at the start, but no key state in the store. */
  isOrphan(apex: string): boolean;
  /** Clears the zone's obstacle and orphan mark, once it has a key state or needs none. */
  settle(apex: string): void;
  /** Why zones without a key state get no first keys, by apex. */
  readonly obstacles: Map<string, Fault>;
  /** Called with the zones whose key state or obstacle has changed. */
  readonly listeners: ((apexes: readonly string[]) => void)[];
  /** The zones to check. On a server that makes no steps they accumulate until it does. */
  readonly due: Set<string>;
  /** The zones whose delegations are checked again with each version (own-ns.ts). */
  readonly delegating: Set<string>;
  /** When each zone is due again. */
  readonly alarms: Alarms;
  /** By apex: the largest served TTL, if it is larger than that in the key state. */
  readonly largestTtls: Map<string, number>;
  /** Until this time by `host.now`, this signer reports that it cannot save new keys. */
  cannotAddUntil: number;
  isClosed: boolean;
}

/**
 * Commits `writes`. Returns false if one of the rows, or the configuration, has changed since
 * `base`. Waiting transactions share one write to disk. Rejects with a reason for the operator.
 */
export async function submitKeyWrites(
  host: Host,
  base: Base,
  writes: readonly Write[],
): Promise<boolean> {
  const transaction = { ...base, reads: [], writes };
  const result = await host.transfer.store({ method: "submit", transaction });
  host.store.poll();
  return result.kind === "done";
}

/** The version of the store, and in a cluster the revision, that a change was computed from. */
export interface Base {
  readonly base: number;
  readonly revision?: number;
}

/**
 * Call it at the same time as reading the key state and the zone that a change is computed from.
 */
export function readChangeBase({ store, data, configuration }: Host): Base {
  const { revision = 0 } = configuration.state.loaded;
  return { base: store.head().version, ...(data.node.cluster && { revision }) };
}
