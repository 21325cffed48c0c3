// SPDX-License-Identifier: Apache-2.0
/** Decodes the section `node.anycast` for `azimuth announce`. */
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
  /** "": the server supplies the name to query. */
  readonly ask: string;
  readonly downMs: number;
  readonly upMs: number;
  /** All of them, this one too, by name; empty if each decides alone. */
  readonly sites: readonly { readonly name: string; readonly address: ListenAddress }[];
  readonly keepAnnounced: number;
}

export interface AnycastPrefix {
  readonly family: 4 | 6;
  readonly text: string;
}

/** Null if nothing is announced. */
export function decodeAnycast(
  { anycast }: NodeFields,
  name: string,
  listen: readonly ListenAddress[],
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): AnycastConfig | null {
  const { through, protocols, command, ask = "", upSecs, downSecs, keepAnnounced } = anycast;
  const at = (...path: readonly string[]) => placeOf(["node", "anycast", ...path]);
  const missing = (key: string): void =>
    void faults.push(fault("CONFIG_KEY_MISSING", at(), `${key} is missing`));
  const prefixes = anycast.prefixes
    .map(parsePrefix)
    .filter((prefix): prefix is Prefix => typeof prefix !== "string");
  if (through === undefined) {
    if (anycast.prefixes.length > 0) missing("through");
    return null;
  }
  if (prefixes.length === 0) missing("prefixes");
  if (through === "bird" && protocols.length === 0) missing("protocols");
  if (through === "command" && command === undefined) missing("command");
  for (const prefix of prefixes) {
    if (listen.some((one) => isWithin(one, prefix))) continue;
    const detail = `no address of node.listen is in ${printPrefix(prefix)}`;
    faults.push(fault("CONFIG_REFERENCE", at("prefixes"), detail));
  }
  const sites = Object.entries(anycast.sites).flatMap(([id, text]) => {
    const address = addressOf(text);
    return address === null ? [] : [{ name: id, address }];
  });
  if (sites.length > 0) checkSites(sites, name, keepAnnounced, at, faults);
  return {
    through,
    protocols,
    ask,
    keepAnnounced,
    sites,
    prefixes: prefixes.map((one) => ({ family: one.family, text: printPrefix(one) })),
    socket: resolvePath(anycast.socket),
    command: command === undefined ? "" : resolvePath(command),
    api: addressOf(anycast.api)!,
    nextHopV6: anycast.nextHopV6,
    downMs: downSecs * 1000,
    upMs: upSecs * 1000,
  };
}

function checkSites(
  sites: AnycastConfig["sites"],
  name: string,
  keepAnnounced: number,
  at: (...path: readonly string[]) => ReturnType<PlaceOf>,
  faults: Fault[],
): void {
  if (!sites.some((one) => one.name === name)) {
    const detail = `sites must include this server, ${name} (node.name)`;
    faults.push(fault("CONFIG_REFERENCE", at("sites"), detail));
  }
  if (keepAnnounced < sites.length) return;
  const detail = `keepAnnounced must be less than the number of sites, ${sites.length}, or no site can ever be withdrawn`;
  faults.push(fault("CONFIG_LIMIT", at("keepAnnounced"), detail));
}

/** A wildcard may stand for an address of any network. */
function isWithin({ address, family, every }: ListenAddress, prefix: Prefix): boolean {
  if (family !== prefix.family) return false;
  return every || contains(prefix, parseAddress(address.split("%")[0]!)!.octets);
}

function addressOf(text: string): ListenAddress | null {
  const parsed = parseListen(text);
  return typeof parsed === "string" ? null : (parsed[0] ?? null);
}
