// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the hash `options` of gdnsd: listen addresses, options with an equivalent in our section
 * `node`, and options that affect zones and steered names (gdnsd.config(5)).
 */

import { UDP_PLAIN_SIZE_MAX, UDP_SIZE_MAX } from "../../../base/layout/limits.ts";
import { parseListen } from "../../../state/config/listen.ts";
import { type Draft, ImportError, note, type Place } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import { flagOf, type Hash, integerOf, textOf, textsOf, type Value } from "./text.ts";

export interface GdnsdOptions {
  /** Whether clients are placed by their client subnet. */
  readonly clientSubnet: boolean;
  /** TTL of records without one, seconds. */
  readonly ttlDefault: number;
  /** What every TTL is clamped to, seconds. */
  readonly ttlMin: number;
  readonly ttlMax: number;
  /** Holds the file admin_state. */
  readonly stateFolder: string;
}

const TTL_LIMIT = 0x0fff_ffff;

/** Options of the node that are converted, each by a function. */
const CONVERTED: Readonly<Record<string, (draft: Draft, value: Value, name: string) => void>> = {
  tcp_timeout: (draft, value, name) => {
    draft.node.set("limits", { tcpIdleSecs: integerOf(value, name, [5, 1800], 0) });
  },
  nsid_ascii: (draft, value, name) => {
    draft.node.set("identity", { ...identityOf(draft), nsid: textOf(value, name) });
  },
  chaos_response: (draft, value, name) => {
    draft.node.set("identity", { ...identityOf(draft), version: textOf(value, name) });
  },
  disable_cookies: (draft, value, name) => {
    if (flagOf(value, name)) draft.node.set("cookies", { enabled: false });
  },
  max_edns_response: keepSmaller,
  max_edns_response_v6: keepSmaller,
};

const identityOf = (draft: Draft): object => (draft.node.get("identity") ?? {}) as object;

/** One limit serves both families here. */
function keepSmaller(draft: Draft, value: Value, name: string): void {
  const size = integerOf(value, name, [512, 16_384], 0);
  const before = (draft.node.get("udpPayloadSizeMax") ?? UDP_SIZE_MAX) as number;
  draft.node.set("udpPayloadSizeMax", Math.max(UDP_PLAIN_SIZE_MAX, Math.min(before, size)));
}

/** Read elsewhere, or about gdnsd's own folders and processes alone. */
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

/** Advice by option; for all others the note is only that they are not mapped. */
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

export function fillOptions(draft: Draft, options: Hash): GdnsdOptions {
  const { entries } = options;
  for (const [name, value] of entries) {
    const convert = Object.hasOwn(CONVERTED, name) ? CONVERTED[name] : undefined;
    if (convert !== undefined) convert(draft, value, name);
    else if (!SILENT.has(name)) {
      const effect = TUNING.test(name) ? HARMLESS : undefined;
      note(draft, value.at, notMapped(`options: ${name}`, name), effect);
    }
  }
  const port = integerOf(entries.get("dns_port"), "dns_port", [1, 65_535], 53);
  fillListen(draft, entries.get("listen"), port);
  const ttl = (name: string, otherwise: number) =>
    integerOf(entries.get(name), name, [0, TTL_LIMIT], otherwise);
  const subnet = entries.get("edns_client_subnet");
  const state = entries.get("state_dir");
  return {
    clientSubnet: subnet === undefined || flagOf(subnet, "edns_client_subnet"),
    ttlDefault: ttl("zones_default_ttl", 86_400),
    ttlMin: ttl("min_ttl", 5),
    ttlMax: ttl("max_ttl", 3_600_000),
    stateFolder: state === undefined ? "/var/lib/gdnsd" : textOf(state, "state_dir"),
  };
}

function notMapped(what: string, name: string): string {
  const hint = Object.hasOwn(HINTS, name) ? `: ${HINTS[name]}` : "";
  return `${what} is not mapped${hint}`;
}

function fillListen(draft: Draft, listen: Value | undefined, port: number): void {
  if (listen === undefined || (listen.kind === "text" && listen.text === "any")) {
    draft.listen.push(`*:${port}`);
  } else if (listen.kind === "hash") {
    for (const [address, own] of listen.entries) {
      if (own.kind !== "hash") throw new ImportError(own.at, `listen: ${address} must be a hash`);
      if (isProxy(own)) {
        note(draft, own.at, `listen: ${address} is left out: write it in \`node.proxy\``);
        continue;
      }
      addListen(draft, own.at, address, port);
      for (const [name, value] of own.entries) {
        const effect = TUNING.test(name) ? HARMLESS : undefined;
        note(draft, value.at, `listen: ${name} of ${address} is not mapped`, effect);
      }
    }
  } else {
    for (const address of textsOf(listen, "listen")) addListen(draft, listen.at, address, port);
  }
}

const isProxy = ({ entries }: Hash): boolean => flagOf(entries.get("tcp_proxy"), "tcp_proxy");

const LISTEN = /^(?:\[([\da-f:.]+)\](?::(\d+))?|([\d.]+)(?::(\d+))?|([\da-f:.]+))$/i;

function addListen(draft: Draft, at: Place, text: string, port: number): void {
  const [, inner, innerPort, four, fourPort, six] = LISTEN.exec(text) ?? [];
  const host = inner ?? six;
  const listen =
    host === undefined ? `${four}:${fourPort ?? port}` : `[${host}]:${innerPort ?? port}`;
  if (typeof parseListen(listen) !== "string") draft.listen.push(listen);
  else note(draft, at, `listen: ${text} is left out: it is not an address`);
}
