// SPDX-License-Identifier: Apache-2.0
/**
 * Represents the XDP program as a reader of the table. The program itself would need a locked
 * instruction for each packet to report its epoch. That is not necessary, because the system knows
 * when all runs have ended.
 *
 *        e = epoch
 *        wait until every run that had begun is over
 *        observed = e
 *
 * Invariants
 *   R1  A run reads the root once, at its beginning. A run with an older root than that of `e`
 *       began before the wait, so it has ended when `observed` is `e`: P3 of table/publish.ts.
 *   R2  `observed` is set before the first frame is processed. The main thread marks the reader as
 *       offline when this thread has ended: its lease has ended with it, or nothing is published any more.
 *   R3  The counts of all runs are in the reader's block before it leaves their epoch, because the
 *       words for answers by policy and POP are then reused for others.
 */
import { isDeepStrictEqual } from "node:util";
import { CONTROL_BLOCK_EPOCH } from "../../../base/layout/gen/control.ts";
import { COUNTER_DROPPED_LATE } from "../../../base/layout/gen/counters.ts";
import type { BoundAddress } from "../../../base/system/address.ts";
import { currentEpoch, encodeEpoch, observeEpoch } from "../../../serving/table/publish.ts";
import type { XdpLink, XdpStatus } from "../threads.ts";
import { createBudgetKeeper, lostFrames } from "./budget.ts";
import type { DoorSettings } from "./doors.ts";
import { InterfaceKeeper } from "./interfaces.ts";
import { LinkSet } from "./links.ts";
import type { XdpProgram } from "./program.ts";

const EPOCH = CONTROL_BLOCK_EPOCH >> 2;
/** How old counters and the time may be. Milliseconds. */
const POLL_MS = 250;
/** How long the program answers without a server, and so without failover. Milliseconds. */
const LEASE_MS = 9000;

export interface XdpSettings extends DoorSettings {
  /** What became of queries, by interface. */
  readonly outcomes: Float64Array;
  readonly overload: Uint32Array;
  readonly links: readonly XdpLink[];
}

export interface XdpReader {
  /** Both at the start. */
  readonly status: XdpStatus;
  readonly links: readonly XdpLink[];
  /** The sockets have other addresses now. */
  setAddresses(listen: readonly BoundAddress[]): void;
  /** Tries each interface once more. */
  retry(): void;
  /** Leaves the program in its links, where it answers until its lease ends. */
  close(): Promise<void>;
}

/** Puts the program to its interfaces, and follows the table until it is closed. */
export function startXdpReader(
  program: XdpProgram,
  control: Int32Array,
  counters: Float64Array,
  reader: number,
  settings: XdpSettings,
  onChange: (status: XdpStatus, links: readonly XdpLink[]) => void = () => {},
): XdpReader {
  const { interfaces: names, mode, outcomes } = settings;
  const linkSet = new LinkSet(program, mode, settings.links);
  const keeper = new InterfaceKeeper(program, settings, linkSet);
  const keepInterfaces = (): XdpStatus => ({
    mode,
    refusal: null,
    interfaces: keeper.update(),
    outcomes,
  });
  const keepBudget = createBudgetKeeper(settings.overload, {
    takeBusiest: program.takeBusiest,
    lost: () => lostFrames(names),
    dropped: () => counters[COUNTER_DROPPED_LATE]!,
    now: () => performance.now(),
  });
  keepBudget();
  let seen = currentEpoch(control);
  observeEpoch(control, reader, seen);
  program.setTime(Date.now() / 1000);
  program.renewLease(LEASE_MS);
  let status = keepInterfaces();
  let links = linkSet.list();

  let isOpen = true;
  const follow = async (): Promise<void> => {
    while (isOpen) {
      await changed(control, seen);
      const epoch = currentEpoch(control);
      if (epoch !== seen) program.waitForRuns();
      program.setTime(Date.now() / 1000);
      program.renewLease(LEASE_MS);
      program.addCounters(counters, settings.outcomes);
      if (epoch !== seen) observeEpoch(control, reader, epoch);
      seen = epoch;
      keepBudget();
      if (!isOpen) continue;
      const before = [status.interfaces, links];
      status = keepInterfaces();
      links = linkSet.list();
      if (!isDeepStrictEqual([status.interfaces, links], before)) onChange(status, links);
    }
  };
  const following = follow();
  return {
    status,
    links,
    setAddresses: (listen) => keeper.setAddresses(listen),
    retry: () => keeper.retry(),
    async close() {
      isOpen = false;
      program.leave();
      Atomics.notify(control, EPOCH);
      await following;
    },
  };
}

/** Until there is another epoch than `seen`, or it is time to look. */
async function changed(control: Int32Array, seen: number): Promise<void> {
  await Atomics.waitAsync(control, EPOCH, encodeEpoch(seen), POLL_MS).value;
}
