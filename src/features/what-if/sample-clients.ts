// SPDX-License-Identifier: Apache-2.0
/** Chooses the addresses with which the `client` of an expectation is tested (expectations.ts). */
import { stripProvider } from "../../base/common/provider-region.ts";
import type { Trial } from "../../reconciler/what-if/trial.ts";
import { keyHigh, parseAddress, parsePrefix, v4Octets } from "../../steering/geo/prefix.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { SteeredName } from "../../steering/resource/types.ts";

/**
 * The client `site` or `site/PLACE`: a resolver without a client subnet that queries this server,
 * or the server at that place.
 */
export const SITE_CLIENT = /^site(?:\/(.+))?$/;

/** How many clients of a network or region are tested. */
const CLIENTS_MAX = 64;

/**
 * Returns the addresses to test for `client`: one address, or samples from all over a network or a
 * region such as EU/DE.
 */
export function sampleClientAddresses(
  trial: Trial,
  { policy }: SteeredName,
  client: string,
): readonly Uint8Array[] {
  const address = parseAddress(client);
  if (address !== null) return [address.octets];

  const prefix = parsePrefix(client);
  if (typeof prefix !== "string") {
    // An IPv6 network, or one smaller than a /24, is tested by its first address. `keyHigh` gives
    // an IPv4 address as a number.
    if (prefix.family === 6 || prefix.length > 24) return [prefix.octets];
    return spreadAddresses([[keyHigh(prefix.octets), 2 ** (32 - prefix.length)]]);
  }

  const networks = trial.networks(policy);
  if (networks === null) return [];
  // An exact match comes first, since ids of networks may differ only in case.
  const exact = networks.regions.indexOf(client);
  const lower = client.toLowerCase();
  const region =
    exact >= 0 ? exact : networks.regions.findIndex((name) => name.toLowerCase() === lower);

  // In a map with `isRouted`, a country also includes its states.
  const { policies, maps } = trial.compiled.core.desired;
  const isRouted = findResource(maps, findResource(policies, policy)?.map ?? "")?.isRouted;
  // A region is selected if it is the named one, the part of it that belongs to one provider, or in
  // a routed map a region within it.
  const isSelected = networks.regions.map(
    (name, i) =>
      i === region ||
      stripProvider(name) === networks.regions[region] ||
      (isRouted && name.toLowerCase().startsWith(`${lower}/`)),
  );

  // A leaf has the prefix length in bits 16 to 23, and the index of the region below.
  const ranges: [number, number][] = [];
  networks.leaves.forEach((leaf, i) => {
    const size = 2 ** (32 - ((leaf >>> 16) & 0xff));
    if (isSelected[leaf & 0xffff]) ranges.push([networks.starts[i]!, size]);
  });
  return ranges.length === 0 ? [] : spreadAddresses(ranges);
}

/**
 * Suggests a region for a country without its continent, or for a mistyped id. Country codes are
 * too short to guess typos.
 */
export function suggestRegion(client: string, regions: readonly string[]): string {
  const end = `/${client.toLowerCase()}`;
  const whole = regions.find((region) => region.toLowerCase().endsWith(end));
  if (whole !== undefined) return `; did you mean ${whole}?`;
  const ids = regions.filter((region) => /^(?:net|asn)\//.test(region));
  return suggestionText(client, ids);
}

/** Picks evenly spaced addresses from networks, each given by its start and size. */
function spreadAddresses(networks: readonly (readonly [number, number])[]): readonly Uint8Array[] {
  const total = networks.reduce((sum, [, size]) => sum + size, 0);
  const step = total / CLIENTS_MAX;
  const addresses: Uint8Array[] = [];
  // The networks are laid end to end, and cut into CLIENTS_MAX equal parts. The middle of each part
  // is picked. `passed` counts the addresses of the networks before this one.
  let passed = 0;
  for (const [start, size] of networks) {
    while ((addresses.length + 0.5) * step < passed + size) {
      const offset = Math.floor((addresses.length + 0.5) * step - passed);
      addresses.push(v4Octets(start + offset));
    }
    passed += size;
  }
  return addresses;
}
