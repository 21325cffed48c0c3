// SPDX-License-Identifier: Apache-2.0
/**
 * Takes the records of a question out of a resolver's answer. Only the chain of CNAME records that
 * begins at the question counts, so a resolver cannot slip in addresses of other names.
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
  /** Empty: the name has none of the type, or does not exist. */
  readonly rdatas: readonly Uint8Array[];
  /** NXDOMAIN. */
  readonly isMissing: boolean;
  /** The lowest on the chain, as the resolver has counted it down. */
  readonly ttlSecs: number;
}

/** The records, or why the answer is of no use. Its RCODE is NOERROR or NXDOMAIN. */
export function followChain(answer: Message, question: Question): Resolved | string {
  let name = lowerName(question.name);
  let ttlSecs = Number.POSITIVE_INFINITY;
  for (let links = 0; links <= CHAIN_MAX; links += 1) {
    const own = answer.answers.filter(
      (one) => one.class === Class.IN && equalName(lowerName(one.owner), name),
    );
    const alias = own.find(({ type }) => type === Type.CNAME);
    const records =
      alias === undefined ? own.filter(({ type }) => type === question.type) : [alias];
    if (records.length === 0) return negative(answer, links, ttlSecs);
    if (!records.every(({ type, rdata }) => validRdata(type, rdata))) {
      return "the answer has a malformed record";
    }
    ttlSecs = records.reduce((least, one) => Math.min(least, ttlOf(one)), ttlSecs);
    if (alias === undefined) {
      return { rdatas: records.map(({ rdata }) => rdata), isMissing: false, ttlSecs };
    }
    name = lowerName(alias.rdata);
  }
  return "the chain of CNAME records is too long, or a loop";
}

/** An answer without the records removes addresses, so it has to be a real denial. */
function negative(answer: Message, links: number, chainTtlSecs: number): Resolved | string {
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
    soa === undefined ? 0 : Math.min(ttlOf(soa), get32(soa.rdata, soa.rdata.length - 4));
  return { rdatas: [], isMissing, ttlSecs: Math.min(ttlSecs, chainTtlSecs) };
}

/** RFC 2181 §8: a TTL with the highest bit set counts as 0. */
function ttlOf({ ttl }: ResourceRecord): number {
  return ttl > 2 ** 31 - 1 ? 0 : ttl;
}
