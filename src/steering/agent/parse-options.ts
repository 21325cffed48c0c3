// SPDX-License-Identifier: Apache-2.0
/**
 * Validates the agent's configuration (agent.yaml) and turns it into `AgentOptions`.
 *
 * Invariant
 *   O1  A text with an error gives no options, and every error is reported with its line.
 */

import { parseSelector } from "../../base/common/prometheus.ts";
import { type AgentFault, type Entry, parseAgentReadings } from "./entries.ts";
import {
  type AgentOptions,
  agentRows,
  type FetchOptions,
  type LatencySource,
  type Source,
} from "./options.ts";
import type { PushOptions } from "./push.ts";

/** Loads that the agent measures by itself. */
const builtInLoads = ["cpu", "memory", "connections", "requests", "bandwidth"] as const;

/**
 * URLs that cannot be tampered with in transit: https, or http to this machine. A fetched
 * configuration contains commands.
 */
const SECURE_URL = /^(?:https:\/\/[^\s/]|http:\/\/(?:127\.0\.0\.1|\[::1\]|localhost)(?:[:/]|$))/;
const NAMED_KEY = /^(number|capacity)\.([A-Za-z_][A-Za-z0-9_]*)$/;

/** Returns the options, or all faults (O1). `resolve` makes a path absolute. */
export function parseOptions(
  text: string,
  resolve: (path: string) => string,
): AgentOptions | readonly AgentFault[] {
  // A text can have several readings. The first valid one wins (only options have `listen`); if
  // none is valid, the faults of the first are returned.
  const results = parseAgentReadings(text).map(({ entries, faults }) => {
    const allFaults = [...faults];
    return decodeOptions(indexEntries(entries, allFaults), resolve, allFaults);
  });
  return results.find((result) => "listen" in result) ?? results[0]!;
}

function indexEntries(entries: readonly Entry[], faults: AgentFault[]): ReadonlyMap<string, Entry> {
  const known = new Map<string, Entry>();
  for (const entry of entries) {
    const { key, line } = entry;
    const isKnown = agentRows.some((row) => row.key === key) || NAMED_KEY.test(key);
    if (!isKnown) faults.push({ line, text: `${key} is unknown` });
    else if (known.has(key)) faults.push({ line, text: `${key} appears twice` });
    else known.set(key, entry);
  }
  return known;
}

function decodeOptions(
  entries: ReadonlyMap<string, Entry>,
  resolve: (path: string) => string,
  faults: AgentFault[],
): AgentOptions | readonly AgentFault[] {
  const reader = createOptionReader(entries, resolve, faults);
  const { readText, readPath, readInteger, readSource, readNamedSources, refuse } = reader;

  const options = {
    tokenFile: readPath("tokenFile"),
    drainFile: readPath("drainFile"),
    certificate: readPath("certificate"),
    key: readPath("key"),
    clientCa: readPath("clientCa"),
    ports: splitWords(readText("ports")).map(Number),
    interfaces: splitWords(readText("interfaces")),
    requests: readText("requests") === "" ? null : readSource("requests"),
    numbers: readNamedSources("number"),
    capacities: readNamedSources("capacity"),
    latencies: decodeLatencySource(readText("latencies"), resolve, refuse),
    intervalMs: readInteger("intervalMs", 500, 60_000),
    push: decodePush(reader),
  };

  // Whether clients must authenticate. Only then does the agent listen on all addresses by default.
  const isGuarded = options.tokenFile !== "" || options.clientCa !== "";
  const listenText = readText("listen") || (isGuarded ? "*:8080" : "127.0.0.1:8080");
  const listen = parseAddress(listenText);
  if (listen === null) refuse("listen", "must be an address and a port, such as *:8080");

  checkOptions(options, reader);

  const isLoopback = /^(?:127\.|::1$)/.test(listen?.host ?? "");
  if (options.latencies !== null && !isGuarded && !isLoopback) {
    refuse(
      "latencies",
      "needs tokenFile or clientCa: otherwise anybody could read the networks of your clients",
    );
  }

  const fetch = decodeFetch(reader, readInteger("fetchIntervalMs", 1000, 86_400_000));
  if (faults.length > 0) return faults.sort((a, b) => a.line - b.line);
  return { ...options, listen: listen!, fetch };
}

type OptionReader = ReturnType<typeof createOptionReader>;

/**
 * Returns functions that read an option, or its default. On an error they add it to `faults` and
 * return a placeholder, so that the other options are still checked.
 */
function createOptionReader(
  entries: ReadonlyMap<string, Entry>,
  resolve: (path: string) => string,
  faults: AgentFault[],
) {
  const refuse = (key: string, reason: string): void => {
    const line = entries.get(key)?.line ?? 0;
    faults.push({ line, text: `${key}: ${reason}` });
  };
  const readText = (key: string): string => {
    const row = agentRows.find((candidate) => candidate.key === key);
    return entries.get(key)?.value ?? row?.default ?? "";
  };
  const readPath = (key: string): string => (readText(key) === "" ? "" : resolve(readText(key)));
  const readInteger = (key: string, min: number, max: number): number => {
    const value = Number(readText(key));
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    refuse(key, `must be a whole number from ${min} to ${max}`);
    return min;
  };
  const readSource = (key: string): Source => {
    const parsed = parseSource(readText(key), resolve);
    if (typeof parsed !== "string") return parsed;
    refuse(key, parsed);
    return { kind: "constant", value: 0 };
  };
  const readNamedSources = (group: string): ReadonlyMap<string, Source> =>
    new Map(
      [...entries.keys()].flatMap((key) => {
        const [, kind, name] = NAMED_KEY.exec(key) ?? [];
        return kind === group ? [[name!, readSource(key)] as const] : [];
      }),
    );

  return { readText, readPath, readInteger, readSource, readNamedSources, refuse };
}

function checkOptions(
  options: Omit<AgentOptions, "listen" | "fetch">,
  { refuse }: OptionReader,
): void {
  if (!options.ports.every(isPort)) refuse("ports", "must be port numbers separated by spaces");
  if ((options.certificate === "") !== (options.key === "")) {
    refuse(
      options.key === "" ? "certificate" : "key",
      "certificate and key must be given together",
    );
  }
  if (options.clientCa !== "" && options.certificate === "")
    refuse("clientCa", "needs certificate");
  for (const name of options.numbers.keys()) {
    if (builtInLoads.some((builtIn) => builtIn === name))
      refuse(`number.${name}`, "this name is reserved for a load that the agent measures itself");
  }
}

function decodeFetch(
  { readText, readPath, refuse }: OptionReader,
  intervalMs: number,
): FetchOptions | null {
  const url = readText("fetch");
  if (url === "") return null;

  if (!SECURE_URL.test(url))
    refuse("fetch", "must be a URL with https, or with http on this machine");
  const file = readPath("fetchFile");
  return { url, file, intervalMs, check: readText("fetchCheck"), hook: readText("hook") };
}

function decodePush({ readText, readPath, refuse }: OptionReader): PushOptions | null {
  const urls = splitWords(readText("push"));
  if (urls.length === 0) return null;

  const endpoint = readText("pushEndpoint");
  if (!urls.every((url) => SECURE_URL.test(url))) {
    refuse("push", "must be URLs with https, or with http on this machine");
  }
  if (endpoint === "") refuse("push", "needs pushEndpoint");

  return {
    urls,
    endpoint,
    load: readText("pushLoad"),
    resources: splitWords(readText("pushResources")),
    tokenFile: readPath("pushTokenFile"),
  };
}

function decodeLatencySource(
  text: string,
  resolve: (path: string) => string,
  refuse: (key: string, reason: string) => void,
): LatencySource | null {
  if (text === "") return null;
  if (text === "ss") return { kind: "ss" };

  const source = parseSource(text, resolve);
  const isFileOrCommand =
    typeof source !== "string" && (source.kind === "file" || source.kind === "command");
  if (isFileOrCommand) return source;
  refuse("latencies", "must be `ss`, `file PATH` or `command …`");
  return null;
}

/**
 * Parses a number, `file PATH`, `command …` or `metric URL NAME`. A returned string is the error
 * message.
 */
function parseSource(text: string, resolve: (path: string) => string): Source | string {
  const [kind = "", ...rest] = splitWords(text);
  const argument = text.slice(kind.length).trim();
  if (/^\d/.test(text) && Number.isFinite(Number(text))) {
    return { kind: "constant", value: Number(text) };
  }

  if (kind === "file" && argument !== "") return { kind, file: resolve(argument) };
  if (kind === "command" && argument !== "") return { kind, command: argument };

  const [url = ""] = rest;
  const metric = argument.slice(url.length).trim();
  if (kind === "metric" && /^https?:\/\//.test(url) && parseSelector(metric) !== null) {
    return { kind, url, metric };
  }
  return "must be `file PATH`, `command …` or `metric URL NAME`";
}

/**
 * Parses `*:8080`, `192.0.2.1:8080` or `[::1]:8080`; null if invalid. Port 0 lets the system choose
 * one.
 */
function parseAddress(text: string): AgentOptions["listen"] | null {
  const match = /^(?:\[([0-9a-f:.]+)\]|([\d.]+|\*)):(\d+)$/i.exec(text);
  const port = Number(match?.[3]);
  if (match === null || !(port === 0 || isPort(port))) return null;
  const host = match[1] ?? match[2]!;
  return { host: host === "*" ? "" : host, port };
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port > 0 && port < 65_536;
}

function splitWords(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter((word) => word !== "");
}
