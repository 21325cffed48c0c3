// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the hash `options` of gdnsd: listen addresses, options with an equivalent in our section
 * `node`, and options that affect zones and steered names (gdnsd.config(5)).
 */

import { UDP_PLAIN_SIZE_MAX, UDP_SIZE_MAX } from "../../../base/layout/limits.ts";
import { parseListen } from "../../../state/config/listen.ts";
import { type Draft, ImportError, note, type Place } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import {
  expectFlag,
  expectInteger,
  expectText,
  expectTexts,
  type Hash,
  type Value,
} from "./text.ts";

export interface GdnsdOptions {
  /** Whether clients are located by their client subnet (ECS). */
  readonly clientSubnet: boolean;
  /** TTL of records without one, seconds. */
  readonly ttlDefault: number;
  /** The range to which every TTL is clamped, in seconds. */
  readonly ttlMin: number;
  readonly ttlMax: number;
  /** Holds the file admin_state. */
  readonly stateFolder: string;
}

/** The largest TTL that the options may have: 2^28 - 1 seconds. */
const TTL_LIMIT = 0x0fff_ffff;

/**
 * The options that become settings of `node`, each with its converter. The last arguments of
 * `expectInteger` are the allowed range and the default; that is 0 where a value is always present.
 */
const CONVERTED: Readonly<Record<string, (draft: Draft, value: Value, name: string) => void>> = {
  tcp_timeout: (draft, value, name) => {
    draft.node.set("limits", { tcpIdleSecs: expectInteger(value, name, [5, 1800], 0) });
  },
  nsid_ascii: (draft, value, name) => {
    draft.node.set("identity", { ...identityOf(draft), nsid: expectText(value, name) });
  },
  chaos_response: (draft, value, name) => {
    draft.node.set("identity", { ...identityOf(draft), version: expectText(value, name) });
  },
  disable_cookies: (draft, value, name) => {
    if (expectFlag(value, name)) draft.node.set("cookies", { enabled: false });
  },
  max_edns_response: keepSmallerUdpSize,
  max_edns_response_v6: keepSmallerUdpSize,
};

const identityOf = (draft: Draft): object => (draft.node.get("identity") ?? {}) as object;

/** Azimuth has one size limit for both address families, so the smaller one is kept. */
function keepSmallerUdpSize(draft: Draft, value: Value, name: string): void {
  const size = expectInteger(value, name, [512, 16_384], 0);
  const current = (draft.node.get("udpPayloadSizeMax") ?? UDP_SIZE_MAX) as number;
  draft.node.set("udpPayloadSizeMax", Math.max(UDP_PLAIN_SIZE_MAX, Math.min(current, size)));
}

/**
 * Options that get no note: they are read elsewhere, or concern only gdnsd's own folders and
 * processes.
 */
const SILENT: ReadonlySet<string> = new Set([
  "listen",
  "dns_port",
  "edns_client_subnet",
  "run_dir",
  "state_dir",
  "experimental_no_chain",
  "zones_default_ttl",
  "min_ttl",
  "max_ttl",
]);

/** Options about threads, buffers and memory. */
const TUNING = /^(?:udp_|tcp_(?!proxy|pad)|lock_mem$|zones_(?:strict_data|rfc1035_threads)$)/;

/** Advice that is added to the note of an unmapped option. */
const HINTS: Readonly<Record<string, string>> = {
  acme_challenge_ttl: "use `azimuth acme` to add ACME challenges",
  acme_challenge_dns_ttl: "use `azimuth acme` to add ACME challenges",
  cookie_key_file: "write `node.cookies.secretFile`, whose secrets have another length",
  lock_mem: "limit swapping in the systemd unit",
  max_ncache_ttl: "the last field of the SOA applies",
  max_nocookie_response: "see `node.rateLimit`",
  nsid: "write `node.identity.nsid`, which is text",
  tcp_control: "the API listens on this machine only (`node.api`)",
  udp_threads: "there is a thread for each processor (`node.workers`)",
  zones_strict_data: "write `strict: true` in `zoneDefaults` to refuse zones with warnings",
};

/**
 * Writes the server-wide options to the draft, and returns those that zones and steered names need.
 * Defaults are gdnsd's.
 */
export function fillOptions(draft: Draft, options: Hash): GdnsdOptions {
  const { entries } = options;
  for (const [name, value] of entries) {
    const convert = Object.hasOwn(CONVERTED, name) ? CONVERTED[name] : undefined;
    if (convert !== undefined) convert(draft, value, name);
    else if (!SILENT.has(name)) {
      const effect = TUNING.test(name) ? HARMLESS : undefined;
      note(draft, value.at, describeUnmapped(`options: ${name}`, name), effect);
    }
  }

  const port = expectInteger(entries.get("dns_port"), "dns_port", [1, 65_535], 53);
  fillListen(draft, entries.get("listen"), port);

  const readTtl = (name: string, defaultSecs: number) =>
    expectInteger(entries.get(name), name, [0, TTL_LIMIT], defaultSecs);
  const subnet = entries.get("edns_client_subnet");
  const state = entries.get("state_dir");
  return {
    clientSubnet: subnet === undefined || expectFlag(subnet, "edns_client_subnet"),
    ttlDefault: readTtl("zones_default_ttl", 86_400),
    ttlMin: readTtl("min_ttl", 5),
    ttlMax: readTtl("max_ttl", 3_600_000),
    stateFolder: state === undefined ? "/var/lib/gdnsd" : expectText(state, "state_dir"),
  };
}

function describeUnmapped(what: string, name: string): string {
  const hint = Object.hasOwn(HINTS, name) ? `: ${HINTS[name]}` : "";
  return `${what} is not mapped${hint}`;
}

/**
 * `listen` is missing or `any`, a hash of addresses with their settings, or a list of addresses.
 */
function fillListen(draft: Draft, listen: Value | undefined, port: number): void {
  if (listen === undefined || (listen.kind === "text" && listen.text === "any")) {
    draft.listen.push(`*:${port}`);
  } else if (listen.kind === "hash") {
    for (const [address, settings] of listen.entries) {
      if (settings.kind !== "hash")
        throw new ImportError(settings.at, `listen: ${address} must be a hash`);
      if (isProxy(settings)) {
        note(draft, settings.at, `listen: ${address} is left out: write it in \`node.proxy\``);
        continue;
      }
      addListen(draft, settings.at, address, port);
      for (const [name, value] of settings.entries) {
        const effect = TUNING.test(name) ? HARMLESS : undefined;
        note(draft, value.at, `listen: ${name} of ${address} is not mapped`, effect);
      }
    }
  } else {
    for (const address of expectTexts(listen, "listen")) addListen(draft, listen.at, address, port);
  }
}

/** Whether a listener expects the PROXY protocol. */
const isProxy = ({ entries }: Hash): boolean => expectFlag(entries.get("tcp_proxy"), "tcp_proxy");

/** Matches `[IPv6]` or IPv4, each with an optional `:port`, or a bare IPv6 address. */
const LISTEN = /^(?:\[([\da-f:.]+)\](?::(\d+))?|([\d.]+)(?::(\d+))?|([\da-f:.]+))$/i;

function addListen(draft: Draft, at: Place, text: string, port: number): void {
  const [, bracketed, bracketedPort, v4, v4Port, bareV6] = LISTEN.exec(text) ?? [];
  const v6 = bracketed ?? bareV6;
  const listen = v6 === undefined ? `${v4}:${v4Port ?? port}` : `[${v6}]:${bracketedPort ?? port}`;
  if (typeof parseListen(listen) !== "string") draft.listen.push(listen);
  else note(draft, at, `listen: ${text} is left out: it is not an address`);
}
