// SPDX-License-Identifier: Apache-2.0
/**
 * The state of all secondary zones, and the entry of each one. The invariants are listed in
 * secondaries.ts.
 */
import type { TsigKey } from "../../dns/protocol/tsig.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Secondary } from "../../serving/transfer/secondary-state.ts";
import type { Agenda } from "./agenda.ts";
import type { Places } from "./places.ts";
import type { Primary } from "./primaries.ts";
import type { SavedZones } from "./saved-zones.ts";
import type { EditedVersion } from "./transfer-in.ts";

/** The state of one secondary zone. */
export interface ZoneEntry {
  zone: WantedZone;
  readonly primaries: readonly Primary[];
  /** The state machine. Its times are those of `steadyNow`. */
  machine: Secondary;
  /**
   * The table is known to have had a version of this secondary zone, and not only data of a former
   * role (S2).
   */
  isServed: boolean;
  /** A primary has confirmed the zone since this entry was created. */
  wasConfirmed: boolean;
  /** The expiry that was saved last. */
  savedUntil: number;
  /** The indexes of the primaries whose last request failed. */
  failing: readonly number[];
  /** One controller for each running request, so that it can be dropped (S4). */
  readonly requests: Set<AbortController>;
  /** What one transfer leaves for the next; see transfer-in.ts. */
  readonly edited: EditedVersion;
  /**
   * The state of the copy from the cluster (S7). `due`: attempts are running. `tried`: they have
   * ended.
   */
  copy: "untried" | "due" | "tried";
  /** Resolves when the running copy has ended. */
  copying: Promise<string | null> | null;
}

export interface State {
  readonly context: TransferContext;
  readonly keyById: (id: string) => TsigKey | null;
  readonly zones: Map<string, ZoneEntry>;
  /** The zones whose status has yet to be sent to the control thread. */
  readonly changed: Set<string>;
  /**
   * The serials of the NOTIFY messages since the last tick, by apex. Null if they had no serial, or
   * different ones.
   */
  readonly notified: Map<string, number | null>;
  /** When each zone needs a tick. */
  readonly agenda: Agenda<ZoneEntry>;
  /** The versions and timers in the state folder. */
  readonly kept: SavedZones;
  /** The places (S3) for transfers, for SOA queries, and for copies from the cluster. */
  readonly transfers: Places;
  readonly queries: Places;
  readonly copies: Places;
  /** The primaries that have answered a request, as JSON. */
  readonly answered: Set<string>;
  /** The primaries that have never answered, and have failed since the last tick. */
  readonly unreachable: Set<string>;
  /** The transfers that have released their places, and wait for their checks. */
  readonly checking: Set<AbortSignal>;
}

export function createZoneEntry(
  zone: WantedZone,
  primaries: readonly Primary[],
  machine: Secondary,
): ZoneEntry {
  return {
    zone,
    primaries,
    machine,
    isServed: false,
    wasConfirmed: false,
    savedUntil: 0,
    failing: [],
    requests: new Set(),
    edited: { last: null },
    copy: "untried",
    copying: null,
  };
}

/**
 * Removes the entry of a zone and aborts its requests (S4), so that a silent primary blocks neither
 * places nor the thread.
 */
export function abandonZone({ zones, changed, agenda }: State, apex: string): void {
  const entry = zones.get(apex);
  if (entry === undefined) return;

  for (const request of entry.requests) request.abort();
  agenda.set(entry, null);
  zones.delete(apex);
  changed.add(apex);
}
