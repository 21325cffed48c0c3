// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the transactions that bring the rows of the produced catalogs in line with the zones.
 *
 * Every server of a cluster does so. The first one to commit makes a change, and the others find it made.
 *
 * Invariants
 *   P1  Only zones that have changed are looked at. All are compared after a start, after another
 *       selection, and when the store was replaced.
 *   P2  A transaction reads the rows of its zones, and its sender names the revision. So a server that is
 *       behind cannot undo what a later change has brought.
 *   P3  The serial rises with each transaction that changes members, also over a removal of the catalog.
 *       It is at least the UNIX time then, so that a store from a backup soon overtakes the secondaries.
 *   P4  One call of `next` looks at a bounded number of zones.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import {
  CATALOGS_SCOPE,
  type CatalogState,
  putState,
  readMembers,
  readStates,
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
import { apexOf, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import type { DesiredState, ProducedCatalog } from "../../steering/resource/types.ts";
import { ZONES_SCOPE } from "./stored-zone-rows.ts";

/** P4: about ten milliseconds of the control thread. */
const ZONES_OF_STEP = 250;

type Zones = Pick<DesiredState, "zones" | "catalogs">;
export type Change = Pick<Transaction, "reads" | "writes">;

export interface Producer {
  /** The zones of the files and of the API are these now. */
  want(state: Zones): void;
  /** The rows may be any others than before. */
  doubt(): void;
  /**
   * The change to be made next. It is given again until the store has it. `more`: nothing was found
   * among the zones that this call has looked at.
   */
  next(reader: StoreReader): Change | "more" | "done";
}

interface Work {
  readonly catalog: ProducedCatalog;
  /** Zones whose rows may be wrong. */
  readonly unchecked: Set<string>;
  /** The key after which rows are still to be searched for zones that are gone; null if none are. */
  cursor: string | null;
}

/** `isHeld`: a catalog that the store lacks may not be made yet. */
export function createProducer(
  unixNow = Date.now,
  isHeld: (apex: string) => boolean = () => false,
): Producer {
  let state: Zones = { zones: [] };
  let works = new Map<string, Work>();
  const whole = (catalog: ProducedCatalog): Work => {
    return { catalog, unchecked: new Set(Array.from(state.zones, apexOf)), cursor: "" };
  };
  return {
    want(next) {
      const before = state;
      state = next;
      const { removed = [], put = [] } = works.size === 0 ? {} : zoneChanges(before, next);
      const workOf = (catalog: ProducedCatalog): Work => {
        const work = works.get(catalog.apex);
        if (work === undefined || !sameValue(work.catalog, catalog)) return whole(catalog);
        for (const apex of [...removed, ...put.map(apexOf)]) work.unchecked.add(apex);
        return work;
      };
      works = new Map((next.catalogs ?? []).map((one) => [one.apex, workOf(one)]));
    },
    doubt() {
      for (const [apex, { catalog }] of works) works.set(apex, whole(catalog));
    },
    next(reader) {
      const states = readStates(reader);
      const unixSecs = Math.floor(unixNow() / 1000);
      const isWanted = (apex: string): boolean => works.has(apex) && !zoneAt(state, apex);
      for (const [apex, { phase }] of states) {
        if (phase !== "removed" && !isWanted(apex)) return removal(reader, state, apex);
      }
      for (const [apex, work] of works) {
        if (!isWanted(apex)) continue;
        const known = states.get(apex);
        if (known === undefined && isHeld(apex)) continue;
        if (known === undefined || known.phase === "removed") {
          works.set(apex, whole(work.catalog));
          return creation(apex, known, unixSecs);
        }
        const step = stepOf(reader, state, work);
        if (step === "more") return step;
        if (step === "done" && known.phase === "complete") continue;
        const { reads, writes } = step === "done" ? completion(apex) : step;
        const scope = zoneScope(apex);
        const serial = serialAfter(readZoneHead(reader, scope).serial, unixSecs);
        return { reads, writes: [...writes, putSerial(scope, serial)] };
      }
      return "done";
    },
  };
}

function serialAfter(serial: number, unixSecs: number): number {
  return serialNewer(unixSecs, serial) ? unixSecs : nextCount(serial);
}

function completion(apex: string): Change {
  return { reads: [], writes: [putState(apex, { phase: "complete" })] };
}

const rowOfZone = (key: string) => ({ scope: ZONES_SCOPE, key });

function creation(apex: string, known: CatalogState | undefined, unixSecs: number): Change {
  const serial = known?.phase === "removed" ? serialAfter(known.serial, unixSecs) : unixSecs;
  const writes = [...writesOfNewCatalog(apex, serial), putState(apex, { phase: "filling" })];
  return { reads: [rowOfZone(apex)], writes };
}

function removal(reader: StoreReader, state: Zones, apex: string): Change {
  const scope = zoneScope(apex);
  const { serial } = readZoneHead(reader, scope);
  // A zone of the API that has taken the name has replaced the rows with its own.
  const rows = zoneAt(state, apex)?.isFromApi ? [] : writesOfRemovedZone(apex);
  const reads = [rowOfZone(apex), { scope, key: SERIAL_KEY }];
  return { reads, writes: [...rows, putState(apex, { phase: "removed", serial })] };
}

function stepOf(reader: StoreReader, state: Zones, work: Work): Change | "more" | "done" {
  const { catalog, unchecked, cursor } = work;
  if (unchecked.size === 0) {
    if (cursor === null) return "done";
    const page = readMembers(reader, catalog.apex, { after: cursor, limit: ZONES_OF_STEP });
    for (const zone of page.zones) if (!zoneAt(state, zone)) unchecked.add(zone);
    work.cursor = page.next;
    return "more";
  }
  const reads = [{ scope: CATALOGS_SCOPE, key: catalog.apex }];
  const writes: Write[] = [];
  let left = ZONES_OF_STEP;
  for (const name of unchecked) {
    const own = writesOfMember(reader, catalog, name, zoneAt(state, name));
    if (own.length === 0) unchecked.delete(name);
    else reads.push(rowOfZone(name));
    writes.push(...own);
    left -= 1;
    if (left === 0) break;
  }
  return writes.length === 0 ? "more" : { reads, writes };
}
