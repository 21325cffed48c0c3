// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes and validates a row of `probes`, and the probe settings that an endpoint overrides. A
 * fault never quotes the value of a header, which may be a secret.
 */

import { type Fault, fault } from "../../../base/common/faults.ts";
import {
  ADAPTIVE_TIMEOUT_MS_MAX,
  type EndpointProbe,
  findKindFacts,
  hasHeaders,
  isOutside,
  type ProbeSettings,
  type SecretHeader,
} from "../../../base/common/probe.ts";
import { ownKeys, probeRows } from "../gen/probe-rows.ts";
import { asciiAuthority, asciiHost } from "../host.ts";
import { type Path, type PlaceOf, valueAt } from "../place.ts";
import type { Report } from "../probe-row.ts";
import {
  type EndpointProbeFields,
  PROBE_KEY_KINDS,
  type ProbeFields,
} from "../schema/schema-probes.ts";
import { decodeVerdictKeys } from "../schema/schema-verdicts.ts";
import type { Endpoint, Probe } from "../types.ts";

interface Findings {
  readonly placeOf: PlaceOf;
  /** Findings are added here. */
  readonly faults: Fault[];
}

interface ProbeContext extends Findings {
  /** The document as written, to tell a written key from a default. */
  readonly raw: unknown;
  readonly resolvePath: (path: string) => string;
}

/** Returns a function that adds a fault at a path relative to `path`. */
function createReporter(path: Path, { placeOf, faults }: Findings): Report {
  return (key, subPath, detail) =>
    void faults.push(fault(key, placeOf([...path, ...subPath]), detail));
}

export function decodeProbe(id: string, fields: ProbeFields, context: ProbeContext): Probe {
  const { kind, sni, headers, trustedHosts, file, maxAgeSecs, otherwise, command } = fields;
  // What is known of this kind of probe, such as its default port and the keys that it needs.
  const facts = findKindFacts(kind);
  const report = createReporter(["probes", id], context);
  const isWritten = (key: string) => valueAt(context.raw, ["probes", id, key]) !== undefined;

  checkExclusiveKeys(fields, isWritten, report);
  const statuses = decodeStatuses(fields.statuses ?? [], report);
  const host = decodeHost(fields, report);

  // Each entry of `needs` lists alternatives, one of which must be written.
  for (const keys of facts?.needs ?? []) {
    if (keys.some(isWritten)) continue;
    report("CONFIG_KEY_MISSING", ["kind"], `a ${kind} probe needs ${keys.join(" or ")}`);
  }

  const secrets = decodeSecrets(fields, context.resolvePath, report);
  return {
    id,
    ...pickPlainFields(fields),
    timeoutMs: fields.timeoutMs ?? ADAPTIVE_TIMEOUT_MS_MAX,
    ...(fields.timeoutMs === undefined && !isOutside(kind) && { adaptsTimeout: true }),
    ...decodeVerdictKeys(
      { kind, file, maxAgeSecs, otherwise, command },
      { ...context, isWritten, report },
    ),
    statuses,
    host,
    port: fields.port ?? facts?.port ?? 80,
    ca: fields.ca === undefined ? "" : context.resolvePath(fields.ca),
    ...(sni !== undefined && { sni: decodeName(sni, ["sni"], report) }),
    ...(headers && { headers: decodeHeaders(headers, report) }),
    ...(secrets.length > 0 && { secrets }),
    ...(trustedHosts && { trustedHosts: decodePatterns(trustedHosts, report) }),
    ...decodePluginKeys(fields, report),
    ...decodeDialogue(fields, report),
  };
}

/** The fields that need no decoding. */
function pickPlainFields(fields: ProbeFields) {
  const { sni, headers, trustedHosts, file, maxAgeSecs, otherwise, command, ...rest } = fields;
  const {
    headerFiles: _files,
    tokenFile: _token,
    send: _send,
    sendHex: _hex,
    expectHex: _wanted,
    ...plain
  } = rest;
  // Keys of plug-ins are removed and added last, decoded, because digests of the probe depend on
  // the order of keys.
  for (const key of Object.keys(ownKeys)) delete plain[key as keyof typeof ownKeys];
  return plain;
}

/** Reports keys that the kind of the probe does not have, and keys that contradict each other. */
function checkExclusiveKeys(
  fields: ProbeFields,
  isWritten: (key: string) => boolean,
  report: Report,
): void {
  const { kind, verify } = fields;
  for (const [key, kinds] of Object.entries(PROBE_KEY_KINDS)) {
    if (kinds.includes(kind) || !isWritten(key)) continue;
    report("CONFIG_KEYS_EXCLUSIVE", [key], `a ${kind} probe has no ${key}`);
  }

  // A check of the body needs GET.
  const bodyKey = findBodyKey(fields);
  if (bodyKey !== undefined && fields.method === "HEAD") {
    const detail = `\`${bodyKey}\` needs method GET, because an answer to HEAD has no body`;
    report("CONFIG_KEYS_EXCLUSIVE", ["method"], detail);
  }
  if (!verify && fields.ca !== undefined) {
    const detail = "ca has no effect with verify: false, because the certificate is not verified";
    report("CONFIG_KEYS_EXCLUSIVE", ["ca"], detail);
  }
}

/** The key that checks the body of an answer; undefined if none does. */
function findBodyKey({ kind, expect, json }: ProbeFields): "expect" | "json" | undefined {
  // Only in an HTTP-like probe does `expect` check a body. `json && "json"` is undefined without
  // `json`.
  return expect !== "" && hasHeaders(kind) ? "expect" : json && "json";
}

/** Returns the host in ASCII. An invalid one is reported, and returned as written. */
function decodeHost({ kind, host: written }: ProbeFields, report: Report): string {
  const host = written === "" ? "" : asciiAuthority(written);
  if (host !== null) return host;

  // Only a warning for `http`, where the text is just a header, which a web server may accept.
  const key = kind === "http" ? "CONFIG_PROBE_HOST_FORM" : "CONFIG_VALUE";
  report(key, ["host"], `${JSON.stringify(written)} is not a host, or host and port`);
  return written;
}

/**
 * Decodes the probe settings of the endpoint at `path`, and returns those fields of the endpoint.
 */
export function decodeEndpointProbe(
  { probe, probes, probesUpMin, probePort }: EndpointProbeFields & { readonly probePort: number },
  path: Path,
  context: Findings,
): Partial<Endpoint> {
  const choice = { ...(probes && { probes }), ...(probesUpMin && { probesUpMin }) };
  if (probe === undefined) return choice;

  const report = createReporter([...path, "probe"], context);
  const { host, sni, port = probePort, headers, statuses } = probe;
  // A `probePort` of 0 means that it is not given.
  if (probe.port !== undefined && probePort !== 0) {
    report("CONFIG_KEYS_EXCLUSIVE", ["port"], "give either probePort or probe.port, not both");
  }

  const overrides: EndpointProbe = {
    ...(host !== undefined && { host: asciiAuthority(host) ?? "" }),
    ...(sni !== undefined && { sni: decodeName(sni, ["sni"], report) }),
    ...(probe.path !== undefined && { path: probe.path }),
    ...(headers && { headers: decodeHeaders(headers, report) }),
    ...(statuses && { statuses: decodeStatuses(statuses, report) }),
  };
  return {
    ...choice,
    probePort: port,
    ...(Object.keys(overrides).length > 0 && { probe: overrides }),
  };
}

/** Turns each status, or range such as `200-299`, into a pair of the first and the last. */
function decodeStatuses(
  statuses: NonNullable<ProbeFields["statuses"]>,
  report: Report,
): ProbeSettings["statuses"] {
  return statuses.map((written, i) => {
    if (typeof written === "number") return [written, written];
    const [from, to] = written.split("-").map(Number) as [number, number];
    if (from > to) report("CONFIG_VALUE", ["statuses", i], `${written} ends before it begins`);
    return [from, to];
  });
}

function decodeName(text: string, path: Path, report: Report): string {
  const name = text.includes("*") ? null : asciiHost(text);
  if (name === null) report("CONFIG_VALUE", path, `${JSON.stringify(text)} is not a host name`);
  return name ?? text;
}

/** Decodes the host names of `trustedHosts`. Each may begin with `*.`. */
function decodePatterns(patterns: readonly string[], report: Report): readonly string[] {
  return patterns.map((text, i) => {
    const star = text.startsWith("*.") ? "*." : "";
    return star + decodeName(text.slice(star.length), ["trustedHosts", i], report);
  });
}

const HEADERS_MAX = 32;
/** RFC 9110 §5.1. */
const HEADER_NAME = /^[!#$%&'*+.^`|~\w-]{1,128}$/;
const HEADER_VALUE = /^[\t -~]{0,4096}$/;
/**
 * Headers that cannot be set, because they control the connection or frame the message (RFC 9110
 * §7.6.1, RFC 9113 §8.2.2).
 */
const RESERVED_HEADERS =
  /^(connection|content-length|http2-settings|keep-alive|proxy-connection|te|transfer-encoding|upgrade)$/;

/**
 * Validates the names of headers. Returns sorted pairs of the lower-case name and the name as
 * written.
 */
function decodeHeaderNames(
  written: object,
  key: string,
  report: Report,
): readonly [string, string][] {
  const names = new Map<string, string>();
  for (const text of Object.keys(written)) {
    const name = text.toLowerCase();
    const refuse = (detail: string) => report("CONFIG_VALUE", [key, text], detail);

    // The name is not quoted: if the colon was forgotten, it includes the value.
    if (!HEADER_NAME.test(name)) refuse("this is not the name of a header: write name: value");
    else if (name === "host") refuse("write the Host header as `host` of the probe");
    else if (RESERVED_HEADERS.test(name)) refuse(`the header ${name} cannot be set`);
    else if (names.has(name)) refuse(`the header ${name} is given twice`);
    else names.set(name, text);
  }
  if (names.size > HEADERS_MAX) report("CONFIG_RANGE", [key], `more than ${HEADERS_MAX} headers`);
  return [...names].sort(([a], [b]) => (a < b ? -1 : 1));
}

function decodeHeaders(
  written: NonNullable<ProbeFields["headers"]>,
  report: Report,
): Readonly<Record<string, string>> {
  const entries = decodeHeaderNames(written, "headers", report).map(([name, text]) => {
    const value = String(written[text]);
    const refuse = (detail: string) => report("CONFIG_VALUE", ["headers", text], detail);
    if (name === "authorization" || name === "proxy-authorization") {
      refuse(
        `${name} is a secret, but the API shows headers to all readers: use tokenFile or headerFiles of a probe`,
      );
    } else if (!HEADER_VALUE.test(value)) {
      refuse(`the value of ${name} must be one line of at most 4096 ASCII characters`);
    }
    return [name, value];
  });
  return Object.fromEntries(entries);
}

/**
 * Lists the headers whose values are read from files: those of `headerFiles`, and Authorization for
 * `tokenFile`. `written` keeps the path as the operator wrote it.
 */
function decodeSecrets(
  { headers = {}, headerFiles = {}, tokenFile, trustedHosts }: ProbeFields,
  resolvePath: (path: string) => string,
  report: Report,
): readonly SecretHeader[] {
  const buildSecret = (header: string, written: string) => ({
    header,
    file: resolvePath(written),
    written,
  });

  const taken = new Set(Object.keys(headers).map((name) => name.toLowerCase()));
  if (tokenFile !== undefined) taken.add("authorization");
  const secrets: SecretHeader[] = decodeHeaderNames(headerFiles, "headerFiles", report).map(
    ([name, text]) => {
      const detail = `the header ${name} is given twice`;
      if (taken.has(name)) report("CONFIG_KEYS_EXCLUSIVE", ["headerFiles", text], detail);
      return buildSecret(name, headerFiles[text]!);
    },
  );

  if (tokenFile !== undefined)
    secrets.push({ ...buildSecret("authorization", tokenFile), isToken: true });
  if (trustedHosts !== undefined && secrets.length === 0) {
    const detail = "trustedHosts has no effect without tokenFile or headerFiles";
    report("CONFIG_NO_EFFECT", ["trustedHosts"], detail);
  }
  return secrets;
}

/**
 * Decodes the octets that a probe sends and expects. Text in `send` becomes `sendHex`; `expect`
 * stays text.
 */
function decodeDialogue(
  { send, sendHex, expect, expectHex }: ProbeFields,
  report: Report,
): Pick<ProbeSettings, "sendHex" | "expectHex"> {
  const reportBothForms = (key: string) =>
    report("CONFIG_KEYS_EXCLUSIVE", [`${key}Hex`], `give either ${key} or ${key}Hex, not both`);
  if (send !== undefined && sendHex !== undefined) reportBothForms("send");
  if (expect !== "" && expectHex !== undefined) reportBothForms("expect");

  const normalizeHex = (hex: string) => hex.replaceAll(" ", "").toLowerCase();
  const octets = [...new TextEncoder().encode(send)];
  const request = sendHex ?? octets.map((octet) => octet.toString(16).padStart(2, "0")).join("");
  return {
    ...(request !== "" && { sendHex: normalizeHex(request) }),
    ...(expectHex !== undefined && { expectHex: normalizeHex(expectHex) }),
  };
}

/**
 * Decodes the keys that plug-ins define. Those of other kinds are decoded too, so that all errors
 * are reported at once.
 */
function decodePluginKeys(fields: Readonly<Record<string, unknown>>, report: Report): object {
  const values: Record<string, unknown> = {};
  for (const { keys = {} } of probeRows) {
    for (const [key, { decode }] of Object.entries(keys)) {
      if (fields[key] !== undefined) values[key] = decode(fields[key], report);
    }
  }
  return values;
}
