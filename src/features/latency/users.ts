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

/**
 * The number of distinct tags. Thousands of networks share one, so a tag may be sent to other
 * servers.
 */
export const TAGS = 4096;

export interface User {
  /**
   * A hash of `tag` with a random key of this process. The statistics use it to count distinct
   * networks.
   */
  readonly network: number;
  /** A short hash of the network (a /24, or for IPv6 a /32), below TAGS. */
  readonly tag: number;
  /**
   * A checksum of the /24 or /48, the same on all servers. It is used only for what agents report.
   */
  readonly checksum: number;
  /**
   * The network's slot in the counts of reachability, the same on all servers. It is too short to
   * identify a network.
   */
  readonly slot: number;
  readonly regions: readonly { readonly map: string; readonly region: string }[];
}

export interface UserLocator {
  /** Locates the user with this valid address. */
  (address: string): User;
  of(located: Pick<User, "tag" | "regions"> & { readonly checksum?: number }): User;
}

export function createUserLocator(publisher: Pick<Publisher, "image">): UserLocator {
  /** Known only to this process, so that an attacker cannot choose the hash of a network. */
  const key = randomInt(2 ** 32);
  const client = { family: 0, high: 0, low: 0, scopeBase: 0 };

  const completeUser: UserLocator["of"] = ({ tag, checksum = tag, regions }) => {
    return { network: mixHash(tag ^ key), tag, checksum, slot: tag % SLOTS, regions };
  };

  const locateAddress = (address: string): User => {
    const { maps, views } = publisher.image;
    const octets = addressFromText(address)!;
    setClient(client, octets, 0, octets.length === 4 ? 4 : 6, octets.length * 8);

    // The network is a /24, or for IPv6 a /32, so that one IPv6 customer with many subnets counts
    // once.
    const network = client.family === 4 ? client.high >>> 8 : ~client.high;
    const regions = maps
      .filter(({ id }) => !isHidden(id))
      .map(({ id, ref }) => {
        return { map: id, region: regionName(views, ref, locate(views, ref, client) & 0xffff) };
      });

    const checksum = clientKey(client, client.family === 4 ? 24 : 48, 0) >> 2;
    return completeUser({ tag: (mixHash(network) >>> 0) % TAGS, checksum, regions });
  };
  return Object.assign(locateAddress, { of: completeUser });
}
