// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of probes, and of the probe settings of pools and endpoints. The keys here are shared
 * by several kinds of probes, or stored with every probe. The others come from the plug-ins
 * (probe-row.ts).
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  findKindFacts,
  hasTls,
  listKindsWith,
  type ProbeKind,
  probeKinds,
} from "../../../base/common/probe.ts";
import { sentKinds } from "../../../base/common/probe-kinds.ts";
import {
  flag,
  hostField,
  integer,
  oneOf,
  optionalText,
  pathField,
  pattern,
  reference,
  text,
} from "../fields.ts";
import { ownKeys, probeRows } from "../gen/probe-rows.ts";
import { VERDICT_KEY_KINDS, verdictShape } from "./schema-verdicts.ts";

/** The most probes that one pool or endpoint may have. */
const PROBES_MAX = 16;

const status = integer({ min: 100, max: 599, doc: "A status code." });
const statusRange = pattern(
  /^[1-5]\d\d-[1-5]\d\d$/,
  "write a status code such as 200, or a range such as 200-399",
);

const statuses = z
  .array(z.union([status, statusRange]))
  .min(1)
  .max(100);
const port = (doc: string) => integer({ min: 1, max: 65_535, doc });
const sni = text({
  max: 255,
  doc: "TLS only: server name of the handshake, for which the certificate must be valid; `host` if not given.",
});

/** Values are checked by decode-probes.ts, which never quotes them. */
const headers = z.record(z.string(), z.union([z.string(), z.number()])).register(z.globalRegistry, {
  description: "HTTP and gRPC: additional headers, by name. They are not secret.",
  "x-type": "texts by name",
});

/** Text that a probe sends or expects. */
const octetText = (description: string) =>
  z.string().max(1024).register(z.globalRegistry, { description, "x-type": "text" });
const hex = (description: string) =>
  pattern(
    /^(?: *[0-9A-Fa-f]{2}){1,1024} *$/,
    "write up to 1024 pairs of hex digits, such as 0d 0a",
  ).register(z.globalRegistry, { description, "x-type": "hex digits" });

export const probeFields = deferStrictObject(() => ({
  kind: oneOf(probeKinds, describeKinds()),
  port: port(describePorts()).optional(),
  method: oneOf(
    ["GET", "HEAD"],
    "HTTP only: method of the request. HEAD spares the body, but some pages refuse it.",
  ).default("GET"),
  path: text({ max: 2048, doc: "HTTP only: path of the request." }).default("/"),
  /** `true` accepts any text here; decode-probes.ts checks it. */
  host: hostField(
    "HTTP, gRPC and TLS: Host header. With TLS, the certificate must be valid for this name. If empty, the endpoint's address is used. An endpoint with its own `host` is probed under that name. If this option is empty, an endpoint with a `target` is probed under the target's name.",
    true,
  ).default(""),
  sni: sni.optional(),
  forceHost: flag("Use `host` and `sni` even for endpoints that have a `host`.").optional(),
  headers: headers.optional(),
  headerFiles: z.record(z.string(), pathField("File.")).optional().register(z.globalRegistry, {
    description:
      "HTTP and gRPC: secret headers. Maps each header name to the file that contains its value.",
    "x-type": "paths by name",
  }),
  tokenFile: pathField("HTTP and gRPC: file with a bearer token.").optional(),
  trustedHosts: z.array(z.string().max(255)).max(64).optional().register(z.globalRegistry, {
    description:
      "Host names to which the secrets of `tokenFile` and `headerFiles` may be sent, such as `*.edge.example.org`. Endpoints with any other host name do not get them.",
    "x-type": "list of names",
  }),
  statuses: statuses.optional().meta({
    description:
      "HTTP only: accepted status codes and ranges, both ends included. If not given, redirects to the same host are followed, and the last status must be 200 to 299.",
    "x-type": "list of codes and ranges",
  }),
  send: octetText(
    "TCP, TLS and UDP: text to send. Write line ends as \\r\\n in double quotes.",
  ).optional(),
  sendHex: hex("Bytes to send, instead of `send`.").optional(),
  expect: octetText(
    "HTTP, TCP, TLS and UDP: text that the first 64 KiB of the body or answer must contain. If empty, any reply is accepted.",
  ).default(""),
  expectHex: hex(
    "TCP, TLS and UDP: bytes that the answer must contain, instead of `expect`.",
  ).optional(),
  ...makePluginFields(),
  service: optionalText({
    max: 255,
    doc: "gRPC only: name of the service to check. If empty, the whole server is checked.",
  }).default(""),
  verify: flag(
    "TLS only: require a valid certificate for `host` from a trusted authority.",
  ).default(true),
  ca: pathField(
    "TLS only: PEM file with the trusted authorities; those of the system and of Node.js if not given.",
  ).optional(),
  requestsPerConnection: integer({
    min: 1,
    max: 1000,
    doc: "HTTP and gRPC: number of requests on one connection. After that, and after each failure, a new one is opened.",
  }).default(10),
  intervalMs: integer({
    min: 100,
    max: 3_600_000,
    unit: "milliseconds",
    doc: "Interval between two rounds.",
  }).default(3000),
  timeoutMs: integer({
    min: 10,
    max: 60_000,
    unit: "milliseconds",
    doc: "Time limit of one attempt, including the connection. If not given, it adapts to each endpoint, up to 2,500.",
  }).optional(),
  retries: integer({
    min: 0,
    max: 10,
    doc: "Number of retries in a round after a failed attempt.",
  }).default(2),
  rise: integer({
    min: 1,
    max: 100,
    doc: "Number of successful rounds in a row after which the endpoint is up.",
  }).default(3),
  fall: integer({
    min: 1,
    max: 100,
    doc: "Number of failed rounds in a row after which the endpoint is down.",
  }).default(1),
  ...verdictShape,
  observe: flag("Only report the results. They have no effect on answers.").optional(),
  invert: flag("Pass if the check fails, and fail if it passes.").optional(),
})).meta({ description: "How to check whether an endpoint works." });

function describeKinds(): string {
  const summaries = probeRows.map(({ summary }) => summary);
  const sent = `${summaries.slice(0, -1).join(", ")} or ${summaries.at(-1)}`;
  return `Kind of probe: ${sent}. With \`push\`, \`file\` and \`command\` another program supplies the result.`;
}

/**
 * Builds the description of `port` from the default port of each kind of probe that this server
 * sends.
 */
function describePorts(): string {
  let defaults = "443 with TLS";
  let needs = "";
  for (const kind of sentKinds) {
    const facts = findKindFacts(kind)!;
    // A usual port needs no mention. 0 means that the kind has no default port.
    const isUsual = facts.port === 0 || facts.port === (hasTls(kind) ? 443 : 80);
    if (facts.needs?.flat().includes("port")) needs += ` \`${kind}\` needs one.`;
    else if (!isUsual) defaults += `, ${facts.port} for \`${kind}\``;
  }
  return `Port on the endpoint; if not given, ${defaults}, else 80.${needs}`;
}

/** The keys that probe plug-ins define, each with its schema. */
type OwnKeys = typeof ownKeys;
type OwnFields = { [Key in keyof OwnKeys]: z.ZodOptional<OwnKeys[Key]["schema"]> };

function makePluginFields(): OwnFields {
  const fields = Object.entries(ownKeys).map(([key, { schema }]) => [key, schema.optional()]);
  return Object.fromEntries(fields);
}

/** Faults about these keys are reported in this order. */
const KEYS_OF_SOME_KINDS = [
  "method",
  "path",
  "port",
  "host",
  "sni",
  "forceHost",
  "headers",
  "headerFiles",
  "tokenFile",
  "trustedHosts",
  "statuses",
  "send",
  "sendHex",
  "expect",
  "expectHex",
  ...(Object.keys(ownKeys) as (keyof OwnKeys)[]),
  "service",
  "verify",
  "ca",
  "requestsPerConnection",
] satisfies (keyof ProbeFields)[];

/** For each key that only some kinds of probes have, those kinds. */
export const PROBE_KEY_KINDS: Readonly<Record<string, readonly ProbeKind[]>> = {
  ...VERDICT_KEY_KINDS,
  invert: sentKinds,
  ...Object.fromEntries(KEYS_OF_SOME_KINDS.map((key) => [key, listKindsWith(key)])),
};

export const probesUpMinField = integer({
  min: 1,
  max: PROBES_MAX,
  doc: "Number of `probes` that must pass; all if not given. Probes with `observe` are ignored.",
}).optional();

const endpointProbeFields = deferStrictObject(() => ({
  host: hostField("Host header, instead of the endpoint's name or the probe's `host`.").optional(),
  sni: sni.optional(),
  port: port("The same as `probePort`.").optional(),
  path: text({ max: 2048, doc: "HTTP only: path of the request." }).optional(),
  headers: headers.optional(),
  statuses: statuses.optional().register(z.globalRegistry, {
    description: "HTTP only: accepted status codes and ranges.",
    "x-type": "list of codes and ranges",
  }),
})).register(z.globalRegistry, { description: "Settings of the probes for this endpoint." });

/** The keys of an endpoint that concern its probes. */
export const endpointProbeShape = {
  probe: endpointProbeFields.optional(),
  probes: z.array(reference("Id.")).max(PROBES_MAX).optional().register(z.globalRegistry, {
    description: "Probes of this endpoint, instead of those of the pool.",
    "x-type": "list of ids",
  }),
  probesUpMin: probesUpMinField,
};

export type ProbeFields = z.infer<typeof probeFields>;
export type EndpointProbeFields = z.infer<z.ZodObject<typeof endpointProbeShape>>;
