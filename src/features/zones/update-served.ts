// SPDX-License-Identifier: Apache-2.0
/**
 * Has accepted updates published, and answers the clients that wait for that.
 *
 * A client that asks at once must get its own changes, so NOERROR waits for the publication. The
 * control thread publishes a zone once at a time. Updates that are accepted meanwhile share the
 * next publication, so a thousand updates need far fewer publications.
 *
 * Invariants
 *   S1  The result is true when a version with the update is in force, and false if that takes too
 *       long or is impossible.
 *   S2  While the control thread has not answered, it is not asked again for the same version.
 */
import type { WantedZone } from "../../dataplane/transfer-link.ts";
import type { ZoneHeader } from "../../table/table-image.ts";
import type { TransferContext } from "../../threads/transfer/context.ts";
import { serialNewer } from "../../zone/serial.ts";
import type { UpdateStore } from "./update-store.ts";

/** A zone that has to be compiled as a whole may take seconds. Milliseconds. */
const SERVED_MS_MAX = 30_000;
/** The first refusal may be for an edit by hand that came along; without it the update can be put. */
const REFUSALS_MAX = 2;

export interface ServedUpdates {
  /**
   * Has the control thread serve what is accepted and not in force, and tells who waits for what is.
   * `isNew`: something was accepted since the last look.
   */
  check(zone: WantedZone, header: ZoneHeader, isNew?: boolean): void;
  /** S1. `serial` is that of the accepted version. */
  served(apex: string, serial: number): Promise<boolean>;
  /** The zone could not be compiled. Call it before the next `check`. */
  refused(apex: string): void;
  /** The control thread may be another one. */
  reset(): void;
}

/** What control was asked for last. */
interface Asked {
  /** Of the version in force then. */
  readonly serial: number;
  /** How often this version was all that came of it. */
  readonly refusals: number;
  readonly isOpen: boolean;
}

interface Waiter {
  readonly serial: number;
  readonly settle: (served: boolean) => void;
}

export function createServedUpdates(context: TransferContext, store: UpdateStore): ServedUpdates {
  const waiters = new Map<string, Set<Waiter>>();
  const asked = new Map<string, Asked>();

  const settleAll = (apex: string, served: boolean, isMeant: (one: Waiter) => boolean): void => {
    for (const one of waiters.get(apex) ?? []) if (isMeant(one)) one.settle(served);
  };

  return {
    check(zone, header, isNew = false) {
      const { apex } = zone;
      const left = store.unserved(zone, header);
      if (left !== "unknown") {
        settleAll(apex, true, ({ serial }) => !serialNewer(serial, header.serial));
      }
      if (left === null) {
        asked.delete(apex);
        return;
      }
      const { serial } = header;
      const last = asked.get(apex);
      const refusals = last?.serial === serial ? last.refusals : 0;
      if (last?.serial === serial && last.isOpen) return;
      if (refusals >= REFUSALS_MAX && !isNew) return;
      asked.set(apex, { serial, refusals, isOpen: true });
      if (left === "unknown") context.report({ kind: "zone-written", apex });
      else {
        const base = header.shardDigests.slice();
        context.report({ kind: "zone-updated", apex, base, diff: left });
      }
    },
    served: (apex, serial) =>
      new Promise((resolve) => {
        const ofZone = waiters.get(apex) ?? new Set();
        waiters.set(apex, ofZone);
        const timer = setTimeout(() => {
          asked.delete(apex);
          one.settle(false);
        }, SERVED_MS_MAX);
        const one: Waiter = {
          serial,
          settle(served) {
            clearTimeout(timer);
            ofZone.delete(one);
            resolve(served);
          },
        };
        ofZone.add(one);
      }),
    refused(apex) {
      const last = asked.get(apex);
      if (last === undefined) return;
      const refusals = last.refusals + 1;
      asked.set(apex, { ...last, refusals, isOpen: false });
      if (refusals >= REFUSALS_MAX) settleAll(apex, false, () => true);
    },
    reset: () => asked.clear(),
  };
}
