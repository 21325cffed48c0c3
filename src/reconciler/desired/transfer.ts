// SPDX-License-Identifier: Apache-2.0
/**
 * The channel to the transfer thread: sends it the wanted transfers and each publication, also
 * after it was restarted.
 */
import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../../base/common/faults.ts";
import { omitKnownPages, type SentPages } from "../../base/common/packed-map.ts";
import {
  changesOf,
  createFilter,
  findRow,
  type SortedList,
} from "../../base/common/sorted-list.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import {
  type NotifiedZones,
  needsTransfer,
  type ReceivedText,
  type StoreCall,
  type StoreReturns,
  type TransferAction,
  type TransferOrder,
  type TransferReport,
  type TransferWanted,
  type WantedZone,
  type ZoneBasis,
  type ZoneChange,
} from "../../runtime/dataplane/transfer-link.ts";
import { createPending } from "../../runtime/net/pending.ts";
import type { ChangeResult } from "../../state/documents/documents.ts";
import type { Progress } from "../../state/store/progress.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isPacked } from "../../steering/resource/steered-names.ts";
import type { Steering } from "../../steering/resource/types.ts";

export interface ControlTransfer {
  /** A new transfer thread, or a new channel to it. */
  connect(port: MessagePort): void;
  /** The configuration changed. */
  configured(): void;
  /** A table was published. */
  published(): void;
  /** Files of zones that are wanted no more: sent after the configuration. */
  forget(files: readonly string[]): void;
  /** An operator asks. */
  ask(apex: string, action: TransferAction): void;
  /** Has the primaries of these zones asked, as after a NOTIFY. */
  wake(zones: NotifiedZones): void;
  /** Resolves when the change is served, or refused. */
  change(apex: string, change: ZoneChange): Promise<ChangeResult>;
  /** Rejects with a reason for people. */
  store<C extends StoreCall>(call: C): Promise<StoreReturns[C["method"]]>;
  /** This server serves so much of the store. */
  progressed(progress: Progress): void;
  close(): void;
}

/** A report of the transfer thread that needs no reply. */
export type TransferNotice = Exclude<
  TransferReport,
  { kind: "check" | "basis" | "served" | "changed" | "store-returned" }
>;

/** What control does upon the words of the transfer thread. */
export interface TransferHandlers {
  onReport(report: TransferNotice): void;
  /** What is wrong with a text that is to become the file of a zone; null if there is no such zone. */
  check(apex: string, text: ReceivedText, value?: ReceivedValue): Promise<readonly Fault[]> | null;
  /** What a change of a zone can be prepared against, or why there is nothing. */
  basisOf(apex: string): Promise<ZoneBasis | string>;
  /** Whether the table has the zone as its source says, once what is under way is published. */
  isServed(apex: string): Promise<boolean>;
  /** There is work, but no transfer thread: called until there is a channel. */
  onNeeded(): void;
}

type TransferZone = Pick<WantedZone, "apex" | "transfer" | "forward">;

/** Longer than the transfer thread waits for a change to be written and served. Milliseconds. */
const CHANGE_MS_MAX = 100_000;
const MAYBE = "; the change may have been made";
const TIMEOUT = { ms: CHANGE_MS_MAX, error: `the transfer thread did not answer${MAYBE}` };
const LOST = { value: null, error: `the transfer thread was restarted${MAYBE}` };

/**
 * `wanted` gives null before the first configuration. `zones` are the same zones as they are
 * configured: while there is no transfer thread, nothing is made for it.
 */
export function createControlTransfer(
  wanted: () => TransferWanted | null,
  handlers: TransferHandlers,
  zones: () => SortedList<TransferZone> = () => wanted()?.zones ?? [],
): ControlTransfer {
  let link: MessagePort | null = null;
  let progress: TransferOrder | null = null;
  const pending = createPending({ timeout: TIMEOUT });
  const receive = async (port: MessagePort, report: TransferReport): Promise<void> => {
    if (report.kind === "changed") pending.settle({ id: report.id, value: report.result });
    else if (report.kind === "store-returned") pending.settle(report);
    else await answer(port, report, handlers);
  };
  const post = (order: TransferOrder): void => link?.postMessage(order);
  /** Orders that wait for a transfer thread: they are sent only once. */
  const waiting: TransferOrder[] = [];
  const insist = (order: TransferOrder): void => {
    if (link !== null) post(order);
    else {
      waiting.push(order);
      handlers.onNeeded();
    }
  };
  /** What the other end has: a reload mostly wants the same again. */
  let sent: TransferWanted | null = null;
  const needing = createFilter<TransferZone>(apexOf, (zone) => needsTransfer([zone]));
  const orders = {
    configured: () => {
      if (link === null) {
        if (needing(zones()).size > 0) handlers.onNeeded();
        return;
      }
      const now = wanted();
      if (now === null || now === sent) return;
      post(orderFor(sent, now));
      sent = now;
    },
    published: () => post({ kind: "published" }),
  };
  return {
    ...orders,
    connect(port) {
      if (link !== null) pending.settleAll(LOST);
      link?.close();
      link = port;
      sent = null;
      port.on("message", (report: TransferReport) => void receive(port, report));
      orders.configured();
      orders.published();
      if (progress !== null) post(progress);
      for (const order of waiting.splice(0)) post(order);
    },
    forget: (files) => insist({ kind: "forget", files }),
    ask: (apex, action) => insist({ kind: "zone", apex, action }),
    // A new transfer thread asks all primaries anyway.
    wake: (notified) => post({ kind: "notified", zones: notified }),
    change: (apex, change) =>
      pending
        .request<ChangeResult>((id) => insist({ kind: "change", id, apex, change }))
        .catch(({ message }) => ({ outcome: "unavailable", reason: message, serial: 0 })),
    store: (call) => pending.request((id) => insist({ kind: "store-call", id, call })),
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

async function answer(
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
  const { id, apex, text, value } = report;
  const faults = await handlers.check(apex, text, value);
  port.postMessage({ kind: "checked", id, faults } satisfies TransferOrder);
}

/** If more zones differ, and more than half of them, all are sent. */
const CHANGED_ZONES_MAX = 256;

/** What brings a thread that has `sent` up to date. */
function orderFor(sent: TransferWanted | null, wanted: TransferWanted): TransferOrder {
  const whole = (): TransferOrder => ({
    kind: "wanted",
    wanted: { ...wanted, zones: [...wanted.zones] },
  });
  if (sent?.keys !== wanted.keys || sent.remotes !== wanted.remotes) return whole();
  if (sent.resolvers !== wanted.resolvers) return whole();
  const changes = changesOf(sent.zones, wanted.zones, apexOf);
  const count = changes.removed.length + changes.put.length;
  const isFew = count <= Math.max(CHANGED_ZONES_MAX, wanted.zones.length / 2);
  const aliases = sent.aliases === wanted.aliases ? {} : { aliases: wanted.aliases ?? new Map() };
  if (!isFew) return whole();

  // One more name must not cost a copy of all others.
  const names = new Map<string, SentPages<Steering>>();
  const put = changes.put.map((zone) => {
    const { steeredNames = [], ...rest } = zone;
    const known = findRow(sent.zones, zone.apex, apexOf)?.steeredNames ?? [];
    if (!isPacked(known) || !isPacked(steeredNames)) return zone;
    names.set(zone.apex, omitKnownPages(known, steeredNames));
    return rest;
  });
  return { kind: "wanted-zones", changes: { ...changes, put }, names, ...aliases };
}
