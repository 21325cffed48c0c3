// SPDX-License-Identifier: Apache-2.0
/**
 * Filters the addresses that discovery finds, in DNS or in an outside list. Private, loopback and
 * other special addresses are refused unless `allowAddresses` lists them. Otherwise the owner of a
 * host name or a list could direct probes, with their tokens, at the internal network, and have its
 * addresses served.
 *
 * See RFC 6890 (special addresses), RFC 6052 (NAT64) and RFC 3056 (6to4). Documentation addresses
 * are allowed.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import { contains, type Prefix, parsePrefix } from "../geo/prefix.ts";
import type { FindLookup, Found, Target } from "./types.ts";

const parsePrefixes = (texts: readonly string[]): Prefix[] =>
  texts.map((text) => parsePrefix(text) as Prefix);

/** Special networks by kind. The first match decides. */
const SPECIAL = Object.entries({
  unspecified: ["0.0.0.0/8", "::/128"],
  loopback: ["127.0.0.0/8", "::1/128"],
  "link-local": ["169.254.0.0/16", "fe80::/10"],
  private: ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7", "fec0::/10"],
  "shared (CGNAT)": ["100.64.0.0/10"],
  multicast: ["224.0.0.0/4", "ff00::/8"],
  reserved: ["192.0.0.0/24", "240.0.0.0/4", "::/96", "64:ff9b:1::/48", "100::/64", "2001::/32"],
}).map(([kind, texts]) => ({ kind, networks: parsePrefixes(texts) }));

/** IPv6 networks whose addresses embed an IPv4 address, and the octet at which that begins. */
const EMBEDDING = Object.entries({
  "::ffff:0:0/96": 12,
  "::ffff:0:0:0/96": 12,
  "64:ff9b::/96": 12,
  "2002::/16": 2,
}).map(([text, at]) => ({ network: parsePrefix(text) as Prefix, at }));

/**
 * The setting `allowAddresses`: special networks that the operator permits. Undefined permits none.
 */
export type Allowed = readonly string[] | undefined;

const NONE: readonly string[] = [];
const parsedAllowLists = new WeakMap<readonly string[], readonly Prefix[]>();

/** Returns why an address is refused, such as "private". Null if it may be used. */
export function findAddressRefusal(address: string, allowed: Allowed = NONE): string | null {
  const octets = addressFromText(address);
  if (octets === null) return "invalid";

  const unwrapped = unwrapAddress(octets);
  const special = SPECIAL.find(({ networks }) =>
    networks.some((network) => contains(network, unwrapped)),
  );
  if (special === undefined) return null;

  if (!parsedAllowLists.has(allowed)) parsedAllowLists.set(allowed, parsePrefixes(allowed));
  // The operator may have listed the address as it is written, or the IPv4 address inside it.
  const isListed = parsedAllowLists
    .get(allowed)!
    .some((network) => contains(network, octets) || contains(network, unwrapped));
  return isListed ? null : special.kind;
}

const OWN_KINDS = ["unspecified", "loopback", "link-local"];

/**
 * Returns the kind of an address that leads to this machine or its link, such as "loopback"; else
 * null. `own` holds the addresses of the machine's interfaces. `allowAddresses` makes no exception
 * here.
 */
export function findOwnKind(address: string, own: ReadonlySet<string>): string | null {
  const octets = addressFromText(address);
  if (octets === null) return null;

  const kind = findAddressRefusal(address);
  if (kind !== null && OWN_KINDS.includes(kind)) return kind;
  const isOwn = [octets, unwrapAddress(octets)].some((form) => own.has(addressText(form)));
  return isOwn ? "an address of this server" : null;
}

/** The IPv4 address that an IPv6 address contains, or else the address itself. */
function unwrapAddress(octets: Uint8Array): Uint8Array {
  const offset = EMBEDDING.find(({ network }) => contains(network, octets))?.at;
  return offset === undefined ? octets : octets.subarray(offset, offset + 4);
}

/**
 * The result of a lookup without its refused addresses. The inherited `refused` is their number.
 */
export interface Filtered extends Found {
  /** Why addresses were removed, such as `10.0.0.1 is private`. Absent if none was. */
  readonly refusals?: readonly string[];
}

/** The cached result of filtering one target with one allow list. */
interface FilteredTarget {
  readonly allowed: Allowed;
  /** The target without its refused addresses. Null if it has no address or host left. */
  readonly target: Target | null;
  /** One line for each removed address, such as `10.0.0.1 is private`. */
  readonly refused: readonly string[];
}

const filteredTargets = new WeakMap<Target, FilteredTarget>();

/**
 * Removes the refused addresses of a target (one listed machine). If there are none, the result has
 * the same target object.
 */
function filterTarget(target: Target, allowed: Allowed): FilteredTarget {
  const cached = filteredTargets.get(target);
  if (cached !== undefined && cached.allowed === allowed) return cached;

  const stripped = { ...target };
  const refused: string[] = [];
  for (const family of ["v4", "v6"] as const) {
    const address = target[family];
    const kind = address === undefined ? null : findAddressRefusal(address, allowed);
    if (kind === null) continue;
    refused.push(`${address} is ${kind}`);
    delete stripped[family];
  }

  const usable = (stripped.v4 ?? stripped.v6 ?? stripped.host) === undefined ? null : stripped;
  const result = { allowed, target: refused.length === 0 ? target : usable, refused };
  filteredTargets.set(target, result);
  return result;
}

/** Whether the target has a usable address, or a host name. */
export const isAllowed = (target: Target, allowed: Allowed = NONE): boolean =>
  filterTarget(target, allowed).target !== null;

const filteredResults = new WeakMap<Found, WeakMap<readonly string[], Filtered>>();

/**
 * Removes the refused addresses from a lookup's result. The same arguments give the same object.
 */
export function removeRefusedAddresses(found: Found, allowed: Allowed = NONE): Filtered {
  const byAllowList = filteredResults.get(found) ?? new WeakMap<readonly string[], Filtered>();
  const cached = byAllowList.get(allowed);
  if (cached !== undefined) return cached;

  // A copy of the targets, made at the first change. Undefined means that nothing was refused.
  let targets: Map<string, Target> | undefined;
  const refusals: string[] = [];
  for (const [id, target] of found.targets) {
    const filtered = filterTarget(target, allowed);
    if (filtered.target === target) continue;
    targets ??= new Map(found.targets);
    refusals.push(...filtered.refused);
    if (filtered.target === null) targets.delete(id);
    else targets.set(id, filtered.target);
  }

  const result =
    targets === undefined ? found : { ...found, targets, refused: refusals.length, refusals };
  filteredResults.set(found, byAllowList.set(allowed, result));
  return result;
}

/** Wraps `find`, so that its results contain only allowed addresses. */
export function withAddressFilter(
  find: FindLookup,
  allowed: Allowed,
): (...lookup: Parameters<FindLookup>) => Filtered | null {
  return (lookup) => {
    const found = find(lookup);
    return found && removeRefusedAddresses(found, allowed);
  };
}
