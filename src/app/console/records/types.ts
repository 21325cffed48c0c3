// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the form fields of each record type, such as priority and mail server for MX. It converts
 * between those fields and the record's data in zone file syntax.
 */
import { type InputError, parseTypedSeconds, parseTypedTarget, secondsText } from "./names.ts";
import { plainText, quotedText } from "./strings.ts";

/** One field of a record's data. */
export interface Part {
  /** Types that share a key keep what was typed when the type changes. */
  readonly key: string;
  readonly label: string;
  readonly width: "narrow" | "wide" | "lines";
  /** The initial text in a new record. */
  readonly initial?: string;
  readonly example?: string;
  readonly suggestions?: readonly string[];
  readonly isOptional?: true;
  /** Checks the typed text, and converts it to zone file syntax. */
  readonly read: (typed: string, zone: string) => string | InputError;
  /** The reverse of `read`. */
  readonly show?: (data: string) => string;
}

function plainPart(key: string, label: string, example = ""): Part {
  return { key, label, width: "wide", example, read: (typed) => typed };
}

function numberPart(key: string, label: string, initial = "", max = 65_535): Part {
  const wrong = { wrong: `Write a number from 0 to ${max}.` };
  const read = (typed: string) => (/^\d+$/.test(typed) && Number(typed) <= max ? typed : wrong);
  return { key, label, width: "narrow", initial, read };
}

function hostPart(label: string, example: string, key = "target"): Part {
  return { key, label, width: "wide", example, read: parseTypedTarget };
}

function durationPart(label: string): Part {
  const read = (typed: string) => {
    const secs = parseTypedSeconds(typed);
    return typeof secs === "number" ? String(secs) : secs;
  };
  return { key: label, label, width: "narrow", read, show: (data) => secondsText(Number(data)) };
}

/** With `isSplit`, a long text is split into strings of 255 octets, as TXT allows. */
function textPart(label: string, example: string, isSplit: boolean): Part {
  return {
    ...plainPart("text", label, example),
    width: isSplit ? "lines" : "wide",
    read: (typed) => quotedText(typed, isSplit),
    show: (data) => plainText(data, isSplit),
  };
}

/**
 * The contact of a SOA may be typed as a mail address. Its local part becomes one label (RFC 1035
 * §8): `a.b@example.org` becomes `a\.b.example.org`.
 */
const contact: Part = {
  ...hostPart("Contact", "hostmaster@example.org", "contact"),
  read: (typed, zone) =>
    parseTypedTarget(
      typed.replace(/^([^@\\]+)@(?=.)/, (_, local: string) => `${local.replaceAll(".", "\\.")}.`),
      zone,
    ),
};

const serviceParts: readonly Part[] = [
  numberPart("order", "Priority", "1"),
  { ...hostPart("Target", "cdn.example.net", "service"), initial: "." },
  { ...plainPart("parameters", "Parameters", "alpn=h2,h3 ipv4hint=auto"), isOptional: true },
];

const PARTS_BY_TYPE: Readonly<Record<string, readonly Part[]>> = {
  A: [plainPart("address", "IPv4 address", "192.0.2.1")],
  AAAA: [plainPart("address", "IPv6 address", "2001:db8::1")],
  ALIAS: [hostPart("Target", "app.example.net")],
  CAA: [
    numberPart("flags", "Flags", "0", 255),
    {
      ...plainPart("tag", "Tag"),
      width: "narrow",
      initial: "issue",
      suggestions: ["issue", "issuewild", "issuemail", "iodef"],
      read: (typed) => (/^[a-z\d]+$/i.test(typed) ? typed : { wrong: "Write one word." }),
    },
    textPart("Value", "letsencrypt.org", false),
  ],
  CNAME: [hostPart("Target", "www, or app.example.net")],
  HTTPS: serviceParts,
  MX: [
    numberPart("priority", "Priority", "10"),
    hostPart("Mail server", "mail, or mx.example.net"),
  ],
  NS: [hostPart("Name server", "ns1.example.net")],
  PTR: [hostPart("Target", "host.example.net")],
  SOA: [
    hostPart("Primary server", "ns1"),
    contact,
    numberPart("serial", "Serial", "1", 2 ** 32 - 1),
    durationPart("Refresh"),
    durationPart("Retry"),
    durationPart("Expire"),
    durationPart("Negative TTL"),
  ],
  SRV: [
    numberPart("priority", "Priority", "10"),
    numberPart("weight", "Weight", "0"),
    numberPart("port", "Port"),
    hostPart("Target", "sip, or sip.example.net"),
  ],
  SVCB: serviceParts,
  TXT: [textPart("Text", "v=spf1 mx -all", true)],
};

const AS_IN_FILE: readonly Part[] = [
  {
    ...plainPart("data", "Data, as in a zone file"),
    read: (typed) => typed.replace(/\s*\n\s*/g, " "),
  },
];

export const TYPES: readonly string[] = [
  ...Object.keys(PARTS_BY_TYPE),
  "DNAME",
  "DS",
  "LOC",
  "NAPTR",
  "SSHFP",
  "TLSA",
  "URI",
].sort();

/** Whether a name can have only one record of this type. */
export const isSingle = (type: string): boolean => /^(ALIAS|CNAME|DNAME|SOA)$/.test(type);

/** One record in a form. */
export interface Value {
  readonly id: number;
  /** The typed text, by the key of each part. */
  readonly typed: Readonly<Record<string, string>>;
  /**
   * The original data, kept until the user types, so that an untouched record stays exactly the
   * same.
   */
  readonly kept?: { readonly type: string; readonly data: string };
  /** True for data in the generic form of RFC 3597, which fits no fields. */
  readonly isOpaque?: boolean;
}

export function listRecordParts(
  type: string,
  { isOpaque }: Pick<Value, "isOpaque">,
): readonly Part[] {
  return (!isOpaque && Object.hasOwn(PARTS_BY_TYPE, type) && PARTS_BY_TYPE[type]) || AS_IN_FILE;
}

export const typedTextOfPart = ({ typed }: Value, part: Part): string =>
  typed[part.key] ?? part.initial ?? "";

let lastId = 0;

export function createBlankRecordValue(): Value {
  lastId += 1;
  return { id: lastId, typed: {} };
}

/** Splits a record's data into its fields. The last field takes all remaining words. */
export function rdataToFormValue(type: string, data: string): Value {
  const isOpaque = data.startsWith("\\# ");
  const parts = listRecordParts(type, { isOpaque });
  const words = data.split(" ");
  const entries = parts.map(({ key, show = String }, i) => [
    key,
    show(i === parts.length - 1 ? words.slice(i).join(" ") : (words[i] ?? "")),
  ]);
  return {
    ...createBlankRecordValue(),
    typed: Object.fromEntries(entries),
    kept: { type, data },
    isOpaque,
  };
}

export function isBlank(type: string, value: Value): boolean {
  return listRecordParts(type, value).every(({ key }) => (value.typed[key] ?? "").trim() === "");
}

/** Returns the record's data for the API, or else the errors by the key of each part. */
export function formValueToRdata(
  type: string,
  value: Value,
  zone: string,
): string | Map<string, string> {
  if (value.kept?.type === type) return value.kept.data;

  const errors = new Map<string, string>();
  const words = listRecordParts(type, value).map((part) => {
    const typed = typedTextOfPart(value, part).trim();
    const blank = part.isOptional ? "" : { wrong: "This field is required." };
    const parsed = typed === "" ? blank : part.read(typed, zone);
    if (typeof parsed !== "string") errors.set(part.key, parsed.wrong);
    return parsed;
  });

  return errors.size > 0 ? errors : words.join(" ").trim();
}
