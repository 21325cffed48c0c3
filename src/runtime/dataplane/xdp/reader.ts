// SPDX-License-Identifier: Apache-2.0
/**
 * Takes part in table publication on behalf of the XDP program, and renews its clock, lease,
 * counters and interfaces. Every reader of the table reports the epoch (version) that it uses, so
 * that older memory can be freed. The program would need a locked instruction per packet for that,
 * so this thread reports for it, after Linux has confirmed that all its runs have ended:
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
import { countLostFrames, createBudgetKeeper } from "./budget.ts";
import type { DoorSettings } from "./doors.ts";
import { InterfaceKeeper } from "./interfaces.ts";
import { LinkSet } from "./links.ts";
import type { XdpProgram } from "./program.ts";

const EPOCH = CONTROL_BLOCK_EPOCH >> 2;
/** The interval at which counters and the program's clock are updated. */
const POLL_MS = 250;
/** How long the program goes on answering without a server, and so without failover. */
const LEASE_MS = 9000;

export interface XdpSettings extends DoorSettings {
  /** Counts of queries by outcome, for each interface. */
  readonly outcomes: Float64Array;
  /** The overload memory (overload.ts), which gets the program's budget of queries. */
  readonly overload: Uint32Array;
  /** Links to interfaces, inherited from the previous thread or process. */
  readonly links: readonly XdpLink[];
}

export interface XdpReader {
  /** `status` and `links` are those at the start. Later ones are passed to `onChange`. */
  readonly status: XdpStatus;
  readonly links: readonly XdpLink[];
  /** Sets the listen addresses after a change. */
  setAddresses(listen: readonly BoundAddress[]): void;
  /** Tries each interface once more. */
  retry(): void;
  /** Leaves the program in its links, where it answers until its lease ends. */
  close(): Promise<void>;
}

/** Attaches the program to its interfaces, and follows the table's epochs until it is closed. */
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
  const updateInterfaces = (): XdpStatus => ({
    mode,
    refusal: null,
    interfaces: keeper.update(),
    outcomes,
  });
  // The budget limits the queries that the program answers in an overload (budget.ts).
  const updateBudget = createBudgetKeeper(settings.overload, {
    takeBusiest: program.takeBusiest,
    lost: () => countLostFrames(names),
    dropped: () => counters[COUNTER_DROPPED_LATE]!,
    now: () => performance.now(),
  });
  updateBudget();

  let observedEpoch = currentEpoch(control);
  observeEpoch(control, reader, observedEpoch);
  program.setTime(Date.now() / 1000);
  program.renewLease(LEASE_MS);
  let status = updateInterfaces();
  let links = linkSet.list();

  let isOpen = true;
  const follow = async (): Promise<void> => {
    while (isOpen) {
      await waitForEpochChange(control, observedEpoch);
      const epoch = currentEpoch(control);
      // The order matters: wait for the old runs (R1), collect their counts (R3), and only then
      // report the new epoch.
      if (epoch !== observedEpoch) program.waitForRuns();

      program.setTime(Date.now() / 1000);
      program.renewLease(LEASE_MS);
      program.addCounters(counters, settings.outcomes);
      if (epoch !== observedEpoch) observeEpoch(control, reader, epoch);
      observedEpoch = epoch;
      updateBudget();

      if (!isOpen) continue;
      const before = [status.interfaces, links];
      status = updateInterfaces();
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
      // Wakes `follow`, so that it ends at once.
      Atomics.notify(control, EPOCH);
      await following;
    },
  };
}

/** Waits for an epoch other than `observedEpoch`, for at most POLL_MS. */
async function waitForEpochChange(control: Int32Array, observedEpoch: number): Promise<void> {
  await Atomics.waitAsync(control, EPOCH, encodeEpoch(observedEpoch), POLL_MS).value;
}
