// SPDX-License-Identifier: Apache-2.0
/**
 * Manages all secondary zones of this server: it carries out the actions of their state machines
 * (src/transfer/secondary.ts) and stores received zones.
 *
 * A received zone becomes a master file in the state folder, which is checked, compiled and
 * published like any other. So a bad transfer is refused like a bad file, and after a restart the
 * stored zone is served before any primary is queried.
 *
 * Invariants
 *   S1  A version counts as received only when its file is safely on disk.
 *   S2  Steps are applied to the version in the table, if they begin with that version. Otherwise
 *       the whole zone is transferred.
 *   S3  At most TRANSFERS_MAX zones are fetched at a time; the others wait their turn.
 *   S4  Data for a zone that was removed, or that has other primaries now, is dropped. A zone with
 *       other changed settings continues as before.
 *   S5  A new version replaces the present one only after it has passed all zone checks. So a
 *       restart, with or without a saved table, serves the last valid version (received.ts).
 *   S6  Intervals use the monotonic clock, so setting the system clock delays no refresh and no
 *       expiry. Only stored and displayed times are UNIX time.
 */
import { existsSync } from "node:fs";
import { reasonOf } from "../../src/base/reason.ts";
import { Type } from "../../src/dns/iana.ts";
import { nameFromText } from "../../src/dns/names.ts";
import { get32 } from "../../src/dns/sink.ts";
import type { TsigKey } from "../../src/dns/tsig.ts";
import type { SecondaryStatus, WantedZone } from "../../src/io/transfer-link.ts";
import {
  beginZoneFile,
  type KeptZone,
  readKept,
  removeKept,
  writeKept,
  type ZoneFileWriter,
} from "../../src/io/zone-file.ts";
import { apexOf } from "../../src/resource/changes.ts";
import { servedZone, zoneRRsets } from "../../src/table/zone-records.ts";
import type { Receipt, TransferRecord, TransferStep } from "../../src/transfer/receive.ts";
import {
  createSecondary,
  expiryOf,
  type Secondary,
  type SecondaryEffect,
  type SecondaryNews,
  type SecsLeft,
  type SoaTimes,
  stepSecondary,
} from "../../src/transfer/secondary.ts";
import { diffOfSteps, patchRRsets } from "../../src/transfer/steps.ts";
import { viewForSteps } from "../../src/transfer/zone-view.ts";
import { lineOfReceived, masterFile } from "../../src/zone/master.ts";
import { serialNewer, soaSerial } from "../../src/zone/serial.ts";
import type { TransferContext, WantedChanges } from "./context.ts";
import { checkReceived } from "./received.ts";
import { soaInForce } from "./served-soa.ts";
import { askSoa, CLIENT_LIMITS, fetchZone, type ZoneServer } from "./zone-client.ts";

/** S3: each may fill a socket's buffers, and the disk. */
const TRANSFERS_MAX = 8;
const TICK_MS = 500;

/** S6: UNIX time as the clock had it when the thread began, and from there by the monotonic one. */
const steadyNow = (): number => Math.round(performance.timeOrigin + performance.now());
/** From this time to that of the clock as it is set now. */
const setByMs = (): number => Date.now() - steadyNow();

export interface Secondaries {
  /** The configuration came into force; `wanted` of the context is new. */
  wanted(changes: WantedChanges): void;
  /**
   * A NOTIFY that may be heeded: `primary` is the number of the primary that sent it, −1 for somebody
   * else. Nothing if the zone is no secondary.
   */
  notified(apex: string, primary: number, serial: number | null): void;
  /** Forgets what was kept in these files, of zones that are wanted no more. */
  forget(files: readonly string[]): void;
  /** An operator asks to look, or to fetch the whole zone. Nothing if it is no secondary. */
  ask(apex: string, whole: boolean): void;
  /** Seconds for which a secondary is good (RFC 7314 §3.2); null if the zone is none, or has no data. */
  expireOf(apex: string): number | null;
  close(): void;
}

interface Held {
  zone: WantedZone;
  machine: Secondary;
}

export function createSecondaries(
  context: TransferContext,
  keyById: (id: string) => TsigKey | null,
): Secondaries {
  const zones = new Map<string, Held>();
  const waiting: (() => Promise<void>)[] = [];
  let running = 0;
  /** Zones whose status the control thread does not have. */
  const changed = new Set<string>();

  const say = (apex: string, event: SecondaryNews): void => {
    const held = zones.get(apex);
    if (held !== undefined) sayTo(held, event);
  };

  const sayTo = (held: Held, event: SecondaryNews): void => {
    const timed = { ...event, now: steadyNow(), chance: Math.random() };
    const step = stepSecondary(held.machine, timed);
    if (step.secondary !== held.machine) changed.add(held.zone.apex);
    held.machine = step.secondary;
    for (const effect of step.effects) carryOut(held, effect);
  };

  const carryOut = (held: Held, effect: SecondaryEffect): void => {
    const { apex } = held.zone;
    if (effect.kind === "expired" || effect.kind === "restored") {
      const expired = effect.kind === "expired";
      context.log.warn({ zone: apex }, expired ? "zone has expired" : "zone is valid again");
      context.report({ kind: "zone-expired", apex, expired });
      return;
    }
    // S4
    const isWanted = (): boolean => zones.get(apex) === held;
    waiting.push(async () => {
      if (!isWanted()) return;
      const { zone } = held;
      const server = serverOf(context, zone, effect.primary, keyById);
      const event =
        "key" in server
          ? effect.kind === "ask-soa"
            ? await lookAt(server, zone, isWanted)
            : await transfer(context, server, zone, effect.whole, isWanted)
          : server;
      if (!isWanted()) return;
      if (event.kind === "failed") {
        const from = "key" in server ? server.remote.id : "";
        context.log.warn({ zone: apex, primary: from, reason: event.reason }, "transfer failed");
      }
      const have = held.machine.serial;
      if (event.kind === "soa" && have !== null && isBehind(event.serial, have)) {
        const primary = zone.transfer.primaries[effect.primary];
        const { expiresAt } = held.machine;
        const expires = expiresAt === null ? null : new Date(expiresAt).toISOString();
        context.log.warn(
          { zone: apex, primary, serial: event.serial, have, expires },
          "the primary has an older serial than this server, so nothing is fetched and the zone will expire",
        );
      }
      sayTo(held, event);
    });
    next();
  };

  const next = (): void => {
    while (running < TRANSFERS_MAX) {
      const job = waiting.shift();
      if (job === undefined) return;
      running += 1;
      void job().finally(() => {
        running -= 1;
        next();
      });
    }
  };

  const take = (zone: WantedZone): void => {
    const { apex } = zone;
    const before = zones.get(apex);
    const held = before && isSame(before.zone, zone) ? before : { zone, machine: machineOf(zone) };
    held.zone = zone;
    zones.set(apex, held);
    changed.add(apex);
    if (held.machine.expired) context.report({ kind: "zone-expired", apex, expired: true });
    sayTo(held, { kind: "tick" });
  };

  const tick = (): void => {
    for (const held of zones.values()) sayTo(held, { kind: "tick" });
    report(context, zones, changed);
  };
  const timer = setInterval(tick, TICK_MS);

  return {
    wanted({ removed, put }) {
      const own = put.filter(({ transfer }) => transfer.primaries.length === 0).map(apexOf);
      for (const apex of [...removed, ...own]) if (zones.delete(apex)) changed.add(apex);
      for (const zone of put) if (zone.transfer.primaries.length > 0) take(zone);
      report(context, zones, changed);
    },
    notified: (apex, primary, serial) => say(apex, { kind: "notified", primary, serial }),
    forget(files) {
      for (const file of files) removeKept(file);
    },
    ask(apex, whole) {
      say(apex, { kind: "asked", whole });
    },
    expireOf(apex) {
      const at = zones.get(apex)?.machine.expiresAt ?? null;
      return at === null ? null : Math.max(0, Math.floor((at - steadyNow()) / 1000));
    },
    close() {
      clearInterval(timer);
      waiting.length = 0;
      zones.clear();
    },
  };
}

/** Sends the status of the zones in `changed`, and empties it. */
function report(
  context: TransferContext,
  zones: ReadonlyMap<string, Held>,
  changed: Set<string>,
): void {
  if (changed.size === 0) return;
  const list = [...changed].flatMap((apex) => zones.get(apex) ?? []).map(statusOf);
  const removed = [...changed].filter((apex) => !zones.has(apex));
  changed.clear();
  context.report({ kind: "secondaries", list, removed });
}

function isBehind(serial: number, have: number): boolean {
  return serial !== have && !serialNewer(serial, have);
}

function isSame(a: WantedZone, b: WantedZone): boolean {
  const key = ({ file, transfer }: WantedZone): string =>
    JSON.stringify([file, transfer.primaries]);
  return key(a) === key(b);
}

/** From what was kept; without the file that goes with it there is nothing. */
function machineOf(zone: WantedZone): Secondary {
  const kept = existsSync(zone.file) ? keptBefore(zone.file) : null;
  const none = { serial: null, times: null, confirmedAt: null, expiresAt: null };
  const setBy = setByMs();
  const steady = kept && {
    ...kept,
    confirmedAt: kept.confirmedAt - setBy,
    expiresAt: kept.expiresAt - setBy,
  };
  return createSecondary(zone.transfer.primaries.length, steady ?? none);
}

/** What was kept; written by a clock that was ahead, it counts from now. */
function keptBefore(file: string): KeptZone | null {
  const kept = readKept(file);
  if (kept === null) return null;
  const aheadMs = Math.max(0, kept.confirmedAt - Date.now());
  const { confirmedAt, expiresAt } = kept;
  return { ...kept, confirmedAt: confirmedAt - aheadMs, expiresAt: expiresAt - aheadMs };
}

function statusOf({ zone, machine }: Held): SecondaryStatus {
  const { serial, busy, expired, lastError, primary } = machine;
  const setBy = setByMs();
  const shown = (at: number): number => (at === 0 ? 0 : at + setBy);
  const { confirmedAt, nextAt, expiresAt } = machine;
  return {
    apex: zone.apex,
    serial,
    busy,
    expired,
    lastError,
    nextAt: shown(nextAt),
    primary: zone.transfer.primaries[primary] ?? "",
    confirmedAt: confirmedAt === null ? null : shown(confirmedAt),
    expiresAt: expiresAt === null ? null : shown(expiresAt),
  };
}

function serverOf(
  { remoteOf }: TransferContext,
  zone: WantedZone,
  primary: number,
  keyById: (id: string) => TsigKey | null,
): ZoneServer | { readonly kind: "failed"; readonly reason: string } {
  const id = zone.transfer.primaries[primary];
  const remote = remoteOf(id ?? "");
  if (remote === undefined) return { kind: "failed", reason: `the remote ${id} does not exist` };
  if (remote.key === null) return { remote, key: null };
  const key = keyById(remote.key);
  // Without its key a server is not asked at all: an unsigned answer is not what was wanted.
  if (key === null) return { kind: "failed", reason: `key ${remote.key} has no secret` };
  return { remote, key };
}

const UNWANTED = { kind: "failed", reason: "the zone was removed or changed meanwhile" } as const;

async function lookAt(
  server: ZoneServer,
  { apex, file }: WantedZone,
  isWanted: () => boolean,
): Promise<SecondaryNews> {
  const answer = await askSoa(server, nameFromText(apex)!);
  if (answer.kind === "failed") return answer;
  if (!isWanted()) return UNWANTED;
  const kept = keptBefore(file);
  // Confirmed: a restart counts the time to expiry from now (transfer/secondary.ts B2).
  const { serial, left } = answer;
  if (kept?.serial === serial) confirm(file, kept, left);
  return { kind: "soa", serial, left };
}

/** `expiresAt` is null for a new version. */
function confirm(
  file: string,
  { serial, times, expiresAt }: Pick<KeptZone, "serial" | "times"> & { expiresAt: number | null },
  left: SecsLeft,
): void {
  const now = Date.now();
  const until = expiryOf(now, times, left, expiresAt);
  writeKept(file, { serial, times, confirmedAt: now, expiresAt: until });
}

async function transfer(
  context: TransferContext,
  server: ZoneServer,
  zone: WantedZone,
  whole: boolean,
  isWanted: () => boolean,
): Promise<SecondaryNews> {
  const apex = nameFromText(zone.apex)!;
  const have = whole ? null : soaInForce(context, apex);
  let writer: ZoneFileWriter | null = null;
  let first: TransferRecord | null = null;
  try {
    const take = (record: TransferRecord): void => {
      first ??= record;
      writer ??= beginZoneFile(zone.file);
      writer.write(lineOfReceived(record));
    };
    // More than the table holds is never served: a message has hardly more than its records take there.
    const octetsMax = Math.min(CLIENT_LIMITS.octetsMax, 2 * context.memory.table.u8.length);
    const receipt = await fetchZone(server, apex, have, take, { ...CLIENT_LIMITS, octetsMax });
    if (!isWanted()) return UNWANTED;
    return await conclude(context, zone, apex, receipt, first, writer, isWanted);
  } catch (error) {
    return { kind: "failed", reason: reasonOf(error) };
  } finally {
    // After a commit there is nothing left of it.
    (writer as ZoneFileWriter | null)?.discard();
  }
}

async function conclude(
  context: TransferContext,
  zone: WantedZone,
  apex: Uint8Array,
  receipt: Receipt,
  soa: TransferRecord | null,
  writer: ZoneFileWriter | null,
  isWanted: () => boolean,
): Promise<SecondaryNews> {
  switch (receipt.kind) {
    case "whole":
      return replace(context, zone, writer!, soa!.rdata, receipt.left ?? null, isWanted);
    case "steps": {
      const after = applySteps(context, zone, apex, receipt.steps);
      if (typeof after === "string") return { kind: "failed", reason: after };
      try {
        const left = receipt.left ?? null;
        return await replace(context, zone, after.writer, after.soa, left, isWanted);
      } finally {
        after.writer.discard();
      }
    }
    case "current": {
      const kept = keptBefore(zone.file);
      const left = receipt.left ?? null;
      if (kept !== null) confirm(zone.file, kept, left);
      return { kind: "current", left };
    }
    case "failed":
      return { kind: "failed", reason: receipt.reason };
    default:
      return { kind: "failed", reason: "the transfer ended early" };
  }
}

/** S4, S5: puts what was written in the place of the zone's file, if it may be. */
async function replace(
  context: TransferContext,
  zone: WantedZone,
  writer: ZoneFileWriter,
  soa: Uint8Array,
  left: SecsLeft,
  isWanted: () => boolean,
): Promise<SecondaryNews> {
  const wrong = await checkReceived(context, zone, writer.finish());
  if (!isWanted()) return UNWANTED;
  if (wrong !== null) return { kind: "failed", reason: wrong };
  writer.commit();
  return keep(context, zone, soa, left);
}

/** The file is in its place: remember what it is, and have it compiled. */
function keep(
  context: TransferContext,
  { apex, file }: WantedZone,
  rdata: Uint8Array,
  left: SecsLeft,
): SecondaryNews {
  const at = rdata.length - 20;
  const serial = soaSerial(rdata);
  const times: SoaTimes = {
    refreshSecs: get32(rdata, at + 4),
    retrySecs: get32(rdata, at + 8),
    expireSecs: get32(rdata, at + 12),
  };
  confirm(file, { serial, times, expiresAt: null }, left);
  context.log.info({ zone: apex, serial }, "zone received");
  context.report({ kind: "zone-written", apex });
  return { kind: "received", serial, times, left };
}

/** A version that was written, and the RDATA of its SOA. */
interface Patched {
  readonly writer: ZoneFileWriter;
  readonly soa: Uint8Array;
}

/** Writes the version that the steps lead to; why not, in words. */
function applySteps(
  context: TransferContext,
  zone: WantedZone,
  apex: Uint8Array,
  steps: readonly TransferStep[],
): Patched | string {
  const { table } = context.memory;
  const misfit = "the differences do not match our version";
  return context.watch.read((root) => {
    const header = servedZone(table, root, apex);
    if (header === null) return misfit;
    const diff = diffOfSteps(viewForSteps(table, header, steps), steps);
    const soa = diff?.added.find((one) => one.type === Type.SOA);
    if (diff === null || soa === undefined) return misfit;
    const writer = beginZoneFile(zone.file);
    try {
      const pieces = masterFile(soa, patchRRsets(zoneRRsets(table, header), diff));
      for (const piece of pieces) writer.write(piece);
    } catch (error) {
      writer.discard();
      throw error;
    }
    return { writer, soa: soa.rdatas[0]! };
  });
}
