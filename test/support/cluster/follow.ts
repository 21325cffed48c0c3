// SPDX-License-Identifier: Apache-2.0
/** Subscribers of a cluster as processes, beside its servers (cluster.ts). */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { FollowingDocument } from "../../../src/state/revision/followers.ts";
import type { Cluster } from "../cluster.ts";

export interface Followed {
  readonly follow: readonly string[];
  readonly relays?: readonly string[];
  /** Others may follow this one. */
  readonly isRelay?: boolean;
}

/** Makes a server of `createCluster` one that follows others; to be called before it starts. */
export function makeSubscriber(cluster: Cluster, name: string, followed: Followed): void {
  const { follow, relays = [], isRelay = false } = followed;
  const named = (names: readonly string[]): string =>
    `{ ${names.map((one) => `${one}: "${cluster.address(one)}"`).join(", ")} }`;
  const lines = readFileSync(cluster.config(name), "utf8").split("\n");
  const rest = lines.filter((line) => !/^ {4}(servers|profile):/.test(line));
  const at = rest.indexOf("  cluster:") + 1;
  const own = [
    `    follow: ${named(follow)}`,
    ...(relays.length > 0 ? [`    relays: ${named(relays)}`] : []),
    ...(isRelay ? [`    listen: "${cluster.address(name)}"`] : []),
  ];
  writeFileSync(cluster.config(name), rest.toSpliced(at, 0, ...own).join("\n"));
}

/** Whom a subscriber follows, as soon as `holds`. */
export async function untilFollowing(
  cluster: Cluster,
  name: string,
  holds: (following: FollowingDocument) => boolean,
): Promise<FollowingDocument> {
  const fleet = await cluster.until(name, ({ following }) => {
    return following !== undefined && holds(following);
  });
  return fleet.following!;
}

export const stateFolder = (cluster: Cluster, name: string): string =>
  join(cluster.folder(name), "state");
