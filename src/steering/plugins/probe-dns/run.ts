// SPDX-License-Identifier: Apache-2.0
/**
 * Sends one query, and checks the code and the records of its answer. After a truncated answer the same
 * attempt goes on over TCP (RFC 7766 §5).
 */
import { randomInt } from "node:crypto";
import { composeQuery } from "../../../dns/protocol/compose.ts";
import { rcodeText, Type, typeNumber } from "../../../dns/protocol/iana.ts";
import {
  HEADER_SIZE,
  isMessage,
  type Message,
  readMessage,
} from "../../../dns/protocol/message.ts";
import { lowerName, nameToText } from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import type { ProbeTarget } from "../../health/types.ts";
import { exchangeDatagrams, exchangeOverStream } from "../exchange.ts";
import { attempt, type ProbeResult, type ProbeTools, type Settle } from "../probe.ts";
import type { DnsQuery, DnsSettings } from "./row.ts";

/** In the third octet of the header (RFC 1035 §4.1.1). */
const QR = 0x80;
const TC = 0x02;

export function runDnsProbe(target: ProbeTarget, tools: ProbeTools): Promise<ProbeResult> {
  const probe: DnsSettings = target.probe;
  const query = probe.query!;
  return attempt(probe.timeoutMs, (settle) => {
    const id = randomInt(0x10000);
    const { name, type, recurse: rd } = query;
    const message = composeQuery({ id, name, type, rd, edns: {} });
    const isReply = (octets: Buffer) =>
      octets.length >= HEADER_SIZE && octets.readUInt16BE() === id && (octets[2]! & QR) !== 0;
    const overTcp = () => {
      const request = Buffer.from([message.length >> 8, message.length & 0xff, ...message]);
      const wanted = "a complete DNS message";
      return exchangeOverStream(target, tools, settle, { request, wanted }, (octets) => {
        if (octets.length < 2 || octets.length < 2 + octets.readUInt16BE()) return;
        const reply = octets.subarray(2, 2 + octets.readUInt16BE());
        if (isReply(reply)) judge(query, reply, settle);
        else settle.failed("the reply does not match the query");
      });
    };
    if (query.tcp) return overTcp();
    let close = exchangeDatagrams(target, settle, message, (reply) => {
      if (!isReply(reply)) {
        // The right one may still come (RFC 5452 §9.1).
        settle.awaits(() => "only replies that do not match the query");
      } else if ((reply[2]! & TC) === 0) {
        judge(query, reply, settle);
      } else {
        close();
        close = overTcp();
      }
    });
    return () => close();
  });
}

function judge(query: DnsQuery, octets: Uint8Array, settle: Settle): void {
  const message = readMessage(octets);
  if (!isMessage(message)) {
    settle.failed(`the answer is malformed: ${message.error}`);
    return;
  }
  const rcode = rcodeText(message.rcode);
  const failure = query.rcodes.includes(rcode) ? contentFailure(query, message) : "";
  if (failure === null) settle.passed(rcode);
  else settle.failed(rcode + failure);
}

/** What follows the code in the reason; null if the answer is right. */
function contentFailure(query: DnsQuery, { questions, answers }: Message): string | null {
  const type = typeNumber(query.type);
  // Servers leave the question out of some refusals.
  const isOther = questions.some(
    (one) => one.type !== type || nameToText(lowerName(one.name)) !== query.name,
  );
  if (isOther) return ", but for another question";
  const isText = type === Type.TXT || type === Type.SPF;
  const fold = (text: string) => (isText ? text : text.toLowerCase());
  // Of any owner: a resolver gives the records at the end of a chain of CNAMEs.
  const records = answers.filter((one) => one.type === type);
  const found = new Set(records.map(({ rdata }) => fold(rdataToText(type, rdata))));
  const missing = query.data.find((text) => !found.has(fold(text)));
  return missing === undefined ? null : `, but without the record ${query.type} ${missing}`;
}
