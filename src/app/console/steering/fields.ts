// SPDX-License-Identifier: Apache-2.0
/** The common keys of each kind of resource as fields of a form. All other keys are edited as text. */
import { findKindFacts, listKindsWith } from "../../../base/common/probe.ts";
import { type SentKind, sentKinds } from "../../../base/common/probe-kinds.ts";
import { wordsOf } from "../zones/words.ts";
import { isMapping, type Mapping, withPart } from "./difference.ts";
import type { Kind } from "./trial.ts";

export interface FieldRow {
  readonly key: string;
  readonly label: string;
  /** `list`: ids with commas between them. `shares`: `own 90, rented 10`. */
  readonly type?: "number" | "list" | "shares";
  readonly hint?: string;
  /** What counts if it is left empty. */
  readonly otherwise?: string;
  readonly isRequired?: boolean;
  /** Values with their words. The first one is the default. */
  readonly choices?: Readonly<Record<string, string>>;
  /** The kind whose ids are suggested. */
  readonly refers?: "pops" | "pools" | "probes" | "maps";
  /** The errors that it shows, if not those about its key. */
  readonly owns?: RegExp;
  /** The kinds of probes that have it; all if not given. */
  readonly kinds?: readonly string[];
}

export const PICKERS = {
  rendezvous: "the same for a client network",
  wrr: "in turn, by weight",
  random: "at random, by weight",
  independent: "each independently, by weight",
  all: "all of them",
  name: "the same few for a name",
} as const;

export const ALL_DOWN = {
  all: "answer as if all were up",
  none: "answer with no data",
  servfail: "answer with SERVFAIL",
} as const;

const number = (key: string, label: string, otherwise: string, hint = ""): FieldRow => {
  return { key, label, type: "number", otherwise, hint };
};

/** The form offers these before the other kinds. */
const USUAL_KINDS: readonly SentKind[] = ["http", "https", "tcp", "tls", "icmp", "udp"];

/** Kinds without a label are written as text, and so are `file` and `command`, which need files. */
function listProbeChoices(): Record<string, string> {
  const choices: Record<string, string> = {};
  for (const kind of [...USUAL_KINDS, ...sentKinds]) {
    const label = findKindFacts(kind)?.label;
    if (label !== undefined) choices[kind] = label;
  }
  return { ...choices, push: "verdicts by API" };
}

const limitToKinds = (row: FieldRow): FieldRow => ({ ...row, kinds: listKindsWith(row.key) });

export const FIELDS: Readonly<Record<Kind, readonly FieldRow[]>> = {
  // The view Zones has their form.
  names: [],
  probes: [
    { key: "kind", label: "Kind", choices: listProbeChoices(), isRequired: true },
    limitToKinds(number("port", "Port", "", "If empty, 80, or 443 with TLS.")),
    limitToKinds({ key: "path", label: "Path", otherwise: "/" }),
    limitToKinds({ key: "host", label: "Host name", hint: "For the request and the certificate." }),
    limitToKinds({ key: "method", label: "Method", choices: { HEAD: "HEAD", GET: "GET" } }),
    limitToKinds({ key: "service", label: "Service" }),
    limitToKinds({ key: "send", label: "Text to send" }),
    limitToKinds({ key: "expect", label: "Expected text", hint: "The reply must contain it." }),
    { ...number("intervalMs", "Interval in ms", "3000"), kinds: sentKinds },
    { ...number("timeoutMs", "Time limit in ms", "500", "Of one attempt."), kinds: sentKinds },
    { ...number("retries", "Retries in a round", "2"), kinds: sentKinds },
    { ...number("fall", "Failed rounds until down", "1"), kinds: sentKinds },
    { ...number("rise", "Good rounds until up", "3"), kinds: sentKinds },
  ],
  maps: [
    {
      key: "database",
      label: "Database",
      hint: "builtin knows countries and large states. Without a database, clients are not located.",
    },
    {
      key: "default",
      label: "Place of unknown clients",
      hint: "Such as EU or NA/US. If empty, they get any POP.",
    },
  ],
  policies: [
    {
      key: "pools",
      label: "Pools",
      type: "list",
      refers: "pools",
      owns: /^pools?($|\.)/,
      hint: "In failover order, with commas.",
    },
    {
      key: "shares",
      label: "Shares",
      type: "shares",
      hint: "Instead of Pools, such as: own 90, rented 10",
    },
    {
      key: "overflow",
      label: "Overflow",
      type: "list",
      refers: "pools",
      hint: "Takes clients when a share is full.",
    },
    { key: "map", label: "Map", refers: "maps", hint: "Not needed if there is only one." },
    {
      key: "order",
      label: "Clients go to",
      choices: { nearest: "the nearest POP", weight: "all endpoints, by weight" },
    },
    { key: "picker", label: "Choice of endpoint", choices: PICKERS },
    number("answers", "Records in an answer", "1"),
    number("ttlSecs", "TTL in seconds", "300"),
    number("ttlDegradedSecs", "TTL after a failure", "60"),
    number("slowStartSecs", "Slow start in seconds", "60", "From recovery to full weight."),
    { key: "allDown", label: "If all are down", choices: ALL_DOWN },
  ],
  pools: [
    {
      key: "probes",
      label: "Probes",
      type: "list",
      refers: "probes",
      hint: "Without any, endpoints count as up.",
    },
    {
      key: "load",
      label: "Load reports",
      hint: "An id from the section loads of the configuration.",
    },
    { key: "discover", label: "Sources", type: "list", hint: "Sources add endpoints to the pool." },
    number("targetRatio", "Fill a POP up to", "0.7", "Fraction of its capacity, 0.05 to 1."),
    number("minUpRatio", "Minimum healthy share", "0", "Below this, the next pool is preferred."),
    number("failoverDelaySecs", "Failover delay in seconds", "0"),
    number("failbackDelaySecs", "Failback delay in seconds", "0"),
  ],
  endpoints: [
    { key: "pop", label: "POP", refers: "pops", isRequired: true },
    { key: "v4", label: "IPv4 address" },
    { key: "v6", label: "IPv6 address" },
    { key: "host", label: "Host name", hint: "Clients get the addresses of this name." },
    { key: "target", label: "CNAME target" },
    number("weight", "Weight", "100", "0 makes it a standby."),
    number("capacity", "Capacity", "", "In the unit of its load."),
  ],
  pops: [
    { ...number("latitude", "Latitude", "", "Degrees; north is positive."), isRequired: true },
    { ...number("longitude", "Longitude", "", "Degrees; east is positive."), isRequired: true },
    { key: "country", label: "Country", hint: "Two capitals, such as DE." },
    number("capacity", "Capacity", "", "In the unit of the load."),
    number("bias", "Bias in percent", "0", "50 halves its distance to clients."),
    number("costKm", "Extra distance in km", "0"),
  ],
};

/** What the form of a new resource has at first. */
export const PROPOSED: Readonly<Partial<Record<Kind, Readonly<Record<string, string>>>>> = {
  probes: { kind: "http" },
  maps: { database: "builtin" },
};

/** `probeKind`: the value of the key `kind`, which only probes have. */
export function rowsOf(kind: Kind, probeKind: unknown): readonly FieldRow[] {
  return FIELDS[kind].filter(({ kinds }) => kinds?.includes(String(probeKind)) ?? true);
}

/** A new pool needs an endpoint or a source. */
export const FIRST_ENDPOINT: readonly FieldRow[] = [
  { key: "firstId", label: "First endpoint", otherwise: "main", owns: /^endpoints(\.[^.]+)?$/ },
  { key: "firstPop", label: "Its POP", refers: "pops", owns: /^endpoints\..+\.pop$/ },
  {
    key: "firstAddress",
    label: "Its address or host name",
    owns: /^endpoints\..+\.(v4|v6|host)$/,
  },
];

function withFirstEndpoint(pool: unknown, typed: Readonly<Record<string, string>>): unknown {
  const [id, pop, address] = FIRST_ENDPOINT.map(({ key }) => typed[key]?.trim() ?? "");
  if (!id && !pop && !address) return pool;
  const key = address!.includes(":") ? "v6" : /^[\d.]*$/.test(address!) ? "v4" : "host";
  return withPart(pool, ["endpoints", id || "main"], { pop, [key]: address });
}

export const KEY_WORDS: ReadonlyMap<string, string> = new Map([
  ...Object.values(FIELDS).flatMap((rows) => rows.map(({ key, label }) => [key, label] as const)),
  ["match", "Rules by region"],
  ["pool", "Pool"],
  ["endpoints", "Endpoints"],
]);

/** What a field shows; null if the value has a form that the field cannot hold. */
export function fieldText({ key, type, choices }: FieldRow, resource: Mapping): string | null {
  // `pool` is short for a list of one.
  const value = resource[key] ?? (key === "pools" ? resource["pool"] : undefined);
  if (value === undefined) return "";
  if (choices && !Object.hasOwn(choices, String(value))) return null;
  if (type === "shares" && isMapping(value)) {
    return Object.entries(value)
      .map(([id, share]) => `${id} ${share}`)
      .join(", ");
  }
  const parts = type === "list" ? [value].flat() : [value];
  return parts.some((one) => typeof one === "object") ? null : parts.join(", ");
}

/** Text that is no number is left for the server to refuse, with its words. */
const numberOf = (text: string): number | string =>
  /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i.test(text) ? Number(text) : text;

function typedValue({ type }: FieldRow, text: string): unknown {
  if (text === "") return undefined;
  if (type === "number") return numberOf(text);
  if (type === "list") return wordsOf(text);
  if (type !== "shares") return text;
  const parts = text.split(",").filter((one) => one.trim() !== "");
  return Object.fromEntries(
    parts.map((part) => {
      const [id = "", ...share] = part.trim().split(/:?\s+/);
      return [id, numberOf(share.join(""))];
    }),
  );
}

/** Only the keys whose text was changed are touched, and those that a probe of another kind does not have. */
export function withTyped(
  kind: Kind,
  resource: Mapping,
  typed: Readonly<Record<string, string>>,
): Mapping {
  let value: unknown = resource;
  const shown = rowsOf(kind, typed["kind"] ?? resource["kind"]);
  const hidden = typed["kind"] === undefined ? undefined : "";
  for (const row of FIELDS[kind]) {
    const text = shown.includes(row) ? typed[row.key]?.trim() : hidden;
    if (text === undefined || text === fieldText(row, resource)) continue;
    value = withPart(value, [row.key], typedValue(row, text));
    if (row.key === "pools") value = withPart(value, ["pool"], undefined);
  }
  return withFirstEndpoint(value, typed) as Mapping;
}
