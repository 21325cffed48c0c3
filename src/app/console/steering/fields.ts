// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the form fields of the resource editor for each kind of steering resource, and converts
 * between their text and the resource's values. Only common keys have a field; the others are
 * edited as YAML.
 */
import { findKindFacts, listKindsWith } from "../../../base/common/probe.ts";
import { type SentKind, sentKinds } from "../../../base/common/probe-kinds.ts";
import { splitWords } from "../zones/words.ts";
import { isMapping, type Mapping, withValueAtPath } from "./difference.ts";
import type { Kind } from "./trial.ts";

export interface FieldRow {
  /** The key of the resource, as in azimuth.yaml. */
  readonly key: string;
  readonly label: string;
  /**
   * How the text is parsed. `list` is ids separated by commas, and `shares` is like `own 90, rented
   * 10`.
   */
  readonly type?: "number" | "list" | "shares";
  readonly hint?: string;
  /** The default that applies if the field is empty. It is shown as the placeholder. */
  readonly otherwise?: string;
  readonly isRequired?: boolean;
  /** The label of each allowed value. The first one is the default. */
  readonly choices?: Readonly<Record<string, string>>;
  /** The kind of resource whose ids are suggested. */
  readonly refers?: "pops" | "pools" | "probes" | "maps";
  /** Matches the paths of the errors that this field shows, in place of its key. */
  readonly owns?: RegExp;
  /** The kinds of probe that have this field; all if not given. */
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

const numberField = (key: string, label: string, otherwise: string, hint = ""): FieldRow => {
  return { key, label, type: "number", otherwise, hint };
};

/** The form offers these before the other kinds. */
const USUAL_KINDS: readonly SentKind[] = ["http", "https", "tcp", "tls", "icmp", "udp"];

/**
 * Lists the probe kinds that the form offers. Kinds without a label must be written as YAML, and so
 * must `file` and `command`, which need files.
 */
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
  // Steered names have their form in the view Zones.
  names: [],
  probes: [
    { key: "kind", label: "Kind", choices: listProbeChoices(), isRequired: true },
    limitToKinds(numberField("port", "Port", "", "If empty, 80, or 443 with TLS.")),
    limitToKinds({ key: "path", label: "Path", otherwise: "/" }),
    limitToKinds({ key: "host", label: "Host name", hint: "For the request and the certificate." }),
    limitToKinds({ key: "method", label: "Method", choices: { GET: "GET", HEAD: "HEAD" } }),
    limitToKinds({ key: "service", label: "Service" }),
    limitToKinds({ key: "send", label: "Text to send" }),
    limitToKinds({ key: "expect", label: "Expected text", hint: "The reply must contain it." }),
    { ...numberField("intervalMs", "Interval in ms", "3000"), kinds: sentKinds },
    {
      ...numberField("timeoutMs", "Time limit in ms", "", "If empty, it adapts to each endpoint."),
      kinds: sentKinds,
    },
    { ...numberField("retries", "Retries in a round", "2"), kinds: sentKinds },
    { ...numberField("fall", "Failed rounds until down", "1"), kinds: sentKinds },
    { ...numberField("rise", "Good rounds until up", "3"), kinds: sentKinds },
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
    numberField("answers", "Records in an answer", "1"),
    numberField("ttlSecs", "TTL in seconds", "300"),
    numberField("ttlDegradedSecs", "TTL after a failure", "60"),
    numberField("slowStartSecs", "Slow start in seconds", "60", "From recovery to full weight."),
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
    numberField("targetRatio", "Fill a POP up to", "0.7", "Fraction of its capacity, 0.05 to 1."),
    numberField(
      "minUpRatio",
      "Minimum healthy share",
      "0",
      "Below this, the next pool is preferred.",
    ),
    numberField("failoverDelaySecs", "Failover delay in seconds", "0"),
    numberField("failbackDelaySecs", "Failback delay in seconds", "0"),
  ],
  endpoints: [
    { key: "pop", label: "POP", refers: "pops", isRequired: true },
    { key: "v4", label: "IPv4 address" },
    { key: "v6", label: "IPv6 address" },
    { key: "host", label: "Host name", hint: "Clients get the addresses of this name." },
    { key: "target", label: "CNAME target" },
    numberField("weight", "Weight", "100", "0 makes it a standby."),
    numberField("capacity", "Capacity", "", "In the unit of its load."),
  ],
  pops: [
    { ...numberField("latitude", "Latitude", "", "Degrees; north is positive."), isRequired: true },
    {
      ...numberField("longitude", "Longitude", "", "Degrees; east is positive."),
      isRequired: true,
    },
    { key: "country", label: "Country", hint: "Two capitals, such as DE." },
    numberField("capacity", "Capacity", "", "In the unit of the load."),
    numberField("bias", "Bias in percent", "0", "50 halves its distance to clients."),
    numberField("costKm", "Extra distance in km", "0"),
  ],
};

/** The initial field values of a new resource. */
export const PROPOSED: Readonly<Partial<Record<Kind, Readonly<Record<string, string>>>>> = {
  probes: { kind: "http" },
  maps: { database: "builtin" },
};

/**
 * Returns the fields of a kind of resource. `probeKind` is the value of the key `kind`, which only
 * probes have.
 */
export function listResourceFields(kind: Kind, probeKind: unknown): readonly FieldRow[] {
  return FIELDS[kind].filter(({ kinds }) => kinds?.includes(String(probeKind)) ?? true);
}

/** Extra fields for a new pool, which needs an endpoint or a source. */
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
  return withValueAtPath(pool, ["endpoints", id || "main"], { pop, [key]: address });
}

/** The label of each key, for the review of a change. */
export const KEY_WORDS: ReadonlyMap<string, string> = new Map([
  ...Object.values(FIELDS).flatMap((rows) => rows.map(({ key, label }) => [key, label] as const)),
  ["match", "Rules by region"],
  ["pool", "Pool"],
  ["endpoints", "Endpoints"],
]);

/** Returns the text that a field shows, or null if the field cannot represent the value. */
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
  return parts.some((part) => typeof part === "object") ? null : parts.join(", ");
}

/** Text that is not a number is passed on unchanged, so that the server reports the error. */
const parseNumber = (text: string): number | string =>
  /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i.test(text) ? Number(text) : text;

function parseFieldText({ type }: FieldRow, text: string): unknown {
  if (text === "") return undefined;
  if (type === "number") return parseNumber(text);
  if (type === "list") return splitWords(text);
  if (type !== "shares") return text;

  // "own 90, rented: 10" becomes `{ own: 90, rented: 10 }`.
  const parts = text.split(",").filter((part) => part.trim() !== "");
  return Object.fromEntries(
    parts.map((part) => {
      const [id = "", ...share] = part.trim().split(/:?\s+/);
      return [id, parseNumber(share.join(""))];
    }),
  );
}

/**
 * Applies the typed texts to a resource. It changes only the keys whose text was edited. When the
 * kind of a probe was chosen, it also removes the keys that this kind does not have.
 */
export function applyTypedFields(
  kind: Kind,
  resource: Mapping,
  typed: Readonly<Record<string, string>>,
): Mapping {
  let value: unknown = resource;
  const shown = listResourceFields(kind, typed["kind"] ?? resource["kind"]);
  // For a field, undefined leaves its key alone, and "" removes it. The fields of other probe kinds
  // are hidden, and are cleared only if the user has chosen a kind.
  const hiddenFieldText = typed["kind"] === undefined ? undefined : "";

  for (const row of FIELDS[kind]) {
    const text = shown.includes(row) ? typed[row.key]?.trim() : hiddenFieldText;
    if (text === undefined || text === fieldText(row, resource)) continue;
    value = withValueAtPath(value, [row.key], parseFieldText(row, text));
    // `pools` replaces its short form `pool`.
    if (row.key === "pools") value = withValueAtPath(value, ["pool"], undefined);
  }
  return withFirstEndpoint(value, typed) as Mapping;
}
