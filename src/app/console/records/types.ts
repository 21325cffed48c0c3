// SPDX-License-Identifier: Apache-2.0
/** The fields of each type of record: from the data of a zone file to a form, and back. */
import { secondsOf, secondsText, targetName, type Wrong } from "./names.ts";
import { plainText, quotedText } from "./strings.ts";

export interface Part {
  /** Types that share a key keep what was typed when the type changes. */
  readonly key: string;
  readonly label: string;
  readonly width: "narrow" | "wide" | "lines";
  /** What a new record has. */
  readonly initial?: string;
  readonly example?: string;
  readonly suggestions?: readonly string[];
  readonly isOptional?: true;
  readonly read: (typed: string, zone: string) => string | Wrong;
  readonly show?: (data: string) => string;
}

function plain(key: string, label: string, example = ""): Part {
  return { key, label, width: "wide", example, read: (typed) => typed };
}

function number(key: string, label: string, initial = "", max = 65_535): Part {
  const wrong = { wrong: `Write a number from 0 to ${max}.` };
  const read = (typed: string) => (/^\d+$/.test(typed) && Number(typed) <= max ? typed : wrong);
  return { key, label, width: "narrow", initial, read };
}

function host(label: string, example: string, key = "target"): Part {
  return { key, label, width: "wide", example, read: targetName };
}

function time(label: string): Part {
  const read = (typed: string) => {
    const secs = secondsOf(typed);
    return typeof secs === "number" ? String(secs) : secs;
  };
  return { key: label, label, width: "narrow", read, show: (data) => secondsText(Number(data)) };
}

function text(label: string, example: string, isSplit: boolean): Part {
  return {
    ...plain("text", label, example),
    width: isSplit ? "lines" : "wide",
    read: (typed) => quotedText(typed, isSplit),
    show: (data) => plainText(data, isSplit),
  };
}

/** RFC 1035 §8: the local part is one label. */
const contact: Part = {
  ...host("Contact", "hostmaster@example.org", "contact"),
  read: (typed, zone) =>
    targetName(
      typed.replace(/^([^@\\]+)@(?=.)/, (_, local: string) => `${local.replaceAll(".", "\\.")}.`),
      zone,
    ),
};

const service: readonly Part[] = [
  number("order", "Priority", "1"),
  { ...host("Target", "cdn.example.net", "service"), initial: "." },
  { ...plain("parameters", "Parameters", "alpn=h2,h3 ipv4hint=auto"), isOptional: true },
];

const PARTS: Readonly<Record<string, readonly Part[]>> = {
  A: [plain("address", "IPv4 address", "192.0.2.1")],
  AAAA: [plain("address", "IPv6 address", "2001:db8::1")],
  ALIAS: [host("Target", "app.example.net")],
  CAA: [
    number("flags", "Flags", "0", 255),
    {
      ...plain("tag", "Tag"),
      width: "narrow",
      initial: "issue",
      suggestions: ["issue", "issuewild", "issuemail", "iodef"],
      read: (typed) => (/^[a-z\d]+$/i.test(typed) ? typed : { wrong: "Write one word." }),
    },
    text("Value", "letsencrypt.org", false),
  ],
  CNAME: [host("Target", "www, or app.example.net")],
  HTTPS: service,
  MX: [number("priority", "Priority", "10"), host("Mail server", "mail, or mx.example.net")],
  NS: [host("Name server", "ns1.example.net")],
  PTR: [host("Target", "host.example.net")],
  SOA: [
    host("Primary server", "ns1"),
    contact,
    number("serial", "Serial", "1", 2 ** 32 - 1),
    time("Refresh"),
    time("Retry"),
    time("Expire"),
    time("Negative TTL"),
  ],
  SRV: [
    number("priority", "Priority", "10"),
    number("weight", "Weight", "0"),
    number("port", "Port"),
    host("Target", "sip, or sip.example.net"),
  ],
  SVCB: service,
  TXT: [text("Text", "v=spf1 mx -all", true)],
};

const AS_IN_FILE: readonly Part[] = [
  { ...plain("data", "Data, as in a zone file"), read: (typed) => typed.replace(/\s*\n\s*/g, " ") },
];

export const TYPES: readonly string[] = [
  ...Object.keys(PARTS),
  "DNAME",
  "DS",
  "LOC",
  "NAPTR",
  "SSHFP",
  "TLSA",
  "URI",
].sort();

/** A name has one record of these. */
export const isSingle = (type: string): boolean => /^(ALIAS|CNAME|DNAME|SOA)$/.test(type);

/** One record in a form. */
export interface Value {
  readonly id: number;
  /** By the keys of the parts. */
  readonly typed: Readonly<Record<string, string>>;
  /** Its data until somebody types: it then stays the same to the byte. */
  readonly kept?: { readonly type: string; readonly data: string };
  /** Of data in the form of RFC 3597, which fits no fields. */
  readonly isOpaque?: boolean;
}

export function partsOf(type: string, { isOpaque }: Pick<Value, "isOpaque">): readonly Part[] {
  return (!isOpaque && Object.hasOwn(PARTS, type) && PARTS[type]) || AS_IN_FILE;
}

export const typedIn = ({ typed }: Value, part: Part): string =>
  typed[part.key] ?? part.initial ?? "";

let lastId = 0;

export function newValue(): Value {
  lastId += 1;
  return { id: lastId, typed: {} };
}

export function valueOfData(type: string, data: string): Value {
  const isOpaque = data.startsWith("\\# ");
  const parts = partsOf(type, { isOpaque });
  const words = data.split(" ");
  const entries = parts.map(({ key, show = String }, i) => [
    key,
    show(i === parts.length - 1 ? words.slice(i).join(" ") : (words[i] ?? "")),
  ]);
  return { ...newValue(), typed: Object.fromEntries(entries), kept: { type, data }, isOpaque };
}

export function isBlank(type: string, value: Value): boolean {
  return partsOf(type, value).every(({ key }) => (value.typed[key] ?? "").trim() === "");
}

/** The data for the API, or what is wrong with each part, by its key. */
export function dataOf(type: string, value: Value, zone: string): string | Map<string, string> {
  if (value.kept?.type === type) return value.kept.data;
  const wrong = new Map<string, string>();
  const words = partsOf(type, value).map((part) => {
    const typed = typedIn(value, part).trim();
    const blank = part.isOptional ? "" : { wrong: "This field is required." };
    const read = typed === "" ? blank : part.read(typed, zone);
    if (typeof read !== "string") wrong.set(part.key, read.wrong);
    return read;
  });
  return wrong.size > 0 ? wrong : words.join(" ").trim();
}
