// SPDX-License-Identifier: Apache-2.0
/** Decodes `node.cluster.follow`: a server that takes its configuration from a cluster, and only answers. */
import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import {
  isSamePlace,
  type ListenAddress,
  lastAddress,
  listenText,
  type NamedAddress,
  type PeerAddress,
  peerAddress,
} from "../listen.ts";
import type { NodeFields } from "../schema.ts";

export interface FollowCluster {
  /** Servers of the cluster by name: their signed messages are accepted through any relay. */
  readonly follow: readonly NamedAddress[];
  /** Servers that pass it on, and are asked first. */
  readonly relays: readonly NamedAddress[];
  /** Where this server passes it on; null: it does not. */
  readonly listen: ListenAddress | null;
  /** Absolute paths. */
  readonly files: { readonly certificate: string; readonly key: string; readonly ca: string };
  readonly verdicts: NodeFields["cluster"]["verdicts"];
}

export function decodeFollow(
  { cluster }: Pick<NodeFields, "cluster">,
  name: string,
  path: (one: string | undefined) => string,
  at: (...path: readonly string[]) => Place,
  faults: Fault[],
): FollowCluster {
  const { certificate, key, ca, verdicts, speaksFor } = cluster;
  const listen = lastAddress(cluster.listen ?? "");
  const missing = Object.entries({ certificate, key, ca }).find(([, file]) => file === undefined);
  if (missing !== undefined)
    faults.push(fault("CONFIG_KEY_MISSING", at(), `${missing[0]} is missing`));
  const others = Object.keys(cluster.servers).length + cluster.etcd.endpoints.length;
  if (others > 0) {
    const detail =
      "a server that follows a cluster is not a member of one: remove `servers` and `etcd`";
    faults.push(fault("CONFIG_VALUE", at("follow"), detail));
  }
  // With `verdicts: own` it is an error already.
  if (speaksFor !== undefined && verdicts !== "own") {
    const detail =
      "`speaksFor` has no effect with `follow`, because a follower has no vote on health";
    faults.push(fault("CONFIG_NO_EFFECT", at("speaksFor"), detail));
  }
  const decode = (section: "follow" | "relays"): readonly NamedAddress[] => {
    const servers = Object.entries(cluster[section]).flatMap(([id, text]) => {
      const address = peerAddress(text);
      const refuse = (key: "CONFIG_LISTEN" | "CONFIG_REFERENCE", detail: string) => {
        faults.push(fault(key, at(section, id), detail));
        return [];
      };
      if (id === name) return refuse("CONFIG_REFERENCE", `${id} is this server (node.name)`);
      if (address === null) {
        return refuse("CONFIG_LISTEN", `${id} needs an address and a port to connect to`);
      }
      if (listen !== null && isSamePlace(listen, address)) {
        return refuse("CONFIG_REFERENCE", ownAddressText(id, address));
      }
      return [{ name: id, address }];
    });
    for (const { name: id } of servers) refuseTwice(servers, id, at(section, id), faults);
    return servers;
  };
  return {
    follow: decode("follow"),
    relays: decode("relays"),
    listen,
    files: { certificate: path(certificate), key: path(key), ca: path(ca) },
    verdicts,
  };
}

/** The address of the server `id` belongs to one before it: its certificate would never be the right one. */
export function refuseTwice(
  servers: readonly NamedAddress[],
  id: string,
  place: Place,
  faults: Fault[],
): void {
  const text = (one: NamedAddress | undefined) => one && listenText(one.address);
  const own = text(servers.find((one) => one.name === id));
  const first = servers.find((one) => text(one) === own);
  if (first === undefined || first.name === id) return;
  faults.push(fault("CONFIG_REFERENCE", place, `${id} has the address of ${first.name}, ${own}`));
}

export function ownAddressText(id: string, address: PeerAddress): string {
  return `${id}: this server itself listens on ${listenText(address)}`;
}
