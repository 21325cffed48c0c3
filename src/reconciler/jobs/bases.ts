// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the basis of each zone that has rows in the store: the file and the version of the store
 * that the zone was made from. There is one basis for the served version, and one for the version
 * that waits for publication.
 */
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { CoreView } from "../core/state.ts";
import { openSerialFloors, type SerialFloors } from "./serial-floors.ts";

export interface Bases {
  /** The bases of the versions in the table, by apex. */
  readonly served: ReadonlyMap<string, ZoneBasis>;
  /** The basis of the version that waits for its publication. */
  waiting(apex: string): ZoneBasis | undefined;
  /** The zones that have a served or a waiting basis. */
  apexes(): string[];
  /** The zones that are served from another file than their rows were written for, and so need a rebase. */
  readonly unsettled: ReadonlySet<string>;
  /**
   * By apex: the number of names below each name in the latest version of the zone. Only zones
   * whose edits have needed these counts have an entry.
   */
  readonly children: Map<string, Children>;
  readonly floors: SerialFloors;
  /** Records the basis of a version that is about to wait for publication. Undefined (no rows) drops both bases. */
  expect(apex: string, basis: ZoneBasis | undefined): void;
  /** Forgets and returns the basis of the waiting version, which is dropped in favour of the served one. */
  withdraw(apex: string): ZoneBasis | undefined;
  /** Records that the table has the zone with this basis. */
  serve(apex: string, basis: ZoneBasis): void;
  /** Called after a publication has added, replaced or removed these zones. */
  published(apexes: readonly string[]): void;
  /** Adds a listener that is called whenever `serve` has recorded a basis. */
  onServed(listener: (apex: string) => void): void;
}

export function createBases({ zones }: CoreView, stateFolder: string): Bases {
  const served = new Map<string, ZoneBasis>();
  const waiting = new Map<string, ZoneBasis>();
  const unsettled = new Set<string>();
  const children = new Map<string, Children>();
  const floors = openSerialFloors(stateFolder);
  const listeners: ((apex: string) => void)[] = [];

  const forget = (apex: string): void => {
    if (served.size + waiting.size === 0) return;
    for (const list of [served, waiting, unsettled, children]) list.delete(apex);
  };

  const serve = (apex: string, basis: ZoneBasis): void => {
    served.set(apex, basis);
    waiting.delete(apex);
    if (basis.rebase !== undefined) unsettled.add(apex);
    else {
      // Without a rebase, the store has the served serial.
      unsettled.delete(apex);
      floors.drop(apex);
    }
    for (const listener of listeners) listener(apex);
  };

  return {
    served,
    unsettled,
    children,
    floors,
    serve,
    waiting: (apex) => (zones.waiting.has(apex) ? waiting.get(apex) : undefined),
    apexes: () => [...served.keys(), ...waiting.keys()],
    expect(apex, basis) {
      if (basis === undefined) return forget(apex);
      waiting.set(apex, basis);
      children.delete(apex);
    },
    withdraw(apex) {
      const basis = waiting.get(apex);
      if (waiting.delete(apex)) children.delete(apex);
      return basis;
    },
    published(apexes) {
      if (served.size + waiting.size === 0) return;
      const withBasis = apexes.filter((apex) => waiting.has(apex) || served.has(apex));
      for (const apex of withBasis) {
        const record = zones.get(apex);
        const basis = waiting.get(apex);
        // A zone that is gone, or is no primary any more, loses its bases. The expected basis of
        // any other becomes the served one, unless its version still waits.
        if (record === undefined || !isPrimary(record.zone)) forget(apex);
        else if (basis !== undefined && record.waiting === null) serve(apex, basis);
      }
    },
    onServed: (listener) => void listeners.push(listener),
  };
}
