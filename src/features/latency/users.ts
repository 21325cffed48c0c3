// SPDX-License-Identifier: Apache-2.0
/**
 * Locates the users whose browsers send reports, without keeping their addresses: the result has
 * only the region of the user in each map, and a checksum of the network.
 */
import { randomInt } from "node:crypto";
import { addressFromText } from "../../base/common/address.ts";
import { isHidden } from "../../base/common/alias-id.ts";
import { mixHash } from "../../base/common/hash.ts";
import type { Publisher } from "../../runtime/dataplane/publisher.ts";
import { clientKey } from "../../serving/answer/choose.ts";
import { locate, setClient } from "../../serving/answer/locate.ts";
import { regionName } from "../../serving/table/map-regions.ts";
import { SLOTS } from "../../steering/planning/reachability.ts";

/** Thousands of networks have the same tag, so it may be sent to other servers. */
export const TAGS = 4096;

export interface User {
  readonly network: number;
  readonly tag: number;
  /** Of the /24 or /48, the same on all servers. It is used only for what agents report. */
  readonly checksum: number;
  /** Of the network, the same on all servers. It is too short to identify one. */
  readonly slot: number;
  readonly regions: readonly { readonly map: string; readonly region: string }[];
}

export interface UserLocator {
  /** It gets a valid address. */
  (address: string): User;
  /** A user that another server has located. */
  of(located: Pick<User, "tag" | "regions"> & { readonly checksum?: number }): User;
}

export function createUserLocator(publisher: Pick<Publisher, "image">): UserLocator {
  /** Of this process alone, so that nobody can choose the slot of a network. */
  const key = randomInt(2 ** 32);
  const client = { family: 0, high: 0, low: 0, scopeBase: 0 };
  const of: UserLocator["of"] = ({ tag, checksum = tag, regions }) => {
    return { network: mixHash(tag ^ key), tag, checksum, slot: tag % SLOTS, regions };
  };
  const at = (address: string): User => {
    const { maps, views } = publisher.image;
    const octets = addressFromText(address)!;
    setClient(client, octets, 0, octets.length === 4 ? 4 : 6, octets.length * 8);
    // A /24, or for IPv6 a /32: a customer with less of that space than a provider counts once.
    const network = client.family === 4 ? client.high >>> 8 : ~client.high;
    const regions = maps
      .filter(({ id }) => !isHidden(id))
      .map(({ id, ref }) => {
        return { map: id, region: regionName(views, ref, locate(views, ref, client) & 0xffff) };
      });
    const checksum = clientKey(client, client.family === 4 ? 24 : 48, 0) >> 2;
    return of({ tag: (mixHash(network) >>> 0) % TAGS, checksum, regions });
  };
  return Object.assign(at, { of });
}
