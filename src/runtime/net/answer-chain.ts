// SPDX-License-Identifier: Apache-2.0
/**
 * Extracts the records for a question from a resolver's answer. Only the chain of CNAME records
 * that begins at the question counts, so a resolver cannot add addresses of other names.
 *
 * RFC 1034 §3.6.2 chains; RFC 2308 §2 negative answers; RFC 6604 §3 the RCODE is that of the last name.
 */
import { Class, Rcode, Type } from "../../dns/protocol/iana.ts";
import type { Message, Question, ResourceRecord } from "../../dns/protocol/message.ts";
import { equalName, lowerName } from "../../dns/protocol/names.ts";
import { validRdata } from "../../dns/protocol/rdata.ts";
import { get32 } from "../../dns/protocol/sink.ts";

const CHAIN_MAX = 16;

export interface Resolved {
  /** Empty if the name has no records of the type, or does not exist. */
  readonly rdatas: readonly Uint8Array[];
  /** NXDOMAIN. */
  readonly isMissing: boolean;
  /** The lowest remaining TTL on the chain. */
  readonly ttlSecs: number;
}

/**
 * Returns the records, or the reason why the answer is unusable. The RCODE of `answer` must be
 * NOERROR or NXDOMAIN.
 */
export function followChain(answer: Message, question: Question): Resolved | string {
  let name = lowerName(question.name);
  let ttlSecs = Number.POSITIVE_INFINITY;
  for (let links = 0; links <= CHAIN_MAX; links += 1) {
    const nameRecords = answer.answers.filter(
      (record) => record.class === Class.IN && equalName(lowerName(record.owner), name),
    );
    const alias = nameRecords.find(({ type }) => type === Type.CNAME);
    const records =
      alias === undefined ? nameRecords.filter(({ type }) => type === question.type) : [alias];
    if (records.length === 0) return readNegativeAnswer(answer, links, ttlSecs);

    if (!records.every(({ type, rdata }) => validRdata(type, rdata))) {
      return "the answer has a malformed record";
    }

    ttlSecs = records.reduce((least, record) => Math.min(least, effectiveTtl(record)), ttlSecs);
    if (alias === undefined) {
      return { rdatas: records.map(({ rdata }) => rdata), isMissing: false, ttlSecs };
    }
    name = lowerName(alias.rdata);
  }
  return "the chain of CNAME records is too long, or a loop";
}

/**
 * Reads an answer without the requested records. The caller will drop addresses because of it, so
 * it must be a real denial.
 */
function readNegativeAnswer(
  answer: Message,
  links: number,
  chainTtlSecs: number,
): Resolved | string {
  const { rcode, ra, aa, answers, authorities } = answer;
  const isMissing = rcode === Rcode.NXDOMAIN;
  const soa = authorities.find(({ type, rdata }) => type === Type.SOA && validRdata(type, rdata));
  if (!isMissing && soa === undefined) {
    const isReferral = authorities.some(({ type }) => type === Type.NS);
    if (isReferral || !(ra || (aa && links === 0)))
      return "it does not offer recursion to this server";
    if (answers.some(({ type }) => type !== Type.CNAME && type !== Type.DNAME)) {
      return "the answer has only records that were not asked for";
    }
  }

  const ttlSecs =
    soa === undefined ? 0 : Math.min(effectiveTtl(soa), get32(soa.rdata, soa.rdata.length - 4));
  return { rdatas: [], isMissing, ttlSecs: Math.min(ttlSecs, chainTtlSecs) };
}

/** RFC 2181 §8: a TTL with the highest bit set counts as 0. */
function effectiveTtl({ ttl }: ResourceRecord): number {
  return ttl > 2 ** 31 - 1 ? 0 : ttl;
}
