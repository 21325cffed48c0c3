// SPDX-License-Identifier: Apache-2.0
/** What the parts of stepping share, and the one way in which they write. */
import type { Fault } from "../../../base/common/faults.ts";
import type { SortedList } from "../../../base/common/sorted-list.ts";
import type { Alarms } from "../../../reconciler/jobs/alarms.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { KeyState } from "../../../serving/sign/key-state.ts";
import type { DsConfirmation } from "../../../serving/sign/key-steps.ts";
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
  /** At the start the zone had a folder of keys, and no row. */
  isOrphan(apex: string): boolean;
  /** It has a row now, or needs none. */
  settle(apex: string): void;
  /** Of zones without a row. */
  readonly obstacles: Map<string, Fault>;
  readonly listeners: ((apexes: readonly string[]) => void)[];
  /** Zones to look at. They add up on a server that does not step, until it does. */
  readonly due: Set<string>;
  readonly alarms: Alarms;
  /** TTLs that were served, and are larger than that in the row. */
  readonly largestTtls: Map<string, number>;
  /** By `host.now`. */
  cannotAddUntil: number;
  isClosed: boolean;
}

/**
 * False if one of the rows has changed since version `base`, or the configuration has. Transactions that
 * wait share one write to disk. Rejects with a reason for people.
 */
export async function submit(host: Host, base: Base, writes: readonly Write[]): Promise<boolean> {
  const transaction = { ...base, reads: [], writes };
  const result = await host.transfer.store({ method: "submit", transaction });
  host.store.poll();
  return result.kind === "done";
}

export interface Base {
  readonly base: number;
  readonly revision?: number;
}

/** To be taken together with the state and the zone that a change is made from. */
export function baseOf({ store, data, configuration }: Host): Base {
  const { revision = 0 } = configuration.state.loaded;
  return { base: store.head().version, ...(data.node.cluster && { revision }) };
}
