// SPDX-License-Identifier: Apache-2.0
/**
 * Runs an upgrade without losing a query. In the running server, `upgrade` starts the new program
 * and hands over to it. In the new one, `relieve` completes the handover. handover.ts has the
 * messages between them.
 *
 * Invariants
 *   U1  Queries are answered all the time: the old threads stop when the new program answers.
 *   U2  Only one program at a time writes into the state folder. The threads that write there end,
 *       and save everything, before the new program begins. So an UPDATE is accepted by one of the
 *       two. The transfer thread may go on with forwarded queries and running transfers, which write
 *       nothing.
 *   U3  If anything fails before the new program answers, it is ended, and the old one goes on.
 *   U4  With a full or read-only state folder no thread is ended: it would forget what it cannot save.
 *   U5  Nothing is handed to a program with a lower state format. That is checked before any thread
 *       is ended.
 */

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { reasonOf } from "../../../base/common/reason.ts";
import { COUNTER_BLOCK_WORDS } from "../../../base/layout/gen/counters.ts";
import { estimateSuccessor } from "../../../base/system/budget/estimates.ts";
import { withWork } from "../../../base/system/budget/work.ts";
import { sizeOf } from "../../../base/system/file.ts";
import { findVersion, version } from "../../../base/system/version.ts";
import { addCounters, readCounters } from "../../../runtime/dataplane/counter-values.ts";
import { counterBlock, type Memory } from "../../../runtime/dataplane/memory.ts";
import { SAVED_TABLE_NAME } from "../../../runtime/dataplane/saved/saved-name.ts";
import { findServerPid, requireRoom, untilReleased } from "../../../runtime/threads/claim.ts";
import type { UpgradeOrder } from "../../../runtime/threads/messages.ts";
import type { SupervisedThreads } from "../../../runtime/threads/supervised-threads.ts";
import {
  noUpgrade,
  UPGRADE_WAIT_SECS,
  type UpgradeStatus,
} from "../../../state/documents/documents.ts";
import { STATE_FORMAT } from "../../../state/files/format.ts";
import { flushNotices } from "../notify.ts";
import type { DaemonOptions } from "../options.ts";
import {
  type DescriptorStore,
  type Descriptors,
  listDescriptorNumbers,
} from "../restart/descriptor-store.ts";
import type { StateFolderLock } from "../state-claim.ts";
import type { ControlThread } from "../threads/control.ts";
import type { ReaderThreads } from "../threads/readers.ts";
import type { XdpThread } from "../threads/xdp.ts";
import type { XdpLinks } from "../threads/xdp-links.ts";
import type { Counts, Offer, Prepared } from "./handover.ts";
import { renumberDescriptors, type Successor, startSuccessor } from "./successor.ts";

/**
 * The threads that write into the state folder, or depend on one that does, in the order in which
 * they end.
 */
const WRITERS = ["transfer", "raft", "control", "failover", "prober"] as const;
/** The old program takes requests on open connections for this long. */
const DRAIN_MS_MAX = 10_000;
/** A program that was killed has ended within this time, even on a busy machine. */
const END_MS_MAX = 10_000;

const FIRST_PROCESS =
  "this server is process 1 of a container, which would end with it; replace the container";

export interface ServerResources {
  readonly supervised: SupervisedThreads;
  readonly control: ControlThread;
  readonly readers: ReaderThreads;
  readonly xdp: XdpThread;
  /** The attachments of the XDP program to the interfaces. */
  readonly links: XdpLinks;
  /** systemd's store of descriptors, not the database. */
  readonly store: DescriptorStore;
  /** Keeps systemd's descriptor store in step with the sockets and links of this server. */
  readonly storeDescriptors: () => void;
  readonly memory: Memory;
  readonly claim: StateFolderLock;
  readonly cookieSecret: Uint8Array;
  readonly api: () => readonly string[];
}

export interface Upgrader {
  /**
   * Makes another program take over: the installed one, unless the order names another. Resolves
   * when the upgrade has ended; never rejects. A second request meanwhile is ignored.
   */
  upgrade(order?: UpgradeOrder): Promise<void>;
  /** Notifies the previous server, if there is one, that this one answers. Resolves when it has ended. */
  relieve(): Promise<void>;
  /** Resolves when another program has taken over, and this one has nothing left to do. */
  readonly handedOver: Promise<void>;
  /** Call it when the control thread is ready for messages. */
  controlIsUp(): void;
  /** Call it when this server stops. A new program that has not taken over yet is killed. */
  close(): void;
}

export function createUpgrader(options: DaemonOptions, resources: ServerResources): Upgrader {
  const { log, configFile, onUpgrade, predecessor = null } = options;
  const { promise: handedOver, resolve: resolveHandedOver } = Promise.withResolvers<void>();
  const { control, readers } = resources;
  let status = noUpgrade;
  let successor: Successor | null = null;

  const sendStatus = (): void => control.send({ kind: "upgrade", status });
  const setStatus = (next: Partial<UpgradeStatus>): void => {
    status = { ...status, ...next };
    sendStatus();
    onUpgrade?.(status);
  };

  return {
    handedOver,
    controlIsUp: sendStatus,
    close() {
      if (status.state === "running") successor?.kill();
    },
    async relieve() {
      if (predecessor === null) return;
      await readers.receiving();

      const { id, version: from } = predecessor.offer;
      const ended = predecessor.relieve();
      resources.storeDescriptors();
      status = { state: "done", id, from, to: version, reason: "" };
      sendStatus();

      addLastCounts(resources, await ended);
      // Until its end the previous server could hold an interface, or put its own program back.
      resources.xdp.retry();
    },
    async upgrade(order = createDefaultOrder()) {
      if (successor !== null || status.state === "running") return;
      setStatus({ state: "running", id: order.id, from: version, to: "", reason: "" });
      log.info({ program: order.program }, "upgrade: starting the new program");

      const handed = { sockets: readers.sockets(), links: resources.links.list() };
      const offer = buildOffer(options, resources, order.id, handed);
      const counts = createCountReader(resources);
      try {
        if (process.pid === 1) throw new Error(FIRST_PROCESS);
        await requireMemory(offer.stateFolder, order);

        successor = startSuccessor(configFile, order, listDescriptorNumbers(handed));
        await successor.link.send(offer);
        const prepared = await successor.receive("prepared");
        setStatus({ to: prepared.version });

        requireStateFormat(prepared);
        await handOver(successor, offer, resources, counts);
      } catch (error) {
        await successor?.end();
        successor = null;
        await resumeAfterFailure(options, resources);
        const reason = reasonOf(error);
        log.error({ reason }, "the upgrade failed, and this program keeps running");
        setStatus({ state: "failed", reason });
        return;
      }

      log.info({ to: status.to }, "upgrade: the new program answers");
      status = { ...status, state: "done" };
      onUpgrade?.(status);

      // The threads take requests on open connections for DRAIN_MS_MAX, and then get the time limit
      // of a TCP connection to finish. Two seconds later they are terminated.
      const finishMs = options.node.limits.tcpTotalSecs * 1000;
      const drain = { kind: "drain", ms: DRAIN_MS_MAX, finishMs };
      await resources.supervised.finish(drain, DRAIN_MS_MAX + finishMs + 2000);
      await successor.link.send({ kind: "ended", counts: counts() });
      successor.link.close();
      resolveHandedOver();
    },
  };
}

function createDefaultOrder(): UpgradeOrder {
  return { id: randomUUID(), program: null, node: null, waitMs: UPGRADE_WAIT_SECS * 1000 };
}

/**
 * Waits until there is memory for both programs, or throws. Without it, Linux would kill the larger
 * one, which is the one that answers.
 */
async function requireMemory(stateFolder: string, { waitMs }: UpgradeOrder): Promise<void> {
  const need = estimateSuccessor(sizeOf(join(stateFolder, SAVED_TABLE_NAME)));
  try {
    // The work is empty: only the wait for the memory matters.
    await withWork({ stage: "change", need, waitMsMax: waitMs }, async () => {});
  } catch (error) {
    throw new Error(`the new program cannot start beside this one: ${reasonOf(error)}`);
  }
}

function requireStateFormat({ version, stateFormat = 0 }: Prepared): void {
  if (stateFormat >= STATE_FORMAT) return;
  throw new Error(
    `version ${version} cannot read the state folder, which has format ${STATE_FORMAT}. To return to that version, stop the server and restore the backup from before the upgrade`,
  );
}

/**
 * Ends the threads that write, and gives the state folder to the new program. Resolves when that
 * program answers; rejects with a reason.
 */
async function handOver(
  { link, receive }: Successor,
  offer: Offer,
  { supervised, control, claim, store }: ServerResources,
  counts: () => Counts,
): Promise<void> {
  if (!claim.isTaken()) throw new Error("the state folder cannot be written");
  // With a full folder no thread is ended, because it would forget what it cannot save (U4).
  requireRoom(offer.stateFolder);
  await supervised.hold(WRITERS);
  store.leave();
  await flushNotices();

  const unsaved = control.unsaved();
  if (unsaved !== null) throw new Error(`the table cannot be handed over: ${unsaved}`);
  claim.giveBack();
  await link.send({ kind: "yours", counts: counts() });
  await receive("serving");
}

async function resumeAfterFailure(
  { node, log }: DaemonOptions,
  resources: ServerResources,
): Promise<void> {
  const { claim, supervised } = resources;
  // The upgrade failed before any thread was ended.
  if (!supervised.isHolding) return;
  if (!supervised.isStopping) resources.storeDescriptors();

  try {
    // The new program closes its end of the link a moment before the system has ended it.
    const isLockedByNewProgram = !claim.isTaken() && findServerPid(node.stateFolder) !== null;
    if (isLockedByNewProgram) await untilReleased(node.stateFolder, END_MS_MAX);
    if (!claim.isTaken()) await claim.take();

    // Threads of another version would interpret the shared memory differently.
    if (findVersion() !== version) throw new Error("another version was installed over this one");
    supervised.release();
    // The new program may have put its own XDP program into the links.
    resources.xdp.retry();
  } catch (error) {
    log.error(
      { reason: reasonOf(error) },
      "after the failed upgrade this server still answers queries, but cannot load changes: restart it",
    );
  }
}

function buildOffer(
  { node }: DaemonOptions,
  resources: ServerResources,
  id: string,
  handed: Descriptors,
): Offer {
  const url = resources.api().find((address) => /^https?:/.test(address));
  return {
    kind: "offer",
    id,
    version,
    stateFolder: node.stateFolder,
    ...renumberDescriptors(handed),
    /** A URL omits the default port of HTTPS. */
    apiPort: url === undefined ? 0 : Number(new URL(url).port) || 443,
    cookieSecret: Buffer.from(resources.cookieSecret).toString("hex"),
  };
}

/** Adds what the previous server has counted between the handover and its end. */
function addLastCounts({ readers, xdp }: ServerResources, last: Counts): void {
  for (const [thread, counts] of Object.entries(last)) {
    const words = new Float64Array(COUNTER_BLOCK_WORDS);
    addCounters(words, counts);
    if (thread === "xdp") xdp.count(words);
    else readers.count(thread, words);
  }
}

/** Returns a function that gives the counts since its last call, by thread. */
function createCountReader({ readers, memory }: ServerResources): () => Counts {
  let before: Counts = {};
  return () => {
    const blocks = readers.counting.map(
      ({ name, reader }) => [name, counterBlock(memory.shared, reader)] as const,
    );
    const since = blocks.map(([name, words]) => [name, readCounters(words, before[name])]);
    before = Object.fromEntries(blocks.map(([name, words]) => [name, readCounters(words)]));
    return Object.fromEntries(since) as Counts;
  };
}
