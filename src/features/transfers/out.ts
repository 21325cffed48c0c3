// SPDX-License-Identifier: Apache-2.0
/**
 * Sends zones to other servers by AXFR and IXFR (RFC 5936, RFC 1995).
 *
 *   IXFR, client is up to date   the current SOA                          RFC 1995 §2
 *   IXFR, journal has all steps  SOA, old SOA, removed, SOA, added, SOA   §4, condensed into one step
 *   any other request            SOA, all other records, SOA              RFC 5936 §2.2
 *
 * Over UDP, an IXFR that does not fit into one datagram is answered with the SOA alone, and the
 * client asks again over TCP.
 *
 * Invariants
 *   O1  A client that is not allowed to transfer a zone learns nothing about it, not even whether
 *       it exists.
 *   O2  Each client address has its own places, the slots for running transfers (places.ts), and at
 *       most WAITING_PER_CLIENT transfers that wait for one. Further ones are REFUSED.
 *   O3  A transfer whose client stops reading gives up its place until the client reads again,
 *       because several secondaries may share an address.
 */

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
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import { loadNativePacker } from "../../runtime/dataplane/native-packer.ts";
import type { SentTransfer } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { formatSenderAddress, mayAsk } from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Asked, Handler } from "../../runtime/threads/transfer/requests.ts";
import { readSoaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { readPolicyIdsIfAlias } from "../../serving/table/alias-nodes.ts";
import { servedZone } from "../../serving/table/zone-records.ts";
import { condenseSteps } from "../../serving/transfer/difference.ts";
import {
  composeTransferOpt,
  ixfrRecords,
  packIntoMessages,
} from "../../serving/transfer/outgoing.ts";
import { createPacker, type Packer } from "../../serving/transfer/pack.ts";
import { packShard } from "../../serving/transfer/pack-shard.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import type { SentSerials } from "../../serving/transfer/sent-serials.ts";
import { axfrMessages } from "../../serving/transfer/wire.ts";
import { notifiesServers } from "../../steering/resource/roles.ts";
import {
  assembleWholeZone,
  readClientSerial,
  readJournalSteps,
  withAliasAddresses,
} from "./out-content.ts";
import { createPlaces } from "./places.ts";
import type { SentLog } from "./sent-log.ts";
import { createCopies } from "./zone-copies.ts";
import type { ZoneVersions } from "./zone-versions.ts";

/**
 * The limits on running transfers. Memory bounds them, not work: each holds at most one copy of its
 * zone.
 */
const RUNNING_PER_CLIENT = 32;
const RUNNING_MAX = 128;
const WAITING_PER_CLIENT = 512;
/**
 * The most waiting transfers of all clients, which is fewer than a reader thread may hand over.
 * When this many wait, a client may have only WAITING_FEW waiting.
 */
const WAITING_MAX = 768;
const WAITING_FEW = 16;
/**
 * A client is stalled if it has not read for this many milliseconds. At most STALLED_MAX such
 * transfers give up their place and keep their copy (O3).
 */
const STALLED_MS = 250;
const STALLED_MAX = 128;

/** Extended DNS errors (RFC 8914 §4). */
const EDE_PROHIBITED = 18;
const EDE_NOT_SUPPORTED = 21;
const EDE_NOT_READY = 14;

/**
 * Creates the handler of AXFR and IXFR requests. `expireLeft` returns the seconds until a secondary
 * zone expires, or null for other zones.
 */
export function createOutgoing(
  context: TransferContext,
  versions: ZoneVersions,
  expireLeft: (apex: string) => number | null,
  sentLog: SentLog,
  sentSerials: SentSerials,
): Handler {
  const { watch, memory, count, log } = context;
  const copies = createCopies(memory.table);
  const pack = loadNativePacker() ?? packShard;
  const loggedRefusals = new Set<string>();
  const places = createPlaces(RUNNING_PER_CLIENT, RUNNING_MAX);
  let stalledCount = 0;

  const refuse = async (
    asked: Asked,
    rcode: number,
    extendedError: number | null,
  ): Promise<void> => {
    count(COUNTER_TRANSFER_REFUSED);
    // Only a refusal with an extended error is recorded in the log of sent transfers.
    if (extendedError !== null)
      recordResult(sentLog, asked, classifyRefusal(rcode, extendedError), null);
    await asked.refuse(rcode, extendedError);
  };

  const isBusyFor = (client: string): boolean =>
    places.waiting(client) >= (places.waiting() < WAITING_MAX ? WAITING_PER_CLIENT : WAITING_FEW);

  /**
   * Waits until the client has accepted a message, and returns false if it has disconnected. A
   * stalled transfer gives up its place meanwhile (O3).
   */
  const awaitDelivery = async (asked: Asked, sent: Promise<boolean>): Promise<boolean> => {
    let hasLeftPlace = false;
    const timer = setTimeout(() => {
      if (stalledCount >= STALLED_MAX) return;
      hasLeftPlace = true;
      stalledCount += 1;
      places.leave(formatSenderAddress(asked));
    }, STALLED_MS);

    const isConnected = await sent;
    clearTimeout(timer);
    if (!hasLeftPlace) return isConnected;

    stalledCount -= 1;
    // With `true`, it goes before the client's other waiting transfers.
    await places.enter(formatSenderAddress(asked), true);
    return isConnected;
  };

  const noteSerial = (asked: Asked, soa: TransferRecord): void => {
    const zone = context.zoneOf(nameToText(lowerName(soa.owner)));
    if (zone !== undefined && notifiesServers(zone.transfer))
      sentSerials.note([zone.apex, formatSenderAddress(asked), soaSerial(soa.rdata)]);
  };

  /**
   * Packs the records and sends the messages. `messages` yields each message that is full, and the
   * last one stays in the packer until `end`. Over UDP, it sends nothing and returns false if the
   * records do not fit into one message. In all other cases it returns true, even if the client has
   * disconnected.
   */
  const sendMessages = async (
    asked: Asked,
    messages: (packer: Packer) => Iterable<Uint8Array>,
    soa: TransferRecord,
    result: SentTransfer["result"],
  ): Promise<boolean> => {
    const { message, room, job } = asked;
    const [question] = message.questions;
    const wantsExpire =
      message.edns?.options.some(({ code }) => code === EdnsOption.EXPIRE) ?? false;
    const opt = composeTransferOpt(asked.edns(), wantsExpire ? chooseExpireSecs(soa) : null);

    const packer = createPacker({
      id: message.id,
      rd: message.rd,
      apex: question!.name,
      type: question!.type,
      room,
      opt,
    });

    for (const fullMessage of messages(packer)) {
      if (job.request.transport === TRANSPORT_UDP) return false;
      if (!(await awaitDelivery(asked, asked.reply(fullMessage, false)))) {
        count(COUNTER_TRANSFER_ABORTED);
        recordResult(sentLog, asked, "aborted", soa);
        return true;
      }
    }

    count(COUNTER_TRANSFER_RECORDS, packer.records());
    recordResult(sentLog, asked, result, soa);
    // Over UDP, a lone SOA may only ask the client to use TCP.
    if (result !== "current" || job.request.transport !== TRANSPORT_UDP) noteSerial(asked, soa);
    await asked.reply(packer.end()!, true);
    return true;
  };

  /**
   * Returns the value of the EDNS option EXPIRE: the remaining time on a secondary, and the SOA's
   * expire field on a primary (RFC 7314 §3). That field begins 8 octets before the end of the
   * RDATA.
   */
  const chooseExpireSecs = (soa: TransferRecord): number =>
    expireLeft(nameToText(soa.owner)) ?? get32(soa.rdata, soa.rdata.length - 8);

  /**
   * Takes a copy of the zone, which the caller must release. Returns null if the zone has no data,
   * or the copy does not fit into memory.
   */
  const takeCopy = (zone: string, apex: Uint8Array) => {
    try {
      return watch.read((root) => {
        const taken = copies.take(root, apex);
        return (
          taken && {
            ...taken,
            ids: readPolicyIdsIfAlias(memory.table, root, taken.copy.zone.policies),
          }
        );
      });
    } catch (error) {
      if (findRefusal(error) === null) throw error;
      log.warn({ zone, reason: reasonOf(error) }, "a transfer to another server was refused");
      return null;
    }
  };

  const sendAxfr = async (asked: Asked, zone: WantedZone): Promise<void> => {
    const heldCopy = takeCopy(zone.apex, lowerName(asked.message.questions[0]!.name));
    if (heldCopy === null) return refuse(asked, Rcode.SERVFAIL, EDE_NOT_READY);

    try {
      const whole = assembleWholeZone(heldCopy.copy, () =>
        withAliasAddresses(heldCopy, zone.flattened, context.wanted().aliases),
      );
      if (whole === null) return await refuse(asked, Rcode.SERVFAIL, EDE_NOT_READY);
      count(COUNTER_TRANSFER_AXFR);
      await sendMessages(asked, (packer) => axfrMessages(whole, packer, pack), whole.soa, "axfr");
    } finally {
      heldCopy.release();
    }
  };

  const sendSoa = async (asked: Asked, soa: TransferRecord): Promise<void> => {
    count(COUNTER_TRANSFER_SOA);
    await sendMessages(asked, (packer) => packIntoMessages([soa], packer), soa, "current");
  };

  // Answers a client that has the version `serial`, by the cases in the head of this file.
  const answerIxfr = async (asked: Asked, zone: WantedZone, serial: number): Promise<void> => {
    const soa = readSoaInForce(context, lowerName(asked.message.questions[0]!.name), servedZone);
    if (soa === null) return refuse(asked, Rcode.SERVFAIL, EDE_NOT_READY);
    if (!serialNewer(soaSerial(soa.rdata), serial)) return sendSoa(asked, soa);

    const steps = readJournalSteps(versions, zone.apex, serial, soa);
    const isUdp = asked.job.request.transport === TRANSPORT_UDP;
    if (steps === null) return isUdp ? sendSoa(asked, soa) : sendAxfr(asked, zone);

    count(COUNTER_TRANSFER_IXFR);
    const step = condenseSteps(steps);
    const messages = (packer: Packer) => packIntoMessages(ixfrRecords(step), packer);
    if (!(await sendMessages(asked, messages, soa, "ixfr"))) await sendSoa(asked, soa);
  };

  /** Logs why a client's certificate was not accepted, because the client sees only REFUSED. */
  const logCertificateRefusal = (asked: Asked, { apex, transfer }: WantedZone): void => {
    const { transport, certificate } = asked.job.request;
    const names = transfer.allowTransfer.flatMap((rule) => rule.certificate ?? []);
    if (transport !== TRANSPORT_TLS || names.length === 0) return;

    const reason = certificate
      ? `its certificate is for none of ${names.join(", ")}, or another condition of the rule fails`
      : "it has shown no certificate, or one that is expired, lacks the key usage clientAuth, or is not from an authority of node.tls.clientCa";
    // Each reason is logged once, because any client can repeat the request without end.
    const key = `${apex} ${reason}`;
    if (!loggedRefusals.has(key))
      log.warn({ zone: apex, client: formatSenderAddress(asked), reason }, "transfer refused");
    loggedRefusals.add(key);
  };

  const serveTransfer = async (asked: Asked, zone: WantedZone): Promise<void> => {
    if (asked.message.questions[0]!.type === Type.AXFR) return sendAxfr(asked, zone);
    const serial = readClientSerial(asked.message);
    if (serial === null) return refuse(asked, Rcode.FORMERR, null);
    return answerIxfr(asked, zone, serial);
  };

  return async (asked) => {
    const { message, job } = asked;
    const [question] = message.questions;
    if (message.questions.length !== 1 || message.answers.length > 0) {
      return refuse(asked, Rcode.FORMERR, null);
    }

    const apex = nameToText(lowerName(question!.name));
    const zone = context.zoneOf(apex);
    // Class 1 is IN.
    if (zone === undefined || question!.class !== 1) return refuse(asked, Rcode.NOTAUTH, null);

    // A transfer over TLS needs version 1.3 or later (RFC 9103 §7.2).
    const isOldTls = job.request.oldTls === true;
    if (isOldTls || !mayAsk(context, zone.transfer.allowTransfer, asked)) {
      logCertificateRefusal(asked, zone);
      return refuse(asked, Rcode.REFUSED, EDE_PROHIBITED);
    }

    if (zone.steered && zone.transfer.steered === "refuse") {
      if (!loggedRefusals.has(apex)) {
        log.warn(
          { zone: apex },
          "transfer refused: the zone has steered names and is not configured with `transferSteered: flatten`",
        );
      }
      loggedRefusals.add(apex);
      // A request over UDP is not reported, because its sender may be forged.
      if (job.request.transport !== TRANSPORT_UDP)
        context.report({ kind: "steered-refused", apex, client: formatSenderAddress(asked) });
      return refuse(asked, Rcode.REFUSED, EDE_NOT_SUPPORTED);
    }

    // RFC 5936 §4.2: there is no AXFR over UDP.
    if (job.request.transport === TRANSPORT_UDP && question!.type === Type.AXFR) {
      return refuse(asked, Rcode.FORMERR, null);
    }

    // The request may have arrived before the notice of the latest publication, so the journals are
    // brought up to date first.
    versions.published();
    const client = formatSenderAddress(asked);
    if (isBusyFor(client)) {
      count(COUNTER_TRANSFER_BUSY);
      return refuse(asked, Rcode.REFUSED, EDE_NOT_READY);
    }

    await places.enter(client);
    try {
      if (job.isGone()) count(COUNTER_TRANSFER_ABORTED);
      else await serveTransfer(asked, zone);
    } finally {
      places.leave(client);
    }
  };
}

/**
 * Records the result of a request in the log of sent transfers. Requests over UDP are left out,
 * because their sender may be forged.
 */
function recordResult(
  log: SentLog,
  asked: Asked,
  result: SentTransfer["result"],
  soa: TransferRecord | null,
): void {
  if (asked.job.request.transport === TRANSPORT_UDP) return;
  const apex = nameToText(lowerName(asked.message.questions[0]!.name));
  const serial = soa && soaSerial(soa.rdata);
  log.note(apex, { client: formatSenderAddress(asked), atMs: Date.now(), result, serial });
}

function classifyRefusal(rcode: number, extendedError: number): SentTransfer["result"] {
  if (extendedError === EDE_NOT_READY) return rcode === Rcode.SERVFAIL ? "no-data" : "busy";
  return extendedError === EDE_PROHIBITED ? "not-allowed" : "steered";
}
