// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the catalog zones (RFC 9432) that this server publishes in line with its list of zones.
 * Their records are rows in the store, and this file finds the transactions that update them.
 *
 * Every server of a cluster does this. The first one to commit makes a change, and the others find
 * nothing left to do.
 *
 * Invariants
 *   P1  Normally only the zones that have changed are checked. All are checked after a start, after
 *       a change of the catalog's settings, and after the store was replaced.
 *   P2  A transaction lists the rows of its zones in `reads`, and fails if one has changed
 *       meanwhile. In a cluster the caller also adds the revision of its files. So a server that
 *       is behind cannot undo a later change.
 *   P3  The serial rises with each transaction that changes members, even if the catalog was
 *       removed and created again. It is at least the UNIX time, so that a store restored from a
 *       backup soon overtakes the secondaries.
 *   P4  One call of `next` looks at a bounded number of zones.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import {
  CATALOGS_SCOPE,
  type CatalogState,
  putCatalogState,
  readCatalogMembers,
  readCatalogStates,
  writesOfMember,
  writesOfNewCatalog,
} from "../../state/store/catalog-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { nextCount, type Transaction, type Write } from "../../state/store/transaction.ts";
import {
  putSerial,
  readZoneHead,
  SERIAL_KEY,
  writesOfRemovedZone,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState, ProducedCatalog } from "../../steering/resource/types.ts";
import { ZONES_SCOPE } from "./stored-zone-rows.ts";

/** The zones that one call checks (P4). That takes the control thread about ten milliseconds. */
const ZONES_OF_STEP = 250;

type Zones = Pick<DesiredState, "zones" | "catalogs">;
export type Change = Pick<Transaction, "reads" | "writes">;

export interface Producer {
  /** Sets the current zones, from the files and the API, and the catalogs to produce. */
  want(state: Zones): void;
  /** Has all zones checked again, because any row may have changed. */
  doubt(): void;
  /**
   * Returns the next change to commit. The same change is returned until the store has it. "more"
   * means that the zones of this call needed none, and that others remain to be checked. "done"
   * means that all catalogs are up to date.
   */
  next(reader: StoreReader): Change | "more" | "done";
}

/** What is left to do for one catalog. */
interface Work {
  readonly catalog: ProducedCatalog;
  /** Zones whose rows may be wrong. */
  readonly unchecked: Set<string>;
  /**
   * A full check also pages through the stored members, to find zones that no longer exist. This is
   * the key after which the next page begins. It is "" before the first page, and null after the
   * last.
   */
  cursor: string | null;
}

/** `isHeld` is true for a catalog that must not be created yet: after a loss of the store it would lack the API's zones. */
export function createProducer(
  unixNow = Date.now,
  isHeld: (apex: string) => boolean = () => false,
): Producer {
  let wantedZones: Zones = { zones: [] };
  let works = new Map<string, Work>();
  const createFullCheck = (catalog: ProducedCatalog): Work => {
    const unchecked = new Set(Array.from(wantedZones.zones, apexOf));
    return { catalog, unchecked, cursor: "" };
  };

  return {
    want(next) {
      const before = wantedZones;
      wantedZones = next;
      // Without earlier catalogs, each gets a full check, so the difference is not needed.
      const { removed, put } =
        works.size === 0 ? { removed: [], put: [] } : diffZones(before, next);

      const updateWork = (catalog: ProducedCatalog): Work => {
        const work = works.get(catalog.apex);
        if (work === undefined || !sameValue(work.catalog, catalog))
          return createFullCheck(catalog);
        for (const apex of [...removed, ...put.map(apexOf)]) work.unchecked.add(apex);
        return work;
      };
      works = new Map((next.catalogs ?? []).map((catalog) => [catalog.apex, updateWork(catalog)]));
    },
    doubt() {
      for (const [apex, { catalog }] of works) works.set(apex, createFullCheck(catalog));
    },
    next(reader) {
      // In the store a catalog is "filling" from its creation until all members are written, then
      // "complete", and "removed" at its end. The first change that is needed is returned: a
      // removal, a creation, members, or the completion.
      const storedStates = readCatalogStates(reader);
      const unixSecs = Math.floor(unixNow() / 1000);
      // A catalog gives way to an ordinary zone of the same name.
      const isWanted = (apex: string): boolean =>
        works.has(apex) && !findZoneByApex(wantedZones, apex);

      for (const [apex, { phase }] of storedStates) {
        if (phase !== "removed" && !isWanted(apex)) return planRemoval(reader, wantedZones, apex);
      }

      for (const [apex, work] of works) {
        if (!isWanted(apex)) continue;

        const stored = storedStates.get(apex);
        if (stored === undefined && isHeld(apex)) continue;
        if (stored === undefined || stored.phase === "removed") {
          works.set(apex, createFullCheck(work.catalog));
          return planCreation(apex, stored, unixSecs);
        }

        const step = planMemberUpdates(reader, wantedZones, work);
        if (step === "more") return step;
        if (step === "done" && stored.phase === "complete") continue;

        const change = step === "done" ? planCompletion(apex) : step;
        return addNextSerial(reader, apex, change, unixSecs);
      }
      return "done";
    },
  };
}

function addNextSerial(
  reader: StoreReader,
  apex: string,
  change: Change,
  unixSecs: number,
): Change {
  const scope = zoneScope(apex);
  const serial = chooseNextSerial(readZoneHead(reader, scope).serial, unixSecs);
  return { reads: change.reads, writes: [...change.writes, putSerial(scope, serial)] };
}

/** The UNIX time if that is newer, and otherwise the next serial (P3). */
function chooseNextSerial(serial: number, unixSecs: number): number {
  return serialNewer(unixSecs, serial) ? unixSecs : nextCount(serial);
}

function planCompletion(apex: string): Change {
  return { reads: [], writes: [putCatalogState(apex, { phase: "complete" })] };
}

/** The row with the settings of a zone of the API. A transaction that reads it fails if it changes meanwhile. */
const rowOfZone = (key: string) => ({ scope: ZONES_SCOPE, key });

function planCreation(apex: string, stored: CatalogState | undefined, unixSecs: number): Change {
  const serial = stored?.phase === "removed" ? chooseNextSerial(stored.serial, unixSecs) : unixSecs;
  const writes = [...writesOfNewCatalog(apex, serial), putCatalogState(apex, { phase: "filling" })];
  return { reads: [rowOfZone(apex)], writes };
}

function planRemoval(reader: StoreReader, state: Zones, apex: string): Change {
  const scope = zoneScope(apex);
  const { serial } = readZoneHead(reader, scope);
  // If a zone of the API has taken the name, the rows are now its own, and must not be deleted.
  const deletions = findZoneByApex(state, apex)?.isFromApi ? [] : writesOfRemovedZone(apex);
  const reads = [rowOfZone(apex), { scope, key: SERIAL_KEY }];
  return { reads, writes: [...deletions, putCatalogState(apex, { phase: "removed", serial })] };
}

/** Checks up to ZONES_OF_STEP zones. When none are left, it searches the next page of members for removed zones. */
function planMemberUpdates(
  reader: StoreReader,
  state: Zones,
  work: Work,
): Change | "more" | "done" {
  const { catalog, unchecked, cursor } = work;
  if (unchecked.size === 0) {
    if (cursor === null) return "done";
    const page = readCatalogMembers(reader, catalog.apex, { after: cursor, limit: ZONES_OF_STEP });
    for (const zone of page.zones) if (!findZoneByApex(state, zone)) unchecked.add(zone);
    work.cursor = page.next;
    return "more";
  }

  const reads = [{ scope: CATALOGS_SCOPE, key: catalog.apex }];
  const writes: Write[] = [];
  let left = ZONES_OF_STEP;
  for (const name of unchecked) {
    const memberWrites = writesOfMember(reader, catalog, name, findZoneByApex(state, name));
    // A zone stays unchecked until a later call finds its rows right, so a failed commit is
    // repeated.
    if (memberWrites.length === 0) unchecked.delete(name);
    else reads.push(rowOfZone(name));
    writes.push(...memberWrites);
    left -= 1;
    if (left === 0) break;
  }

  return writes.length === 0 ? "more" : { reads, writes };
}
