// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the section `node.anycast`. `azimuth announce` uses it to announce and withdraw this
 * server's prefixes through a BGP daemon.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import {
  contains,
  type Prefix,
  parseAddress,
  parsePrefix,
  printPrefix,
} from "../../../steering/geo/prefix.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import { type ListenAddress, parseListen } from "../listen.ts";
import type { NodeFields } from "../schema.ts";

/** Plain data: passes between threads. */
export interface AnycastConfig {
  readonly through: NonNullable<NodeFields["anycast"]["through"]>;
  readonly prefixes: readonly AnycastPrefix[];
  readonly protocols: readonly string[];
  /** Absolute paths; the command is "" if there is none. */
  readonly socket: string;
  readonly command: string;
  readonly api: ListenAddress;
  /** Without it, the daemon takes its own address in the session. */
  readonly nextHopV6?: string | undefined;
  /** The zone whose SOA is queried to test the server. With "", the server chooses it. */
  readonly ask: string;
  readonly downMs: number;
  readonly upMs: number;
  /**
   * All sites that announce these prefixes, including this one. Empty if each site decides alone.
   */
  readonly sites: readonly { readonly name: string; readonly address: ListenAddress }[];
  readonly keepAnnounced: number;
}

export interface AnycastPrefix {
  readonly family: 4 | 6;
  readonly text: string;
}

/** Returns null if nothing is announced. */
export function decodeAnycast(
  { anycast }: NodeFields,
  name: string,
  listen: readonly ListenAddress[],
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): AnycastConfig | null {
  const { through, protocols, command, ask = "", upSecs, downSecs, keepAnnounced } = anycast;
  const placeAt = (...path: readonly string[]) => placeOf(["node", "anycast", ...path]);
  const reportMissing = (key: string): void =>
    void faults.push(fault("CONFIG_KEY_MISSING", placeAt(), `${key} is missing`));

  const prefixes = anycast.prefixes
    .map(parsePrefix)
    .filter((prefix): prefix is Prefix => typeof prefix !== "string");
  if (through === undefined) {
    if (anycast.prefixes.length > 0) reportMissing("through");
    return null;
  }

  if (prefixes.length === 0) reportMissing("prefixes");
  if (through === "bird" && protocols.length === 0) reportMissing("protocols");
  if (through === "command" && command === undefined) reportMissing("command");

  for (const prefix of prefixes) {
    if (listen.some((address) => isWithin(address, prefix))) continue;
    const detail = `no address of node.listen is in ${printPrefix(prefix)}`;
    faults.push(fault("CONFIG_REFERENCE", placeAt("prefixes"), detail));
  }

  const sites = Object.entries(anycast.sites).flatMap(([id, text]) => {
    const address = parseFirstAddress(text);
    return address === null ? [] : [{ name: id, address }];
  });
  if (sites.length > 0) checkSites(sites, name, keepAnnounced, placeAt, faults);

  return {
    through,
    protocols,
    ask,
    keepAnnounced,
    sites,
    prefixes: prefixes.map((prefix) => ({ family: prefix.family, text: printPrefix(prefix) })),
    socket: resolvePath(anycast.socket),
    command: command === undefined ? "" : resolvePath(command),
    api: parseFirstAddress(anycast.api)!,
    nextHopV6: anycast.nextHopV6,
    downMs: downSecs * 1000,
    upMs: upSecs * 1000,
  };
}

function checkSites(
  sites: AnycastConfig["sites"],
  name: string,
  keepAnnounced: number,
  placeAt: (...path: readonly string[]) => ReturnType<PlaceOf>,
  faults: Fault[],
): void {
  if (!sites.some((site) => site.name === name)) {
    const detail = `sites must include this server, ${name} (node.name)`;
    faults.push(fault("CONFIG_REFERENCE", placeAt("sites"), detail));
  }

  if (keepAnnounced < sites.length) return;
  const detail = `keepAnnounced must be less than the number of sites, ${sites.length}, or no site can ever be withdrawn`;
  faults.push(fault("CONFIG_LIMIT", placeAt("keepAnnounced"), detail));
}

/** Whether a listen address is in the prefix. A wildcard counts for every prefix of its family. */
function isWithin({ address, family, every }: ListenAddress, prefix: Prefix): boolean {
  if (family !== prefix.family) return false;
  return every || contains(prefix, parseAddress(address.split("%")[0]!)!.octets);
}

function parseFirstAddress(text: string): ListenAddress | null {
  const parsed = parseListen(text);
  return typeof parsed === "string" ? null : (parsed[0] ?? null);
}
