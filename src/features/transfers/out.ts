// SPDX-License-Identifier: Apache-2.0
/**
 * Sends zones to other servers by AXFR and IXFR (RFC 5936, RFC 1995).
 *
 *   up to date          the SOA in force                              RFC 1995 §2
 *   the journal reaches  SOA, old SOA, what goes, SOA, what comes, SOA  §4, condensed into one step
 *   else                 SOA, everything else, SOA                     RFC 5936 §2.2
 *
 * Over UDP an IXFR that does not fit into one datagram is the SOA alone, and the client asks again
 * over TCP.
 *
 * Invariants
 *   O1  A client that is not allowed to transfer a zone learns nothing about it, not even whether
 *       it exists.
 *   O2  Each client address has its own places (places.ts), and at most WAITING_PER_CLIENT
 *       transfers that wait for one. Further ones are REFUSED.
 *   O3  A transfer that is not read gives up its place until it is read again, because several
 *       secondaries may share an address.
 */

import { addressFromText } from "../../base/common/address.ts";
import { lookUp, withEntries } from "../../base/common/packed-map.ts";
import { reasonOf } from "../../base/common/reason.ts";
import {
  COUNTER_TRANSFER_ABORTED,
  COUNTER_TRANSFER_AXFR,
  COUNTER_TRANSFER_BUSY,
  COUNTER_TRANSFER_IXFR,
  COUNTER_TRANSFER_RECORDS,
  COUNTER_TRANSFER_REFUSED,
  COUNTER_TRANSFER_SOA,
} from "../../base/layout/gen/counters.ts";
import { TRANSPORT_TLS, TRANSPORT_UDP } from "../../base/layout/gen/enums.ts";
import { findRefusal } from "../../base/system/budget/room.ts";
import { EdnsOption, Rcode, Type } from "../../dns/protocol/iana.ts";
import type { Message, ResourceRecord } from "../../dns/protocol/message.ts";
import { equalName, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import { nativePacker } from "../../runtime/dataplane/native-packer.ts";
import type {
  AliasRecords,
  SentTransfer,
  WantedZone,
} from "../../runtime/dataplane/transfer-link.ts";
import { addressOf, mayAsk } from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Asked, Handler } from "../../runtime/threads/transfer/requests.ts";
import { recordOf, soaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { aliasOwners, aliasPolicies } from "../../serving/table/alias-nodes.ts";
import { hasOwnSignatures, isWholeInTable } from "../../serving/table/flattened.ts";
import type { ZoneCopy } from "../../serving/table/zone-copy.ts";
import { servedZone, zoneNode, zoneSoa } from "../../serving/table/zone-records.ts";
import { condense } from "../../serving/transfer/difference.ts";
import type { Flattened } from "../../serving/transfer/hints.ts";
import { entriesFrom } from "../../serving/transfer/journal.ts";
import { ixfrRecords, optOctets, packed } from "../../serving/transfer/outgoing.ts";
import { createPacker, type Packer } from "../../serving/transfer/pack.ts";
import { packShard } from "../../serving/transfer/pack-shard.ts";
import type { TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import { axfrMessages, type WholeZone } from "../../serving/transfer/wire.ts";
import { createPlaces } from "./places.ts";
import type { SentLog } from "./sent-log.ts";
import { createCopies } from "./zone-copies.ts";
import type { ZoneVersions } from "./zone-versions.ts";

/** Each holds a copy of its zone at most: memory, not work, is what bounds them. */
const RUNNING_PER_CLIENT = 32;
const RUNNING_MAX = 128;
const WAITING_PER_CLIENT = 512;
/** Fewer than a reader may hand over. From there on a client may have only a few that wait. */
const WAITING_MAX = 768;
const WAITING_FEW = 16;
/** O3: a client that has not read for so long, milliseconds; and how many of them may keep a copy. */
const STALLED_MS = 250;
const STALLED_MAX = 128;

/** RFC 8914 §4. */
const EDE_PROHIBITED = 18;
const EDE_NOT_SUPPORTED = 21;
const EDE_NOT_READY = 14;

export function createOutgoing(
  context: TransferContext,
  versions: ZoneVersions,
  expireLeft: (apex: string) => number | null,
  sentLog: SentLog,
): Handler {
  const { watch, memory, count, log } = context;
  const copies = createCopies(memory.table);
  const pack = nativePacker() ?? packShard;
  const logged = new Set<string>();
  const places = createPlaces(RUNNING_PER_CLIENT, RUNNING_MAX);
  let stalled = 0;
  const refuse = async (asked: Asked, rcode: number, extended: number | null): Promise<void> => {
    count(COUNTER_TRANSFER_REFUSED);
    if (extended !== null) note(sentLog, asked, refusalOf(rcode, extended), null);
    await asked.refuse(rcode, extended);
  };

  const isBusyFor = (client: string): boolean =>
    places.waiting(client) >= (places.waiting() < WAITING_MAX ? WAITING_PER_CLIENT : WAITING_FEW);

  /** O3. Waits until a client takes more. */
  const taken = async (asked: Asked, sent: Promise<boolean>): Promise<boolean> => {
    let isOut = false;
    const timer = setTimeout(() => {
      if (stalled >= STALLED_MAX) return;
      isOut = true;
      stalled += 1;
      places.leave(addressOf(asked));
    }, STALLED_MS);
    const isThere = await sent;
    clearTimeout(timer);
    if (!isOut) return isThere;
    stalled -= 1;
    await places.enter(addressOf(asked), true);
    return isThere;
  };

  /** Sends what is packed; a datagram has one message, or is not sent. False: it did not fit. */
  const send = async (
    asked: Asked,
    messages: (packer: Packer) => Iterable<Uint8Array>,
    soa: TransferRecord,
    result: SentTransfer["result"],
  ): Promise<boolean> => {
    const { message, room, job } = asked;
    const [question] = message.questions;
    const expires = message.edns?.options.some(({ code }) => code === EdnsOption.EXPIRE) ?? false;
    const opt = optOctets(asked.edns(), expires ? expireOf(soa) : null);
    const packer = createPacker({
      id: message.id,
      rd: message.rd,
      apex: question!.name,
      type: question!.type,
      room,
      opt,
    });
    for (const full of messages(packer)) {
      if (job.request.transport === TRANSPORT_UDP) return false;
      if (!(await taken(asked, asked.reply(full, false)))) {
        count(COUNTER_TRANSFER_ABORTED);
        note(sentLog, asked, "aborted", soa);
        return true;
      }
    }
    count(COUNTER_TRANSFER_RECORDS, packer.records());
    note(sentLog, asked, result, soa);
    await asked.reply(packer.end()!, true);
    return true;
  };

  /** RFC 7314 §3: the remaining time on a secondary, the SOA's expire on a primary. */
  const expireOf = (soa: TransferRecord): number =>
    expireLeft(nameToText(soa.owner)) ?? get32(soa.rdata, soa.rdata.length - 8);

  /** Null if the zone has no data, or its copy does not fit into memory. */
  const takeCopy = (zone: string, apex: Uint8Array) => {
    try {
      return watch.read((root) => {
        const taken = copies.take(root, apex);
        return (
          taken && { ...taken, ids: aliasPolicies(memory.table, root, taken.copy.zone.policies) }
        );
      });
    } catch (error) {
      if (findRefusal(error) === null) throw error;
      log.warn({ zone, reason: reasonOf(error) }, "a transfer to another server was refused");
      return null;
    }
  };

  const sendWhole = async (asked: Asked, zone: WantedZone): Promise<void> => {
    const held = takeCopy(zone.apex, lowerName(asked.message.questions[0]!.name));
    if (held === null) return refuse(asked, Rcode.SERVFAIL, EDE_NOT_READY);
    try {
      const whole = wholeOf(held.copy, () =>
        withAliases(held, zone.flattened, context.wanted().aliases),
      );
      if (whole === null) return await refuse(asked, Rcode.SERVFAIL, EDE_NOT_READY);
      count(COUNTER_TRANSFER_AXFR);
      await send(asked, (packer) => axfrMessages(whole, packer, pack), whole.soa, "axfr");
    } finally {
      held.release();
    }
  };

  const sendSoa = async (asked: Asked, soa: TransferRecord): Promise<void> => {
    count(COUNTER_TRANSFER_SOA);
    await send(asked, (packer) => packed([soa], packer), soa, "current");
  };

  const sendSteps = async (asked: Asked, zone: WantedZone, serial: number): Promise<void> => {
    const soa = soaInForce(context, lowerName(asked.message.questions[0]!.name), servedZone);
    if (soa === null) return refuse(asked, Rcode.SERVFAIL, EDE_NOT_READY);
    if (!serialNewer(soaSerial(soa.rdata), serial)) return sendSoa(asked, soa);
    const steps = stepsFrom(versions, zone.apex, serial, soa);
    const udp = asked.job.request.transport === TRANSPORT_UDP;
    if (steps === null) return udp ? sendSoa(asked, soa) : sendWhole(asked, zone);
    count(COUNTER_TRANSFER_IXFR);
    const step = condense(steps);
    const messages = (packer: Packer) => packed(ixfrRecords(step), packer);
    if (!(await send(asked, messages, soa, "ixfr"))) await sendSoa(asked, soa);
  };

  /** The client sees only REFUSED, whatever is wrong with its certificate. */
  const logCertificateRefusal = (asked: Asked, { apex, transfer }: WantedZone): void => {
    const { transport, certificate } = asked.job.request;
    const names = transfer.allowTransfer.flatMap((rule) => rule.certificate ?? []);
    if (transport !== TRANSPORT_TLS || names.length === 0) return;

    const reason = certificate
      ? `its certificate is for none of ${names.join(", ")}, or another condition of the rule fails`
      : "it has shown no valid client certificate from an authority of node.tls.clientCa";
    // Any client can repeat this without end.
    const key = `${apex} ${reason}`;
    if (!logged.has(key))
      log.warn({ zone: apex, client: addressOf(asked), reason }, "transfer refused");
    logged.add(key);
  };

  const serve = async (asked: Asked, zone: WantedZone): Promise<void> => {
    if (asked.message.questions[0]!.type === Type.AXFR) return sendWhole(asked, zone);
    const serial = clientSerial(asked.message);
    if (serial === null) return refuse(asked, Rcode.FORMERR, null);
    return sendSteps(asked, zone, serial);
  };

  return async (asked) => {
    const { message, job } = asked;
    const [question] = message.questions;
    if (message.questions.length !== 1 || message.answers.length > 0) {
      return refuse(asked, Rcode.FORMERR, null);
    }
    const apex = nameToText(lowerName(question!.name));
    const zone = context.zoneOf(apex);
    if (zone === undefined || question!.class !== 1) return refuse(asked, Rcode.NOTAUTH, null);
    // RFC 9103 §7.2: TLS 1.3 or later.
    const isOldTls = job.request.oldTls === true;
    if (isOldTls || !mayAsk(context, zone.transfer.allowTransfer, asked)) {
      logCertificateRefusal(asked, zone);
      return refuse(asked, Rcode.REFUSED, EDE_PROHIBITED);
    }
    if (zone.steered && zone.transfer.steered === "refuse") {
      if (!logged.has(apex)) {
        log.warn(
          { zone: apex },
          "transfer refused: the zone has steered names and is not configured with `transferSteered: flatten`",
        );
      }
      logged.add(apex);
      // The sender of a datagram may be forged.
      if (job.request.transport !== TRANSPORT_UDP)
        context.report({ kind: "steered-refused", apex, client: addressOf(asked) });
      return refuse(asked, Rcode.REFUSED, EDE_NOT_SUPPORTED);
    }
    // RFC 5936 §4.2: there is no AXFR over UDP.
    if (job.request.transport === TRANSPORT_UDP && question!.type === Type.AXFR) {
      return refuse(asked, Rcode.FORMERR, null);
    }
    // A client that was quicker than the word of what was published is served from it all the same.
    versions.published();
    const client = addressOf(asked);
    if (isBusyFor(client)) {
      count(COUNTER_TRANSFER_BUSY);
      return refuse(asked, Rcode.REFUSED, EDE_NOT_READY);
    }
    await places.enter(client);
    try {
      if (job.isGone()) count(COUNTER_TRANSFER_ABORTED);
      else await serve(asked, zone);
    } finally {
      places.leave(client);
    }
  };
}

/** The sender of a datagram may be forged, so those are left out. */
function note(
  log: SentLog,
  asked: Asked,
  result: SentTransfer["result"],
  soa: TransferRecord | null,
): void {
  if (asked.job.request.transport === TRANSPORT_UDP) return;
  const apex = nameToText(lowerName(asked.message.questions[0]!.name));
  const serial = soa && soaSerial(soa.rdata);
  log.note(apex, { client: addressOf(asked), atMs: Date.now(), result, serial });
}

function refusalOf(rcode: number, extended: number): SentTransfer["result"] {
  if (extended === EDE_NOT_READY) return rcode === Rcode.SERVFAIL ? "no-data" : "busy";
  return extended === EDE_PROHIBITED ? "not-allowed" : "steered";
}

/** Null for a signed zone whose flattened RRsets are not signed yet: its chain would promise them. */
function wholeOf({ views, zone }: ZoneCopy, flatten: () => Flattened): WholeZone | null {
  const soa = recordOf(zoneSoa(views, zone));
  if (!hasOwnSignatures(zone)) return { views, zone, soa, flattened: flatten() };
  return isWholeInTable(zone) ? { views, zone, soa, flattened: null } : null;
}

/**
 * A target without addresses does not stop the transfer. If its owner had no record then, a secondary
 * would deny the name, so that one gets the ALIAS itself. `ids`: of the zone's policies.
 */
function withAliases(
  { copy, ids }: { readonly copy: ZoneCopy; readonly ids: readonly string[] | undefined },
  flattened: Flattened,
  records: AliasRecords | undefined,
): Flattened {
  if (ids === undefined) return flattened;
  const added = new Map<string, readonly Omit<RRset, "owner">[]>();
  const bare = new Set<string>();
  for (const { owner, type, policy } of aliasOwners(copy.views, copy.zone, ids)) {
    const found = records?.get(policy);
    if (found === undefined) {
      bare.add(owner);
      continue;
    }
    const rdatas = found.addresses.map((address) => addressFromText(address)!);
    const others = added.get(owner) ?? lookUp(flattened, owner) ?? [];
    added.set(owner, [...others, { type, ttl: found.ttl, rdatas }]);
  }
  for (const owner of bare) {
    if (added.has(owner) || lookUp(flattened, owner)?.length) continue;
    const { rrsets } = zoneNode(copy.views, { ...copy.zone, aliases: ids }, nameFromText(owner)!)!;
    if (rrsets.size === 1) added.set(owner, [...rrsets.values()]);
  }
  return withEntries(flattened, added);
}

/** The serial in the authority section of an IXFR (RFC 1995 §3); null if it is malformed. */
function clientSerial({ questions, authorities }: Message): number | null {
  const [soa, ...more] = authorities as readonly ResourceRecord[];
  if (soa === undefined || more.length > 0 || soa.type !== Type.SOA) return null;
  if (!equalName(soa.owner, questions[0]!.name) || soa.rdata.length < 22) return null;
  return soaSerial(soa.rdata);
}

/** The steps from a serial to the version in force; null if the journal has not all of them. */
function stepsFrom(
  versions: ZoneVersions,
  apex: string,
  serial: number,
  soa: TransferRecord,
): TransferStep[] | null {
  const journal = versions.journalOf(apex);
  const entries = journal === null ? null : entriesFrom(journal.entries, serial);
  if (journal === null || entries === null || entries.length === 0) return null;
  // What was published a moment ago may not be in the journal yet.
  if (entries.at(-1)!.to !== soaSerial(soa.rdata)) return null;
  return journal.read(entries);
}
