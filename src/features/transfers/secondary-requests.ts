// SPDX-License-Identifier: Apache-2.0
/**
 * Sends a SOA query or a transfer request to a primary, and tracks which primaries fail. The
 * invariants are listed in secondaries.ts.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import { serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import type { ZoneServer } from "../../runtime/net/exchange.ts";
import { askSoa } from "../../runtime/net/zone-client.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import { readSoaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import type { SecondaryEffect } from "../../serving/transfer/secondary-state.ts";
import type { Primary } from "./primaries.ts";
import type { State, ZoneEntry } from "./secondary-state.ts";
import { type IncomingTransfer, type TransferEnd, transferIn } from "./transfer-in.ts";

/** An effect that asks a primary: a SOA query or a transfer. */
export type PrimaryRequest = Extract<SecondaryEffect, { readonly primary: number }>;

export function makeFailureEvent({ kind, primary }: PrimaryRequest, reason: string): TransferEnd {
  return kind === "transfer" ? { kind: "failed", reason } : { kind: "no-soa", primary, reason };
}

export async function sendRequest(
  state: State,
  entry: ZoneEntry,
  request: PrimaryRequest,
  signal: AbortSignal,
  onFetched: IncomingTransfer["onFetched"],
): Promise<TransferEnd> {
  const { zone } = entry;
  const { primary } = request;
  const server = resolvePrimary(state, entry.primaries[primary]!, signal);
  if (typeof server === "string") return makeFailureEvent(request, server);

  if (request.kind === "ask-soa") {
    const answer = await askSoa(server, nameFromText(zone.apex)!);
    if (answer.kind === "failed") return makeFailureEvent(request, answer.reason);
    // `left` is the seconds until the primary's own version expires, if it has sent them
    // (RFC 7314).
    return { kind: "soa", primary, serial: answer.serial, left: answer.left };
  }

  // The table can have the last version only after it was reported.
  state.kept.flushZone(zone.apex);
  const baseSoa = request.whole ? null : await findIxfrBase(state.context, entry);
  return transferIn(state.context, {
    server,
    zone,
    have: baseSoa,
    kept: state.kept,
    edited: entry.edited,
    onFetched,
  });
}

/**
 * Returns the served SOA from which an IXFR can start, or null if the whole zone is needed (S2).
 */
async function findIxfrBase(
  context: TransferContext,
  entry: ZoneEntry,
): Promise<TransferRecord | null> {
  const { apex } = entry.zone;
  const readMatchingSoa = (): TransferRecord | null => {
    const soa = entry.isServed ? readSoaInForce(context, nameFromText(apex)!, sourceZone) : null;
    return soa !== null && soaSerial(soa.rdata) === entry.machine.serial ? soa : null;
  };
  if (readMatchingSoa() === null) entry.isServed = (await context.isServed(apex)) === true;
  return readMatchingSoa();
}

/** Returns the address and key for a request to a primary, or the reason why it cannot be asked. */
function resolvePrimary(
  { context, keyById }: State,
  { id, address }: Primary,
  signal: AbortSignal,
): ZoneServer | string {
  const configured = context.remoteOf(id);
  if (configured === undefined || address === null) return `the remote ${id} does not exist`;

  const remote = { ...configured, addresses: [address] };
  if (remote.key === null) return { remote, key: null, signal };
  const key = keyById(remote.key);
  // A primary whose key has no secret is not asked at all, because its answer could not be
  // verified.
  return key === null ? `key ${remote.key} has no secret` : { remote, key, signal };
}

/**
 * Updates the list of failing primaries, and logs a failure or an older serial. While other
 * primaries confirm the zone, a failing SOA query is logged only the first time. An older serial is
 * not logged if another primary has confirmed the zone, or if the zone has expired.
 */
export function trackFailure(
  { context }: State,
  entry: ZoneEntry,
  primaryIndex: number,
  result: TransferEnd,
): void {
  const { serial: ownSerial, expiresAt, outcome } = entry.machine;
  const logFields = { zone: entry.zone.apex, primary: entry.primaries[primaryIndex]!.id };
  const isOlder = result.kind === "soa" && ownSerial !== null && isBehind(result.serial, ownSerial);

  const wasFailing = entry.failing.includes(primaryIndex);
  entry.failing = entry.failing.filter((index) => index !== primaryIndex);
  if (result.kind === "failed" || result.kind === "no-soa") {
    entry.failing = [...entry.failing, primaryIndex];
    if (result.kind === "no-soa" && outcome === "confirmed" && wasFailing) return;
    context.log.warn({ ...logFields, reason: result.reason }, "transfer failed");
  } else if (isOlder && outcome !== "confirmed" && !entry.machine.expired) {
    const expires = expiresAt === null ? null : new Date(expiresAt).toISOString();
    context.log.warn(
      { ...logFields, serial: result.serial, have: ownSerial, expires },
      "the primary has an older serial than this server, so nothing is fetched until the zone expires",
    );
  }
}

function isBehind(serial: number, ownSerial: number): boolean {
  return serial !== ownSerial && !serialNewer(serial, ownSerial);
}
