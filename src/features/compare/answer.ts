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

export function reduceReply(message: Message): Answer {
  const { answers, authorities, rcode, aa } = message;
  const isForName = createOwnerTest(message);
  const ownRecords = answers.filter((record) => record.type !== Type.RRSIG && isForName(record));
  const hasRecords = ownRecords.length > 0;
  const isReferral = !aa && rcode === Rcode.NOERROR && !hasRecords;
  const shown = isReferral ? listDelegationRecords(message) : ownRecords;

  const answer = {
    status: isReferral && shown.length > 0 ? "referral" : describeStatus(message, hasRecords),
    records: [...new Set(shown.map(isReferral ? printWithOwner : printRecord))].sort(),
    ttl: findLowestTtl(message, shown),
    isSigned: (hasRecords ? answers.filter(isForName) : authorities).some(
      ({ type }) => type === Type.RRSIG,
    ),
    scope: readScope(message),
    next: findFollowedTarget(message, ownRecords, isForName),
  };
  return { ...answer, text: printAnswer(answer) };
}

type OwnerTest = (record: ResourceRecord) => boolean;

/** Creates a function that tests whether a record belongs to the name of the question. */
function createOwnerTest({ questions }: Message): OwnerTest {
  const name = questions[0] && lowerName(questions[0].name);
  return ({ owner }) => name !== undefined && equalName(lowerName(owner), name);
}

function describeStatus({ rcode, aa }: Message, hasRecords: boolean): string {
  const emptyStatus = rcode === Rcode.NOERROR ? "NODATA" : rcodeText(rcode);
  const word = hasRecords ? "NOERROR" : emptyStatus;
  const isLame = !aa && (rcode === Rcode.NOERROR || rcode === Rcode.NXDOMAIN);
  return isLame ? `${word} without AA` : word;
}

const printWithOwner = (record: ResourceRecord): string =>
  `${nameToText(lowerName(record.owner))} ${printRecord(record)}`;

const findSoa = ({ authorities }: Message): ResourceRecord | undefined =>
  authorities.find(({ type, rdata }) => type === Type.SOA && rdata.length >= 22);

/** Returns the lowest TTL of the records, or the negative TTL if there are none. */
function findLowestTtl(message: Message, records: readonly ResourceRecord[]): number | null {
  if (records.length > 0) return Math.min(...records.map(({ ttl }) => ttl));

  const soa = findSoa(message);
  return soa ? Math.min(soa.ttl, get32(soa.rdata, soa.rdata.length - 4)) : null;
}

function readScope({ edns }: Message): number | null {
  const option = edns?.options.find(({ code }) => code === EdnsOption.ECS);
  return (option && readClientSubnet(option.data)?.scope) ?? null;
}

/** Returns the target of the name's CNAME, if the reply shows that the server has followed it. */
function findFollowedTarget(
  message: Message,
  ownRecords: readonly ResourceRecord[],
  isForName: OwnerTest,
): string | null {
  const alias = ownRecords.find(
    ({ type, rdata }) => type === Type.CNAME && validRdata(type, rdata),
  );
  const isFollowed =
    findSoa(message) !== undefined ||
    message.answers.some((record) => !isForName(record) && record.type !== Type.DNAME);
  return alias && isFollowed ? nameToText(lowerName(alias.rdata)) : null;
}

/**
 * Returns the NS and DS records of a referral, and the glue that resolvers cannot do without
 * (RFC 9471).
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
