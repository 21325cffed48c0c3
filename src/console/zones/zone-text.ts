// SPDX-License-Identifier: Apache-2.0
/**
 * Zone files as people have them, made fit for the API. Lines keep their numbers, so that an error
 * of the server names the line that the person sees.
 */
import { bareName } from "../parts/words.ts";
import { isSameName } from "./words.ts";

/** Throws for what is no text. */
export function decodeZoneFile(octets: Uint8Array): string {
  const [a = 1, b = 1] = octets;
  if (a === 0x1f && b === 0x8b) throw new Error("The file is compressed. Unpack it first.");
  const isLittle = (a === 0xff && b === 0xfe) || (a !== 0 && b === 0);
  const isBig = (a === 0xfe && b === 0xff) || (a === 0 && b !== 0);
  const text = decoded(octets, isLittle ? "utf-16le" : isBig ? "utf-16be" : "utf-8");
  if (text.includes("\0")) throw new Error("The file is no text. Export the zone as a text file.");
  return text.replace(/\r\n?/g, "\n");
}

function decoded(octets: Uint8Array, encoding: string): string {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(octets);
  } catch {
    // Latin-1 or the like. A server would serve these very octets, so they become escapes.
    const text = Array.from(octets, (octet) => String.fromCharCode(octet)).join("");
    return text.replace(/\\\\|\\?([\x80-\xff])/g, (all, high?: string) =>
      high === undefined ? all : `\\${high.charCodeAt(0)}`,
    );
  }
}

const SOA_OWNER = /^([^\s;$]\S*)(?:[ \t]+(?:\d\w*|IN)){0,2}[ \t]+SOA\s/im;

/** The name that a file gives its zone; "" if it gives none. */
export function zoneNameOf(text: string): string {
  const soa = SOA_OWNER.exec(text);
  const origins = [...text.slice(0, soa?.index).matchAll(/^\$ORIGIN[ \t]+([^\s;]+)/gim)];
  const origin = (soa ? origins.at(-1) : origins[0])?.[1] ?? "";
  const owner = soa?.[1] ?? "@";
  const isWhole = owner.endsWith(".") || origin === "" || isSameName(owner, origin);
  const name = owner === "@" ? origin : isWhole ? owner : `${owner}.${origin.replace(/^\./, "")}`;
  return bareName(name);
}

export const hasSoa = (text: string): boolean => SOA_OWNER.test(text);

export const hasSignatures = (text: string): boolean => /^[^;"\n]*\sRRSIG\s/m.test(text);

interface Repair {
  /** Whether the file comes from where this is needed. */
  readonly applies?: RegExp;
  readonly edit: (text: string, zone: string) => string;
  /** Said if it has changed anything. */
  readonly note: string;
}

const CLOUDFLARE = /cf_tags=|\sSOA\s+\S+\.ns\.cloudflare\.com/;

/** What has a type, a TTL or an address may be a record, if a faulty one, and must not get lost. */
const LIKE_A_RECORD =
  /^\$|\s(IN|A|AAAA|ALIAS|CAA|[CD]NAME|MX|NS|PTR|SOA|SPF|SRV|TXT|TYPE\d+)\s|"|^\S*\s+(\S+\s+)?\d+\s|\d\.\d+\.\d+\.\d|::/i;

/** Text above the first directive or SOA becomes comments. */
function withoutTitle(text: string): string {
  const end = Math.min(
    ...[/^\$(ORIGIN|TTL)\s/im, SOA_OWNER].map((one) => one.exec(text)?.index ?? Infinity),
  );
  if (end === Infinity) return text;
  // The API of PowerDNS has the SOA anywhere, so the title ends with the first record.
  const lines = text.slice(0, end).split("\n");
  const first = lines.findIndex((line) => !/^\s*(;|#|\/\/)/.test(line) && LIKE_A_RECORD.test(line));
  const isTitle = (line: string, i: number) => (first < 0 || i < first) && /^\s*[^;\s]/.test(line);
  return (
    lines.map((line, i) => (isTitle(line, i) ? `;${line}` : line)).join("\n") + text.slice(end)
  );
}

const REPAIRS: readonly Repair[] = [
  { edit: withoutTitle, note: "The text above the first record is left out." },
  {
    edit: (text) => text.replace(/^([^;"\n]*?)\[AGE:\d+\]/gm, "$1"),
    note: "The ages of Windows DNS are left out: these records do not expire.",
  },
  {
    edit: (text) => text.replace(/^([^\s;\\]+)\.@(?=[ \t])/gm, "$1"),
    note: "Names that end in “.@” are taken as names in this zone.",
  },
  {
    edit: (text) => text.replace(/^\S+[ \t]+0[ \t]+ANY[ \t]+TSIG[ \t].*$/gm, ""),
    note: "The TSIG lines of the transfer are left out.",
  },
  {
    // Below the root, as BIND and PowerDNS write it, the name is whole without it.
    applies: /^(?![\s\S]*(^|\n)\$ORIGIN[ \t]+\.\s)/i,
    edit: (text, zone) =>
      text.replace(SOA_OWNER, (all, owner: string) =>
        /\..*[^.]$/.test(owner) && isSameName(owner, zone) ? all.replace(/\s/, ".$&") : all,
      ),
    note: "The name of the SOA gets its final dot.",
  },
  {
    applies: CLOUDFLARE,
    edit: (text) =>
      text.replace(/^(\S+[ \t]+)1([ \t]+IN[ \t])/gm, (_, head, tail) => `${head}300${tail}`),
    note: "Cloudflare writes the TTL “Auto” as 1. It becomes 300 seconds.",
  },
  {
    applies: CLOUDFLARE,
    edit: (text, zone) =>
      text.replace(/^((\S+)[ \t]+\d+[ \t]+IN[ \t]+)CNAME/gm, (all, head, owner) =>
        isSameName(owner, zone) ? `${head}ALIAS` : all,
      ),
    note: "The CNAME at the apex becomes an ALIAS.",
  },
  {
    edit: (text) =>
      text.replace(/^([^;"\n]*?)AWS[ \t]+ALIAS[ \t]+(A|AAAA)[ \t]+(\S+)[^;\n]*/gm, "$1IN ALIAS $3"),
    note: "Aliases of Route 53 become ALIAS records.",
  },
];

/** What such files say in comments, and a zone file cannot. */
const LOSSES: readonly (readonly [RegExp, string])[] = [
  [
    /^\s*; <<>> DiG(?![\s\S]*XFR size)/,
    "This output of dig lacks its end, so records may be missing.",
  ],
  [/^; disabled: /m, "Records that are disabled in PowerDNS are left out."],
  [/cf-proxied:true/, "Names that Cloudflare proxies will be answered with their own addresses."],
  [
    /; AWS routing=/,
    "Routing policies of Route 53 are not imported. Steer those names afterwards.",
  ],
];

/** The text to send, and what the person should know about it. */
export function repaired(given: string, zone: string): { text: string; notes: string[] } {
  let text = given;
  const notes: string[] = [];
  for (const { applies, edit, note } of REPAIRS) {
    const next = applies?.test(given) === false ? text : edit(text, zone);
    if (next !== text) notes.push(note);
    text = next;
  }
  return {
    text,
    notes: [...notes, ...LOSSES.flatMap(([sign, note]) => (sign.test(text) ? note : []))],
  };
}

interface Route53Set {
  readonly Name: string;
  readonly Type: string;
  readonly TTL?: number;
  readonly SetIdentifier?: string;
  readonly ResourceRecords?: readonly { readonly Value: string }[];
  readonly AliasTarget?: { readonly DNSName: string };
}

interface PowerDnsSet {
  readonly name: string;
  readonly type: string;
  readonly ttl: number;
  readonly records: readonly { readonly content: string; readonly disabled?: boolean }[];
}

function powerDnsLines({ name, type, ttl, records }: PowerDnsSet): string[] {
  return records.map(
    ({ content, disabled }) =>
      `${disabled ? "; disabled: " : ""}${name} ${ttl} IN ${type} ${content}`,
  );
}

/**
 * A zone of the API of PowerDNS, or the output of `aws route53 list-resource-record-sets`, as a zone file.
 * Other texts stay as they are.
 */
export function fromJson(text: string): string {
  if (!/^\s*\{/.test(text)) return text;
  try {
    const { ResourceRecordSets, NextToken, IsTruncated, rrsets } = JSON.parse(text);
    if (rrsets) return `${(rrsets as PowerDnsSet[]).flatMap(powerDnsLines).join("\n")}\n`;
    const lines = (ResourceRecordSets as Route53Set[]).flatMap(route53Lines);
    if (!NextToken && !IsTruncated) return `${lines.join("\n")}\n`;
  } catch {
    // Said below.
  }
  throw new Error(
    "This is neither a zone file nor a complete list of records of PowerDNS or Route 53.",
  );
}

function route53Lines(set: Route53Set): string[] {
  // Its escapes are octal, and its names absolute with or without the dot.
  const decimal = (text: string) =>
    text.replace(/\\\\|\\([0-3][0-7]{2})/g, (all, octal?: string) => {
      if (octal === undefined) return all;
      return octal === "052" ? "*" : `\\${String(Number.parseInt(octal, 8)).padStart(3, "0")}`;
    });
  const absolute = (text: string) => text.replace(/\.?$/, ".");
  const head = `${absolute(decimal(set.Name))} ${set.TTL ?? 60}`;
  const tail = set.SetIdentifier === undefined ? "" : " ; AWS routing=policy";
  if (set.AliasTarget)
    return [`${head} AWS ALIAS ${set.Type} ${absolute(set.AliasTarget.DNSName)}${tail}`];
  const endsInName = ["CNAME", "MX", "NS", "PTR", "SRV"].includes(set.Type);
  return set.ResourceRecords!.map(({ Value }) => {
    const data = decimal(Value);
    return `${head} IN ${set.Type} ${endsInName ? absolute(data) : data}${tail}`;
  });
}
