// SPDX-License-Identifier: Apache-2.0
/**
 * The filter for addresses from outside. Whoever controls a host name or a source could otherwise
 * direct probes, with their tokens, at the inner network, and have its addresses served.
 *
 * RFC 6890 special addresses; RFC 6052 NAT64; RFC 3056 6to4. Those for documentation pass.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import { contains, type Prefix, parsePrefix } from "../geo/prefix.ts";
import type { FindLookup, Found, Target } from "./types.ts";

const prefixes = (texts: readonly string[]): Prefix[] =>
  texts.map((text) => parsePrefix(text) as Prefix);

/** The first that matches counts. */
const SPECIAL = Object.entries({
  unspecified: ["0.0.0.0/8", "::/128"],
  loopback: ["127.0.0.0/8", "::1/128"],
  "link-local": ["169.254.0.0/16", "fe80::/10"],
  private: ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7", "fec0::/10"],
  "shared (CGNAT)": ["100.64.0.0/10"],
  multicast: ["224.0.0.0/4", "ff00::/8"],
  reserved: ["192.0.0.0/24", "240.0.0.0/4", "::/96", "64:ff9b:1::/48", "100::/64", "2001::/32"],
}).map(([kind, texts]) => ({ kind, networks: prefixes(texts) }));

/** Networks whose addresses contain one of IPv4, and the octet at which it begins. */
const EMBEDDING = Object.entries({
  "::ffff:0:0/96": 12,
  "::ffff:0:0:0/96": 12,
  "64:ff9b::/96": 12,
  "2002::/16": 2,
}).map(([text, at]) => ({ network: parsePrefix(text) as Prefix, at }));

/** `allowAddresses` of a state. */
export type Allowed = readonly string[] | undefined;

const NONE: readonly string[] = [];
const parsed = new WeakMap<readonly string[], readonly Prefix[]>();

/** The kind of an address that may not be used, such as "private"; null if it may. */
export function addressRefusal(address: string, allowed: Allowed = NONE): string | null {
  const octets = addressFromText(address);
  if (octets === null) return "invalid";
  const judged = unwrapAddress(octets);
  const special = SPECIAL.find(({ networks }) => networks.some((one) => contains(one, judged)));
  if (special === undefined) return null;
  if (!parsed.has(allowed)) parsed.set(allowed, prefixes(allowed));
  const isListed = parsed.get(allowed)!.some((n) => contains(n, octets) || contains(n, judged));
  return isListed ? null : special.kind;
}

const OWN_KINDS = ["unspecified", "loopback", "link-local"];

/**
 * The kind of an address that leads to this machine or its link, such as "loopback"; else null. `own`: the
 * addresses of its interfaces. `allowAddresses` makes no exception here.
 */
export function findOwnKind(address: string, own: ReadonlySet<string>): string | null {
  const octets = addressFromText(address);
  if (octets === null) return null;

  const kind = addressRefusal(address);
  if (kind !== null && OWN_KINDS.includes(kind)) return kind;
  const isOwn = [octets, unwrapAddress(octets)].some((form) => own.has(addressText(form)));
  return isOwn ? "an address of this server" : null;
}

/** The IPv4 address that an IPv6 address contains, or else the address itself. */
function unwrapAddress(octets: Uint8Array): Uint8Array {
  const at = EMBEDDING.find(({ network }) => contains(network, octets))?.at;
  return at === undefined ? octets : octets.subarray(at, at + 4);
}

export interface Filtered extends Found {
  /** Such as `10.0.0.1 is private`. Not given: none. */
  readonly refusals?: readonly string[];
}

interface Judged {
  readonly allowed: Allowed;
  /** Null if nothing is left of it. */
  readonly target: Target | null;
  readonly refused: readonly string[];
}

const judgedTargets = new WeakMap<Target, Judged>();

function judge(target: Target, allowed: Allowed): Judged {
  const known = judgedTargets.get(target);
  if (known !== undefined && known.allowed === allowed) return known;
  const left = { ...target };
  const refused: string[] = [];
  for (const family of ["v4", "v6"] as const) {
    const address = target[family];
    const kind = address === undefined ? null : addressRefusal(address, allowed);
    if (kind === null) continue;
    refused.push(`${address} is ${kind}`);
    delete left[family];
  }
  const rest = (left.v4 ?? left.v6 ?? left.host) === undefined ? null : left;
  const judged = { allowed, target: refused.length === 0 ? target : rest, refused };
  judgedTargets.set(target, judged);
  return judged;
}

/** Some address of it may be used, or it is a name. */
export const isAllowed = (target: Target, allowed: Allowed = NONE): boolean =>
  judge(target, allowed).target !== null;

const filtered = new WeakMap<Found, WeakMap<readonly string[], Filtered>>();

/** Without the addresses that may not be used. The same object for the same arguments. */
export function allowedPart(found: Found, allowed: Allowed = NONE): Filtered {
  const byRules = filtered.get(found) ?? new WeakMap<readonly string[], Filtered>();
  const known = byRules.get(allowed);
  if (known !== undefined) return known;
  let targets: Map<string, Target> | undefined;
  const refused: string[] = [];
  for (const [id, one] of found.targets) {
    const judged = judge(one, allowed);
    if (judged.target === one) continue;
    targets ??= new Map(found.targets);
    refused.push(...judged.refused);
    if (judged.target === null) targets.delete(id);
    else targets.set(id, judged.target);
  }
  const result =
    targets === undefined
      ? found
      : { ...found, targets, refused: refused.length, refusals: refused };
  filtered.set(found, byRules.set(allowed, result));
  return result;
}

export function onlyAllowed(
  find: FindLookup,
  allowed: Allowed,
): (...lookup: Parameters<FindLookup>) => Filtered | null {
  return (lookup) => {
    const found = find(lookup);
    return found && allowedPart(found, allowed);
  };
}
