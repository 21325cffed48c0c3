// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's channel to the transfer thread, which does zone transfers and writes the
 * store. It sends that thread the wanted zones, each publication and requests, and sends the
 * current state again after that thread was restarted. A message to the transfer thread is an
 * "order", and one from it a "report". The thread is started only when there is work for it.
 */
import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../../base/common/faults.ts";
import { omitKnownPages, type SentPages } from "../../base/common/packed-map.ts";
import {
  createFilter,
  diffSortedLists,
  findRow,
  type SortedList,
} from "../../base/common/sorted-list.ts";
import type {
  NotifiedZones,
  StoreCall,
  StoreReturns,
  TransferAction,
  TransferOrder,
  TransferReport,
} from "../../runtime/dataplane/transfer-link.ts";
import {
  needsTransfer,
  type TransferWanted,
  type WantedZone,
} from "../../runtime/dataplane/transfer-wanted.ts";
import type { ZoneBasis, ZoneChange } from "../../runtime/dataplane/zone-change.ts";
import { createPending } from "../../runtime/net/pending.ts";
import type { ChangeResult } from "../../state/documents/documents.ts";
import type { Progress } from "../../state/store/progress.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isPacked } from "../../steering/resource/steered-names.ts";
import type { Steering } from "../../steering/resource/types.ts";

export interface ControlTransfer {
  /** Attaches a new transfer thread, or a new channel to it. */
  connect(port: MessagePort): void;
  /** The configuration changed. */
  configured(): void;
  /** A table was published. */
  published(): void;
  /** Passes on the files of zones that are no longer wanted. Called after `configured`. */
  forget(files: readonly string[]): void;
  /** Passes on an operator's command for a zone. */
  ask(apex: string, action: TransferAction): void;
  /** Has the primaries of these zones queried, as after a NOTIFY. */
  wake(zones: NotifiedZones): void;
  /** Has the transfer thread change the records of a zone. Resolves when the change is served, or refused. */
  change(apex: string, change: ZoneChange): Promise<ChangeResult>;
  /** Calls a method of the store in the transfer thread. Rejects with a reason that an operator can be shown. */
  store<C extends StoreCall>(call: C): Promise<StoreReturns[C["method"]]>;
  /** Reports how much of the store this server serves. */
  progressed(progress: Progress): void;
  close(): void;
}

/** A report of the transfer thread that needs no reply. */
export type TransferNotice = Exclude<
  TransferReport,
  { kind: "check" | "basis" | "served" | "changed" | "store-returned" }
>;

/** The control thread's handlers for messages of the transfer thread. */
export interface TransferHandlers {
  onReport(report: TransferNotice): void;
  /** Checks a received version of a zone. Null if there is no such zone. */
  check(apex: string, version: ZoneVersion): Promise<readonly Fault[]> | null;
  /** Returns the basis against which a change can be prepared. A string is the reason why there is none. */
  basisOf(apex: string): Promise<ZoneBasis | string>;
  /** Whether the table has the zone's current data, once the work in progress is published. */
  isServed(apex: string): Promise<boolean>;
  /** Called when there is work but no transfer thread, until a channel is connected. */
  onNeeded(): void;
}

type TransferZone = Pick<WantedZone, "apex" | "transfer" | "forward">;

/** Longer than the transfer thread waits for a change to be written and served. Milliseconds. */
const CHANGE_MS_MAX = 100_000;
/** The end of a message for a request whose result is unknown. */
const MAYBE = "; the change may have been made";
const TIMEOUT = { ms: CHANGE_MS_MAX, error: `the transfer thread did not answer${MAYBE}` };
const LOST = { value: null, error: `the transfer thread was restarted${MAYBE}` };

/**
 * `wanted` returns all that the transfer thread needs to know, or null before the first
 * configuration. `zones` is a cheaper way to get only the zones. It is used while there is no
 * transfer thread, to see whether one is needed.
 */
export function createControlTransfer(
  wanted: () => TransferWanted | null,
  handlers: TransferHandlers,
  zones: () => SortedList<TransferZone> = () => wanted()?.zones ?? [],
): ControlTransfer {
  let link: MessagePort | null = null;
  // The last report of progress, which a new thread gets again.
  let progress: TransferOrder | null = null;
  // The requests that wait for their reply.
  const pending = createPending({ timeout: TIMEOUT });

  const receive = async (port: MessagePort, report: TransferReport): Promise<void> => {
    if (report.kind === "changed") pending.settle({ id: report.id, value: report.result });
    else if (report.kind === "store-returned") pending.settle(report);
    else await handleTransferReport(port, report, handlers);
  };

  const post = (order: TransferOrder): void => link?.postMessage(order);
  /** Orders that wait for a transfer thread. Unlike the state, they are sent only once. */
  const queuedOrders: TransferOrder[] = [];
  const postOrQueue = (order: TransferOrder): void => {
    if (link !== null) post(order);
    else {
      queuedOrders.push(order);
      handlers.onNeeded();
    }
  };

  /** The state that the transfer thread already has. A reload usually leaves most of it unchanged. */
  let sent: TransferWanted | null = null;
  const filterTransferZones = createFilter<TransferZone>(apexOf, (zone) => needsTransfer([zone]));
  const sendWanted = (): void => {
    // Without a thread nothing is sent. One is requested if any zone needs it.
    if (link === null) {
      if (filterTransferZones(zones()).size > 0) handlers.onNeeded();
      return;
    }

    const current = wanted();
    if (current === null || current === sent) return;
    post(createUpdateOrder(sent, current));
    sent = current;
  };

  return {
    configured: sendWanted,
    published: () => post({ kind: "published" }),
    connect(port) {
      // A new channel means that the old thread is gone, and will not reply.
      if (link !== null) pending.settleAll(LOST);
      link?.close();
      link = port;
      sent = null;

      port.on("message", (report: TransferReport) => void receive(port, report));
      sendWanted();
      post({ kind: "published" });
      if (progress !== null) post(progress);
      for (const order of queuedOrders.splice(0)) post(order);
    },
    forget: (files) => postOrQueue({ kind: "forget", files }),
    ask: (apex, action) => postOrQueue({ kind: "zone", apex, action }),
    // This is not queued, because a new transfer thread queries all primaries anyway.
    wake: (notified) => post({ kind: "notified", zones: notified }),
    change: (apex, change) =>
      pending
        .request<ChangeResult>((id) => postOrQueue({ kind: "change", id, apex, change }))
        .catch(({ message }) => ({ outcome: "unavailable", reason: message, serial: 0 })),
    store: (call) => pending.request((id) => postOrQueue({ kind: "store-call", id, call })),
    progressed(next) {
      progress = { kind: "store-progress", progress: next };
      post(progress);
    },
    close() {
      pending.settleAll(LOST);
      link?.close();
    },
  };
}

/** Replies to the questions "basis", "served" and "check" on the port. Any other report needs no reply. */
async function handleTransferReport(
  port: MessagePort,
  report: Exclude<TransferReport, { kind: "changed" | "store-returned" }>,
  handlers: TransferHandlers,
): Promise<void> {
  if (report.kind === "basis") {
    const basis = await handlers.basisOf(report.apex);
    return port.postMessage({ kind: "basis", id: report.id, basis } satisfies TransferOrder);
  }
  if (report.kind === "served") {
    const isServed = await handlers.isServed(report.apex);
    return port.postMessage({ kind: "served", id: report.id, isServed } satisfies TransferOrder);
  }

  if (report.kind !== "check") return handlers.onReport(report);
  const { id, apex, version } = report;
  const faults = await handlers.check(apex, version);
  port.postMessage({ kind: "checked", id, faults } satisfies TransferOrder);
}

/** Up to this many changed zones are always sent as a difference, and more if they are at most half of all. */
const CHANGED_ZONES_MAX = 256;

/**
 * Creates the message that brings a thread from `sent` to `wanted`: only the changed zones if they
 * are few, and otherwise all.
 */
function createUpdateOrder(sent: TransferWanted | null, wanted: TransferWanted): TransferOrder {
  const createFullOrder = (): TransferOrder => ({
    kind: "wanted",
    wanted: { ...wanted, zones: [...wanted.zones] },
  });

  // The short message can carry only zones and the addresses of ALIAS records.
  if (sent === null || sent.keys !== wanted.keys) return createFullOrder();
  if (sent.remotes !== wanted.remotes || sent.resolvers !== wanted.resolvers)
    return createFullOrder();

  const changes = diffSortedLists(sent.zones, wanted.zones, apexOf);
  const count = changes.removed.length + changes.put.length;
  const isFew = count <= Math.max(CHANGED_ZONES_MAX, wanted.zones.length / 2);
  if (!isFew) return createFullOrder();

  // A long list of steered names is packed into pages. Only the changed pages are sent, in `names`,
  // so that one more name does not cost a copy of all others.
  const names = new Map<string, SentPages<Steering>>();
  const put = changes.put.map((zone) => {
    const { steeredNames = [], ...rest } = zone;
    const sentNames = findRow(sent.zones, zone.apex, apexOf)?.steeredNames ?? [];
    // Only packed lists have pages. A zone with a plain list is sent whole.
    if (!isPacked(sentNames) || !isPacked(steeredNames)) return zone;
    names.set(zone.apex, omitKnownPages(sentNames, steeredNames));
    return rest;
  });
  const aliases = sent.aliases === wanted.aliases ? {} : { aliases: wanted.aliases ?? new Map() };
  return { kind: "wanted-zones", changes: { ...changes, put }, names, ...aliases };
}
