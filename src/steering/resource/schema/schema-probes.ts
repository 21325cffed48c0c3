// SPDX-License-Identifier: Apache-2.0
/** The schema of probes, and of what pools and endpoints set about them. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { type ProbeKind, probeKinds } from "../../../base/common/probe.ts";
import {
  flag,
  hostField,
  integer,
  nameField,
  oneOf,
  optionalText,
  pathField,
  pattern,
  reference,
  text,
} from "../fields.ts";
import { VERDICT_KEY_KINDS, verdictShape } from "./schema-verdicts.ts";

/** Of one pool or endpoint. */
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

const scalar = z.union([z.string().max(255), z.number(), z.boolean(), z.null()]);
const bound = (description: string) => z.number().register(z.globalRegistry, { description });

const json = deferStrictObject(() => ({
  path: text({ max: 255, doc: "Path of the field, such as `status` or `checks.0.ok`." }),
  equals: scalar.optional().register(z.globalRegistry, {
    description: "Value that the field must have. The JSON type must match too.",
    "x-type": "text, number, true, false or null",
  }),
  oneOf: z.array(scalar).min(1).max(32).optional().register(z.globalRegistry, {
    description: "Accepted values of the field.",
    "x-type": "list of values",
  }),
  min: bound("Smallest accepted value of the field.").optional(),
  max: bound("Largest accepted value of the field.").optional(),
})).register(z.globalRegistry, {
  description:
    "HTTP only: a field that the response must contain. The body must be JSON of at most 64 KiB.",
});

const octetText = (description: string) =>
  z.string().max(1024).register(z.globalRegistry, { description, "x-type": "text" });
const hex = (description: string) =>
  pattern(
    /^(?: *[0-9A-Fa-f]{2}){1,1024} *$/,
    "write up to 1024 pairs of hex digits, such as 0d 0a",
  ).register(z.globalRegistry, { description, "x-type": "hex digits" });

const query = deferStrictObject(() => ({
  name: nameField("Name to ask for."),
  type: text({ max: 16, doc: "Record type to ask for." }).default("A"),
  rcodes: z
    .array(z.string().max(16))
    .min(1)
    .max(16)
    .default(["NOERROR"])
    .register(z.globalRegistry, {
      description: "Accepted response codes, such as NOERROR and NXDOMAIN.",
      "x-type": "list of codes",
    }),
  data: z.array(z.string().min(1).max(1024)).max(16).default([]).register(z.globalRegistry, {
    description:
      "Records that the answer must all contain, written as in a zone file but with fully qualified names.",
    "x-type": "list of record data",
  }),
  recurse: flag("Request recursion, which is needed to probe a resolver.").default(true),
  tcp: flag("Ask over TCP. Otherwise TCP is used only after a truncated answer.").default(false),
})).register(z.globalRegistry, {
  description: "DNS only: the query, and the answer that it must get.",
});

export const probeFields = deferStrictObject(() => ({
  kind: oneOf(
    probeKinds,
    "Kind of probe: an HTTP request, a gRPC health check, a connection over TCP or TLS, a datagram, a DNS query or a ping. With `push`, `file` and `command` another program supplies the result.",
  ),
  port: port(
    "Port on the endpoint; if not given, 443 with TLS, 53 for `dns`, else 80. `udp` needs one.",
  ).optional(),
  method: oneOf(
    ["HEAD", "GET"],
    "HTTP only: method of the request. It is GET if `expect` or `json` is given. Some pages refuse HEAD.",
  ).default("HEAD"),
  path: text({ max: 2048, doc: "HTTP only: path of the request." }).default("/"),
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
  statuses: statuses.default(["200-399"]).meta({
    description: "HTTP only: accepted status codes and ranges, both ends included.",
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
  query: query.optional(),
  json: json.optional(),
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
    doc: "Time limit of one attempt, including the connection.",
  }).default(500),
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
})).meta({ description: "How to check whether an endpoint works." });

const HTTP = ["http", "https"] as const;
const REQUESTS = [...HTTP, "grpc", "grpcs"] as const;
const TLS = ["https", "grpcs", "tls"] as const;
const DIALOGUES = ["tcp", "tls", "udp"] as const;

/** Keys of a probe that only some kinds have. */
export const PROBE_KEY_KINDS: Readonly<Record<string, readonly ProbeKind[]>> = {
  ...VERDICT_KEY_KINDS,
  method: HTTP,
  path: HTTP,
  port: [...REQUESTS, ...DIALOGUES, "dns"],
  host: [...REQUESTS, "tls"],
  sni: TLS,
  forceHost: [...REQUESTS, "tls"],
  headers: REQUESTS,
  headerFiles: REQUESTS,
  tokenFile: REQUESTS,
  trustedHosts: REQUESTS,
  statuses: HTTP,
  send: DIALOGUES,
  sendHex: DIALOGUES,
  expect: [...HTTP, ...DIALOGUES],
  expectHex: DIALOGUES,
  query: ["dns"],
  json: HTTP,
  service: ["grpc", "grpcs"],
  verify: TLS,
  ca: TLS,
  requestsPerConnection: REQUESTS,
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

/** Keys of an endpoint. */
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
