// SPDX-License-Identifier: Apache-2.0
/**
 * What a server knows of the catalogs that it consumes, and of their members. The invariants and
 * terms are those of catalogs.ts.
 */

import type { SortedList } from "../../base/common/sorted-list.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Clash, Membership } from "../../serving/transfer/catalog.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { CatalogTemplates, DesiredState, Zone } from "../../steering/resource/types.ts";
import type { CatalogList } from "./catalog-file.ts";

/** The most names that one log line lists. */
export const NAMED_MAX = 20;

export interface MemberCounts {
  /** The number of zones that the catalog owns, and how many of them have no known primaries. */
  readonly members: number;
  readonly withoutPrimaries: number;
}

/** The version of a catalog that was read last. */
interface Seen {
  readonly serial: number;
  /** The digests of its compiled parts, which show a change of records under the same serial. */
  readonly digests: Uint8Array;
  /** Why the version is not fully applied; null if it is. */
  readonly broken: string | null;
  /**
   * The version waits for an operator: it would remove most zones (G5), or its new members do not
   * fit into memory.
   */
  readonly isHeld?: boolean;
}

/** What is known of all catalogs and their members. */
export interface CatalogState {
  readonly folders: { readonly state: string; readonly zones: string };
  readonly log: Pick<Log, "warn" | "info" | "error">;
  readonly warnOnce: ReturnType<typeof createWarner>;
  /** The members of each catalog's last good version. */
  readonly lists: Map<string, CatalogList>;
  /** The version of each catalog that was read last, good or not. */
  readonly seen: Map<string, Seen>;
  /** Each member zone, with the catalog that owns it. */
  memberships: readonly Membership[];
  /** The same memberships, by zone. */
  owned: ReadonlyMap<string, Membership>;
  /** Listed zones that belong to another catalog or to the configuration. */
  clashes: readonly Clash[];
  /** The members that are being reset, and whether the configuration in force still has them. */
  readonly leaving: Map<string, "configured" | "unconfigured">;
  /** The reset and removed members whose saved copies `handedOn` deletes. */
  readonly copiesToDelete: Set<string>;
  /** The desired state that the last check was given, without members. */
  given: DesiredState | null;
  /** The apexes of the catalogs among the zones of `given`. */
  apexes: readonly string[];
  /** The zones of `given` and the members. Null if the list has to be made again. */
  zones: SortedList<Zone> | null;
  /** The last result of `extend`. It is kept because callers compare states by identity. */
  extended: { readonly from: DesiredState; readonly state: DesiredState } | null;
  /** The cached counts by catalog. They are cleared together with `zones`. */
  readonly counts: Map<string, MemberCounts>;
  /** The lists or memberships have changed since they were written to disk. */
  unsaved: boolean;
  /** Why the last write failed. It is tried again at each check, and logged once. */
  failure: string | null;
  /** The held catalogs that the next check reads again, and whether they may remove most zones (G5). */
  readonly retries: Map<string, { readonly isConfirmed: boolean }>;
}

/** Null for a zone that is no catalog. */
export function findCatalogTemplates(
  desired: DesiredState | null,
  catalog: string,
): CatalogTemplates | null {
  return (desired && findZoneByApex(desired, catalog)?.transfer.catalog) ?? null;
}

/** Returns a function that logs a warning about a list, unless the list is empty or the same as last time. */
export function createWarner(log: Pick<Log, "warn">) {
  const logged = new Map<string, string>();
  return (kind: string, list: readonly unknown[], text: string): void => {
    const serialized = JSON.stringify(list);
    if (serialized === (logged.get(kind) ?? "[]")) return;
    logged.set(kind, serialized);
    if (list.length === 0) return;
    log.warn({ count: list.length, [kind]: list.slice(0, NAMED_MAX) }, text);
  };
}
