// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a `dns` probe: sends one query, and checks the response code and the records of the reply.
 * After a truncated reply the same attempt continues over TCP (RFC 7766 §5).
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
import { type ProbeResult, type ProbeTools, runProbeAttempt, type Settle } from "../probe.ts";
import type { DnsQuery, DnsSettings } from "./row.ts";

/** In the third octet of the header (RFC 1035 §4.1.1). */
const QR = 0x80;
const TC = 0x02;

export function runDnsProbe(target: ProbeTarget, tools: ProbeTools): Promise<ProbeResult> {
  const probe: DnsSettings = target.probe;
  const query = probe.query!;
  return runProbeAttempt(probe.timeoutMs, (settle) => {
    const id = randomInt(0x10000);
    const { name, type, recurse: rd } = query;
    const message = composeQuery({ id, name, type, rd, edns: {} });
    const isReply = (octets: Buffer) =>
      octets.length >= HEADER_SIZE && octets.readUInt16BE() === id && (octets[2]! & QR) !== 0;

    const queryOverTcp = () => {
      const request = Buffer.from([message.length >> 8, message.length & 0xff, ...message]);
      const wanted = "a complete DNS message";
      return exchangeOverStream(target, tools, settle, { request, wanted }, (octets) => {
        if (octets.length < 2 || octets.length < 2 + octets.readUInt16BE()) return;
        const reply = octets.subarray(2, 2 + octets.readUInt16BE());
        if (isReply(reply)) judgeReply(query, reply, settle);
        else settle.failed("the reply does not match the query");
      });
    };

    if (query.tcp) return queryOverTcp();
    let close = exchangeDatagrams(target, settle, message, (reply) => {
      if (!isReply(reply)) {
        // The matching reply may still come (RFC 5452 §9.1).
        settle.awaits(() => "only replies that do not match the query");
      } else if ((reply[2]! & TC) === 0) {
        judgeReply(query, reply, settle);
      } else {
        close();
        close = queryOverTcp();
      }
    });
    return () => close();
  });
}

function judgeReply(query: DnsQuery, octets: Uint8Array, settle: Settle): void {
  const message = readMessage(octets);
  if (!isMessage(message)) {
    settle.failed(`the answer is malformed: ${message.error}`);
    return;
  }

  const rcode = rcodeText(message.rcode);
  const failure = query.rcodes.includes(rcode) ? findContentFailure(query, message) : "";
  if (failure === null) settle.passed(rcode);
  else settle.failed(rcode + failure);
}

/**
 * Returns the text to append to the response code in the reason of a failure. Null if the answer is
 * right.
 */
function findContentFailure(query: DnsQuery, { questions, answers }: Message): string | null {
  const type = typeNumber(query.type);
  // Servers leave the question out of some refusals.
  const isForOtherQuestion = questions.some(
    (question) => question.type !== type || nameToText(lowerName(question.name)) !== query.name,
  );
  if (isForOtherQuestion) return ", but for another question";

  const isText = type === Type.TXT || type === Type.SPF;
  const normalize = (text: string) => (isText ? text : text.toLowerCase());
  // The owner is not compared, because a resolver returns the records at the end of a CNAME chain.
  const records = answers.filter((record) => record.type === type);
  const receivedData = new Set(records.map(({ rdata }) => normalize(rdataToText(type, rdata))));
  const missing = query.data.find((text) => !receivedData.has(normalize(text)));
  return missing === undefined ? null : `, but without the record ${query.type} ${missing}`;
}
