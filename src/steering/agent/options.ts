// SPDX-License-Identifier: Apache-2.0
/**
 * The options of the agent. The table `agentRows` lists every key of agent.yaml; the manual's
 * reference page is generated from it. parse-options.ts validates them.
 */

import type { PushOptions } from "./push.ts";

export interface AgentRow {
  /** `<name>` is a placeholder for a name that the operator chooses. */
  readonly key: string;
  /** The default, as it would be written in the file; "" if there is none. */
  readonly default: string;
  readonly doc: string;
}

export const agentRows = [
  {
    key: "listen",
    default: "",
    doc: "Address and port, such as `*:8080` for every address. If not given, `*:8080` with `tokenFile` or `clientCa`, else `127.0.0.1:8080`.",
  },
  {
    key: "tokenFile",
    default: "",
    doc: "File with a token that requests must have as `Authorization: Bearer`.",
  },
  { key: "certificate", default: "", doc: "Certificate (PEM): the agent uses TLS. Needs `key`." },
  { key: "key", default: "", doc: "Private key of the certificate (PEM)." },
  {
    key: "clientCa",
    default: "",
    doc: "Certificates (PEM) that must have signed those of clients. Needs `certificate`.",
  },
  {
    key: "drainFile",
    default: "drain",
    doc: "While this file exists, the name servers send no new clients.",
  },
  {
    key: "ports",
    default: "80 443",
    doc: "Local TCP ports whose established connections are counted as `connections`.",
  },
  {
    key: "interfaces",
    default: "",
    doc: "Interfaces whose traffic is `bandwidth`. If not given, those with a device, else all but `lo`.",
  },
  {
    key: "requests",
    default: "",
    doc: "Source of a counter of requests; its growth per second is `requests`.",
  },
  {
    key: "number.<name>",
    default: "",
    doc: "Source of a load that you define. It is reported under this name.",
  },
  {
    key: "capacity.<name>",
    default: "",
    doc: "Capacity of this machine for that load: a number or a source.",
  },
  {
    key: "latencies",
    default: "",
    doc: "Source of the latency of clients, by network: `ss` for the connections to `ports`, or `file PATH` or `command …` with an address and milliseconds on each line. If not given, it is not reported.",
  },
  {
    key: "intervalMs",
    default: "5000",
    doc: "Interval between measurements, in milliseconds (500..60000).",
  },
  {
    key: "push",
    default: "",
    doc: "URLs of name servers to which the agent sends its load, because they cannot poll this machine, such as `https://ns1.example.net:8443`; `https`, or `http` on this machine.",
  },
  {
    key: "pushEndpoint",
    default: "",
    doc: "Name of this machine in their configuration, such as `www/fra1`. Needed with `push`.",
  },
  { key: "pushLoad", default: "requests", doc: "Name of the load that `push` sends." },
  {
    key: "pushResources",
    default: "",
    doc: "Additional loads that are sent as resources of the same names, such as `bandwidth`.",
  },
  {
    key: "pushTokenFile",
    default: "",
    doc: "File with a token of their API, of the role `operate`.",
  },
  {
    key: "fetch",
    default: "",
    doc: "URL of a file that is fetched, and kept as `fetchFile`; `https`, or `http` on this machine.",
  },
  {
    key: "fetchFile",
    default: "",
    doc: "Where the fetched file is kept. If not given, it is this configuration.",
  },
  {
    key: "fetchIntervalMs",
    default: "60000",
    doc: "Interval between requests, in milliseconds (1000..86400000).",
  },
  {
    key: "fetchCheck",
    default: "",
    doc: "Command that must accept a new file, whose path is in `$FILE`, before it replaces the old one.",
  },
  { key: "hook", default: "", doc: "Command that is run after the file has changed." },
] as const satisfies readonly AgentRow[];

export type Source =
  | { readonly kind: "constant"; readonly value: number }
  | { readonly kind: "file"; readonly file: string }
  | { readonly kind: "command"; readonly command: string }
  | { readonly kind: "metric"; readonly url: string; readonly metric: string };

export type LatencySource = { readonly kind: "ss" } | Extract<Source, { kind: "file" | "command" }>;

export interface AgentOptions {
  /** `host` is "" for every address. */
  readonly listen: { readonly host: string; readonly port: number };
  /** This and the following paths are absolute, or "" if not set. */
  readonly tokenFile: string;
  readonly certificate: string;
  readonly key: string;
  readonly clientCa: string;
  readonly drainFile: string;
  readonly ports: readonly number[];
  readonly interfaces: readonly string[];
  /** The source of the counter of requests. Null if there is none. */
  readonly requests: Source | null;
  /** The sources of the options `number.<name>` and `capacity.<name>`, by name. */
  readonly numbers: ReadonlyMap<string, Source>;
  readonly capacities: ReadonlyMap<string, Source>;
  /** Null if they are not reported. */
  readonly latencies: LatencySource | null;
  readonly intervalMs: number;
  /** Null if nothing is fetched. */
  readonly fetch: FetchOptions | null;
  /** Null if the agent only waits to be polled. */
  readonly push: PushOptions | null;
}

export interface FetchOptions {
  readonly url: string;
  /** "" for the configuration of the agent itself. */
  readonly file: string;
  readonly intervalMs: number;
  /** The command that must accept a new file. "" for none. */
  readonly check: string;
  /** The command that is run after a change. "" for none. */
  readonly hook: string;
}
