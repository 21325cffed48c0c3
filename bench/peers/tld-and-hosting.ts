// SPDX-License-Identifier: Apache-2.0
/**
 * The data of a registry and of a hosting provider, each unsigned and signed, with questions and the
 * records that their answers must have.
 *
 * The signed forms have real NSEC or NSEC3 chains, and placeholders of the size of ECDSA P-256 signatures.
 * No server verifies a signature that it serves, and real ones would take minutes to make.
 */
import { Rcode } from "../../src/dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../src/dns/protocol/message.ts";
import { recordToText } from "../../src/dns/protocol/text.ts";
import { signUnsoundly } from "../../test/support/dnssec/unsound-sign.ts";
import type { QuestionSpec } from "../load/questions.ts";
import { createChance } from "../support/zones.ts";
import type { ZoneFolder } from "./kinds.ts";
import { addressOf, FIRST_SERIAL, soaLine } from "./workloads.ts";
import { keptZones, smallApex, smallApexes, smallZone } from "./zone-folders.ts";

export interface Case extends QuestionSpec {
  readonly rcode: number;
  /** Each is the beginning of a record of the answer: section, type, data. Further records are allowed. */
  readonly records: readonly string[];
}

export interface DataSet {
  readonly name: string;
  readonly signed: boolean;
  /** Writes the files unless they are there. */
  zones(): ZoneFolder;
  cases(count: number): readonly Case[];
}

export interface DataSizes {
  readonly delegations: number;
  readonly zones: number;
}

const TLD = "example";
const PAYLOAD = 1232;
/** One question in so many is for a name that does not exist. */
const MISS_EVERY = 10;

export function dataSets({ delegations, zones }: DataSizes): readonly DataSet[] {
  return [
    tld(delegations, false),
    tld(delegations, true),
    hosting(zones, false),
    hosting(zones, true),
  ];
}

const hasDs = (i: number): boolean => i % 3 === 0;

/** Two name servers, one of them with glue. */
function delegation(i: number, signed: boolean): string {
  const servers = `d${i} NS ns.d${i}\nd${i} NS ns${i % 100}.example.net.\n`;
  const glue = `ns.d${i} A ${addressOf(i)}\nns.d${i} AAAA 2001:db8::53\n`;
  const ds = `d${i} DS 1 13 2 ${i.toString(16).padStart(64, "0")}\n`;
  return servers + glue + (signed && hasDs(i) ? ds : "");
}

function tld(size: number, signed: boolean): DataSet {
  const textOf = (count: number): string => {
    const head = `$TTL 3600\n${soaLine(FIRST_SERIAL)}@ NS ns1\nns1 A 192.0.2.53\n`;
    const text = head + Array.from({ length: count }, (_, i) => delegation(i, signed)).join("");
    return signed ? signUnsoundly(`${TLD}.`, text, { nsec3: true, optOut: true }) : text;
  };
  const referral = (i: number) => ({
    name: `www.d${i}.${TLD}.`,
    rcode: Rcode.NOERROR,
    records: [
      `authority NS ns.d${i}.${TLD}.`,
      `authority NS ns${i % 100}.example.net.`,
      `additional A ${addressOf(i)}`,
      "additional AAAA 2001:db8::53",
      ...(signed ? withSignature("authority", hasDs(i) ? "DS" : "NSEC3") : []),
    ],
  });
  return {
    name: signed ? "tld-signed" : "tld",
    signed,
    zones: () => keptZones([TLD], () => textOf(size), `${size} ${textOf(10)}`),
    cases: (count) =>
      draw(count, size, signed, referral, (i) => miss(`none${i}.${TLD}.`, signed, "NSEC3")),
  };
}

function hosting(size: number, signed: boolean): DataSet {
  const textOf = (i: number): string =>
    signed ? signUnsoundly(`${smallApex(i)}.`, smallZone(i)) : smallZone(i);
  const hit = (i: number) => ({
    name: `www.${smallApex(i)}.`,
    rcode: Rcode.NOERROR,
    answers: signed ? 2 : 1,
    records: [`answer A ${addressOf(i)}`, ...(signed ? ["answer RRSIG A"] : [])],
  });
  return {
    name: signed ? "hosting-signed" : "hosting",
    signed,
    zones: () => keptZones(smallApexes(size), textOf),
    cases: (count) =>
      draw(count, size, signed, hit, (i) => miss(`none.${smallApex(i)}.`, signed, "NSEC")),
  };
}

type Expectation = Omit<Case, "type">;

function miss(name: string, signed: boolean, denial: string): Expectation {
  const proof = [...withSignature("authority", "SOA"), ...withSignature("authority", denial)];
  return { name, rcode: Rcode.NXDOMAIN, records: signed ? proof : ["authority SOA"] };
}

function withSignature(section: string, type: string): readonly string[] {
  return [`${section} ${type}`, `${section} RRSIG ${type}`];
}

function draw(
  count: number,
  size: number,
  dnssecOk: boolean,
  present: (i: number) => Expectation,
  absent: (i: number) => Expectation,
): readonly Case[] {
  const chance = createChance(5);
  return Array.from({ length: count }, (_, n) => {
    const expectation = (n % MISS_EVERY === MISS_EVERY - 1 ? absent : present)(chance() % size);
    return { ...expectation, type: "A", payload: PAYLOAD, dnssecOk };
  });
}

/** What is wrong with an answer, or null. */
export function faultOf({ rcode, records }: Case, answer: Uint8Array): string | null {
  const message = readMessage(answer);
  if (!isMessage(message)) return message.error;
  if (message.tc) return "truncated";
  if (message.rcode !== rcode) return `RCODE ${message.rcode}`;
  const { answers, authorities, additionals } = message;
  const sections = { answer: answers, authority: authorities, additional: additionals };
  const lines = Object.entries(sections).flatMap(([section, list]) =>
    list.map((one) => `${section} ${recordToText(one).split(/\s+/).slice(3).join(" ")} `),
  );
  const missing = records.find((wanted) => !lines.some((line) => line.startsWith(`${wanted} `)));
  return missing === undefined ? null : `no record "${missing}"`;
}
