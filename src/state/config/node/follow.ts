// SPDX-License-Identifier: Apache-2.0
/** Decodes `node.cluster.follow`: a server that takes its configuration from a cluster, and only answers. */
import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import {
  type ListenAddress,
  listenText,
  type NamedAddress,
  type PeerAddress,
  parsePeerAddress,
  parseSingleAddress,
  reachesOwnListener,
} from "../listen.ts";
import type { NodeFields } from "../schema.ts";

export interface FollowCluster {
  /** Servers of the cluster by name: their signed messages are accepted through any relay. */
  readonly follow: readonly NamedAddress[];
  /** Followers that relay the cluster's data. They are tried first. */
  readonly relays: readonly NamedAddress[];
  /** Where this server relays the data to other followers; null if it is not a relay. */
  readonly listen: ListenAddress | null;
  /** Absolute paths. */
  readonly files: { readonly certificate: string; readonly key: string; readonly ca: string };
  readonly verdicts: NodeFields["cluster"]["verdicts"];
}

export function decodeFollow(
  { cluster }: Pick<NodeFields, "cluster">,
  name: string,
  absolute: (path: string | undefined) => string,
  placeAt: (...path: readonly string[]) => Place,
  faults: Fault[],
): FollowCluster {
  const { certificate, key, ca, verdicts, speaksFor } = cluster;
  const listen = parseSingleAddress(cluster.listen ?? "");

  const missing = Object.entries({ certificate, key, ca }).find(([, file]) => file === undefined);
  if (missing !== undefined)
    faults.push(fault("CONFIG_KEY_MISSING", placeAt(), `${missing[0]} is missing`));

  const memberCount = Object.keys(cluster.servers).length + cluster.etcd.endpoints.length;
  if (memberCount > 0) {
    const detail =
      "a server that follows a cluster is not a member of one: remove `servers` and `etcd`";
    faults.push(fault("CONFIG_VALUE", placeAt("follow"), detail));
  }

  // With `verdicts: own`, `decodeCluster` has already reported an error.
  if (speaksFor !== undefined && verdicts !== "own") {
    const detail =
      "`speaksFor` has no effect with `follow`, because a follower has no vote on health";
    faults.push(fault("CONFIG_NO_EFFECT", placeAt("speaksFor"), detail));
  }

  const decodeServers = (section: "follow" | "relays"): readonly NamedAddress[] => {
    const servers = Object.entries(cluster[section]).flatMap(([id, text]) => {
      const address = parsePeerAddress(text);
      const refuse = (key: "CONFIG_LISTEN" | "CONFIG_REFERENCE", detail: string) => {
        faults.push(fault(key, placeAt(section, id), detail));
        return [];
      };

      if (id === name) return refuse("CONFIG_REFERENCE", `${id} is this server (node.name)`);
      if (address === null) {
        return refuse("CONFIG_LISTEN", `${id} needs an address and a port to connect to`);
      }
      if (listen !== null && reachesOwnListener(listen, address)) {
        return refuse("CONFIG_REFERENCE", describeOwnAddressFault(id, address));
      }
      return [{ name: id, address }];
    });

    for (const { name: id } of servers)
      checkDuplicateAddress(servers, id, placeAt(section, id), faults);
    return servers;
  };

  return {
    follow: decodeServers("follow"),
    relays: decodeServers("relays"),
    listen,
    files: { certificate: absolute(certificate), key: absolute(key), ca: absolute(ca) },
    verdicts,
  };
}

/**
 * Reports a fault if the server `id` has the address of one listed before it. The certificate at
 * that address could never match both names.
 */
export function checkDuplicateAddress(
  servers: readonly NamedAddress[],
  id: string,
  place: Place,
  faults: Fault[],
): void {
  const addressOf = (server: NamedAddress | undefined) => server && listenText(server.address);
  const address = addressOf(servers.find((server) => server.name === id));
  const first = servers.find((server) => addressOf(server) === address);
  if (first === undefined || first.name === id) return;
  faults.push(
    fault("CONFIG_REFERENCE", place, `${id} has the address of ${first.name}, ${address}`),
  );
}

export function describeOwnAddressFault(id: string, address: PeerAddress): string {
  return `${id}: this server itself listens on ${listenText(address)}`;
}
