// SPDX-License-Identifier: Apache-2.0
/**
 * Handles a received NOTIFY, which reports that a zone has changed (RFC 1996). It only causes a
 * query to the primaries, because its content may be forged.
 *
 * Every NOTIFY is answered, so a primary that is not configured gets an error at once, instead of
 * timing out after five attempts.
 */

import { composeMessage } from "../../dns/protocol/compose.ts";
import { Rcode, Type } from "../../dns/protocol/iana.ts";
import type { Message } from "../../dns/protocol/message.ts";
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import {
  formatSenderAddress,
  identifyRequestSender,
  mayAsk,
} from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Asked, Handler } from "../../runtime/threads/transfer/requests.ts";
import { listZonePrimaries } from "./primaries.ts";
import type { Secondaries } from "./secondaries.ts";

export function createNotifyHandler(context: TransferContext, secondaries: Secondaries): Handler {
  return async (asked) => {
    const { message, refuse } = asked;
    const [question] = message.questions;
    if (message.questions.length !== 1 || question?.type !== Type.SOA) {
      await refuse(Rcode.FORMERR);
      return;
    }

    const apex = nameToText(lowerName(question.name));
    const zone = context.zoneOf(apex);
    if (zone === undefined) {
      await refuse(Rcode.NOTAUTH);
      return;
    }

    const primaryIndex = findSendingPrimary(context, zone, asked);
    const allowed = primaryIndex >= 0 || mayAsk(context, zone.transfer.allowNotify, asked);
    if (!allowed || zone.transfer.primaries.length === 0) {
      context.log.info({ zone: apex, from: formatSenderAddress(asked) }, "NOTIFY refused");
      await refuse(Rcode.REFUSED);
      return;
    }

    secondaries.notified(apex, primaryIndex, readAnnouncedSerial(message));
    await asked.reply(composeAcknowledgement(asked));
  };
}

/**
 * Returns the index of the zone's primary that sent the request, or −1. The address must match, and
 * the key too if that primary has one.
 */
function findSendingPrimary(context: TransferContext, zone: WantedZone, asked: Asked): number {
  const { key } = identifyRequestSender(context, asked);
  const from = formatSenderAddress(asked);
  return listZonePrimaries(context, zone).findIndex(({ id, address }) => {
    if (address?.host !== from) return false;
    const remote = context.remoteOf(id)!;
    return remote.key === null || remote.key === key;
  });
}

/**
 * Returns the serial of the optional SOA in a NOTIFY (RFC 1996 §3.7), or null. Valid SOA RDATA has
 * at least 22 octets.
 */
function readAnnouncedSerial({ answers }: Message): number | null {
  const soa = answers.find((record) => record.type === Type.SOA);
  return soa === undefined || soa.rdata.length < 22 ? null : soaSerial(soa.rdata);
}

/** Builds the answer: the request with QR set, and only its question (RFC 1996 §4.7). */
function composeAcknowledgement({ message, edns }: Asked): Uint8Array {
  return composeMessage({
    ...message,
    qr: true,
    aa: true,
    rcode: Rcode.NOERROR,
    edns: edns(),
    answers: [],
    authorities: [],
    additionals: [],
  });
}
