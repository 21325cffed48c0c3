// SPDX-License-Identifier: Apache-2.0
/**
 * Reduces a DNS reply to the parts that matter to a resolver, so that the replies of two servers
 * can be compared.
 *
 * Order, case, cookies, the octets of signatures and optional records are left out. So is
 * everything that follows a CNAME, since servers differ in whether they follow it. Its target is
 * compared as a separate question.
 */
import { EdnsOption, Rcode, rcodeText, Type, typeText } from "../../dns/protocol/iana.ts";
import { type Message, type ResourceRecord, readClientSubnet } from "../../dns/protocol/message.ts";
import { equalName, isSubdomain, lowerName, nameToText } from "../../dns/protocol/names.ts";
import { canonicalRdata, rdataToText, validRdata } from "../../dns/protocol/rdata.ts";
import { get32 } from "../../dns/protocol/sink.ts";

export interface Answer {
  /** NOERROR, NODATA, referral, NXDOMAIN … */
  readonly status: string;
  /** Type and data, sorted. */
  readonly records: readonly string[];
  /** The lowest TTL of the records, or the negative TTL of a denial. */
  readonly ttl: number | null;
  readonly isSigned: boolean;
  /** The ECS scope; null if the reply has no client subnet. */
  readonly scope: number | null;
  /** The target of a CNAME that the server has followed. */
  readonly next: string | null;
  /** The answer in one line, equal for equal answers. */
  readonly text: string;
}

function printRecord({ type, rdata }: ResourceRecord): string {
  const data = validRdata(type, rdata) ? canonicalRdata(type, rdata) : rdata;
  const text = `${typeText(type)} ${rdataToText(type, data)}`;
  if (type !== Type.HTTPS && type !== Type.SVCB) return text;
  // The addresses of a hint are a set (RFC 9460 §7.3).
  return text.replace(/(?<= ipv[46]hint=)\S+/g, (addresses) => addresses.split(",").sort().join());
}

export function answerOf(message: Message): Answer {
  const { questions, answers, authorities, edns, rcode, aa } = message;
  const name = questions[0] && lowerName(questions[0].name);
  const isForName = ({ owner }: ResourceRecord) =>
    name !== undefined && equalName(lowerName(owner), name);

  const ownRecords = answers.filter((record) => record.type !== Type.RRSIG && isForName(record));
  const isReferral = !aa && rcode === Rcode.NOERROR && ownRecords.length === 0;
  const shown = isReferral ? listDelegationRecords(message) : ownRecords;

  const soa = authorities.find(({ type, rdata }) => type === Type.SOA && rdata.length >= 22);
  const ttls = shown.map(({ ttl }) => ttl);
  if (shown.length === 0 && soa) ttls.push(soa.ttl, get32(soa.rdata, soa.rdata.length - 4));

  const option = edns?.options.find(({ code }) => code === EdnsOption.ECS);
  const alias = ownRecords.find(
    ({ type, rdata }) => type === Type.CNAME && validRdata(type, rdata),
  );
  const isFollowed =
    soa !== undefined || answers.some((record) => !isForName(record) && record.type !== Type.DNAME);

  const emptyStatus = rcode === Rcode.NOERROR ? "NODATA" : rcodeText(rcode);
  const word = ownRecords.length > 0 ? "NOERROR" : emptyStatus;
  const isLame = !aa && (rcode === Rcode.NOERROR || rcode === Rcode.NXDOMAIN);
  const printLine = (record: ResourceRecord): string =>
    isReferral
      ? `${nameToText(lowerName(record.owner))} ${printRecord(record)}`
      : printRecord(record);

  const answer = {
    status: isReferral && shown.length > 0 ? "referral" : `${word}${isLame ? " without AA" : ""}`,
    records: [...new Set(shown.map(printLine))].sort(),
    ttl: ttls.length === 0 ? null : Math.min(...ttls),
    isSigned: (ownRecords.length > 0 ? answers.filter(isForName) : authorities).some(
      ({ type }) => type === Type.RRSIG,
    ),
    scope: (option && readClientSubnet(option.data)?.scope) ?? null,
    next: alias && isFollowed ? nameToText(lowerName(alias.rdata)) : null,
  };
  return { ...answer, text: printAnswer(answer) };
}

/**
 * Returns the NS and DS records of a referral, and the glue that resolvers cannot do without (RFC
 * 9471).
 */
function listDelegationRecords({ authorities, additionals }: Message): readonly ResourceRecord[] {
  const cut = authorities.find(({ type }) => type === Type.NS);
  if (cut === undefined) return [];

  const isGlue = ({ owner, type }: ResourceRecord): boolean =>
    (type === Type.A || type === Type.AAAA) && isSubdomain(lowerName(owner), lowerName(cut.owner));
  const delegation = authorities.filter(({ type }) => type === Type.NS || type === Type.DS);
  return [...delegation, ...additionals.filter(isGlue)];
}

function printAnswer({ status, records, ttl, isSigned }: Omit<Answer, "text">): string {
  const parts = records.length === 0 ? [status] : [status === "NOERROR" ? [] : status, records];
  return [parts, ttl === null ? [] : `TTL ${ttl}`, isSigned ? "signed" : []].flat(2).join(", ");
}
