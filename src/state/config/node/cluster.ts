// SPDX-License-Identifier: Apache-2.0
/** Decodes the section `node.cluster` for the cluster thread. */

import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import type { RolloutPlan } from "../../revision/rollout.ts";
import {
  isSamePlace,
  type ListenAddress,
  lastAddress,
  type NamedAddress,
  peerAddress,
} from "../listen.ts";
import type { NodeFields } from "../schema.ts";
import { decodeFollow, type FollowCluster, ownAddressText, refuseTwice } from "./follow.ts";

/** Plain data: passes between threads. */
export type ClusterConfig = RaftCluster | EtcdCluster | FollowCluster;

/** Servers that agree among themselves. */
export interface RaftCluster {
  readonly listen: ListenAddress;
  /** All of them, this one too, by name. */
  readonly servers: readonly NamedAddress[];
  /** Absolute paths. */
  readonly files: { readonly certificate: string; readonly key: string; readonly ca: string };
  readonly profile: NodeFields["cluster"]["profile"];
  readonly verdicts: NodeFields["cluster"]["verdicts"];
  /** Location paths; not given: all regions. */
  readonly speaksFor?: readonly string[];
  readonly rollout: RolloutPlan;
}

/** Servers that agree by way of an etcd. */
export interface EtcdCluster {
  readonly etcd: EtcdConfig;
  /** Where others may follow this server; null: nowhere. Missing in what a version without it has kept. */
  readonly publish?: Pick<RaftCluster, "listen" | "files"> | null;
  readonly verdicts: NodeFields["cluster"]["verdicts"];
  /** Location paths; not given: all regions. */
  readonly speaksFor?: readonly string[];
  readonly rollout: RolloutPlan;
}

export interface EtcdConfig {
  readonly endpoints: readonly string[];
  /** Without a slash at its end. */
  readonly prefix: string;
  /** Absolute paths, and the user; "" for none. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
  readonly user: string;
  readonly passwordFile: string;
}

/** Where the others reach a voter, by its own file. */
export function findOwnAddress({
  name,
  cluster,
}: {
  readonly name: string;
  readonly cluster?: ClusterConfig | null | undefined;
}): NamedAddress["address"] | undefined {
  const servers = cluster && "servers" in cluster ? cluster.servers : [];
  return servers.find((server) => server.name === name)?.address;
}

/** Null without a cluster. */
export function decodeCluster(
  { cluster }: NodeFields,
  name: string,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): ClusterConfig | null {
  const { certificate, key, ca, profile, verdicts, speaksFor } = cluster;
  const vote = { verdicts, ...(speaksFor && { speaksFor }) };
  const rollout = planOf(cluster.rollout);
  const at = (...path: readonly string[]) => placeOf(["node", "cluster", ...path]);
  if (speaksFor !== undefined && verdicts === "own") {
    const detail =
      "`speaksFor` cannot be combined with `verdicts: own`, because each server then uses only its own probe results";
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", at("speaksFor"), detail));
  }
  const path = (one: string | undefined): string => (one === undefined ? "" : resolvePath(one));
  if (Object.keys(cluster.follow).length > 0)
    return decodeFollow({ cluster }, name, path, at, faults);
  if (Object.keys(cluster.relays).length > 0) {
    const detail =
      "`relays` needs `follow`: list the servers of the cluster there, so that relayed data can be verified";
    faults.push(fault("CONFIG_VALUE", at("relays"), detail));
  }
  const servers = Object.entries(cluster.servers).flatMap(([id, text]) => {
    const address = peerAddress(text) ?? lastAddress(text);
    return address === null ? [] : [{ name: id, address }];
  });
  const { endpoints, prefix: _, ...credentials } = cluster.etcd;
  if (endpoints.length === 0 && Object.keys(credentials).length > 0) {
    faults.push(fault("CONFIG_KEY_MISSING", at("etcd"), "endpoints is missing"));
  }
  if (endpoints.length > 0) {
    if (servers.length > 0) {
      faults.push(
        fault("CONFIG_VALUE", at("servers"), "give either `etcd` or `servers`, not both"),
      );
    }
    const publish = decodePublish({ cluster }, path, at, faults);
    return { etcd: decodeEtcd(cluster.etcd, path, at, faults), publish, ...vote, rollout };
  }
  if (servers.length === 0) {
    const isMeant = [certificate, key, ca, cluster.listen, speaksFor].some(
      (one) => one !== undefined,
    );
    if (isMeant) faults.push(fault("CONFIG_KEY_MISSING", at(), "servers is missing"));
    return null;
  }
  const missing = Object.entries({ certificate, key, ca }).find(([, path]) => path === undefined);
  if (missing !== undefined)
    faults.push(fault("CONFIG_KEY_MISSING", at(), `${missing[0]} is missing`));
  const own = servers.find((one) => one.name === name);
  if (own === undefined) {
    const detail = `servers must include this server, ${name} (node.name)`;
    faults.push(fault("CONFIG_REFERENCE", at("servers"), detail));
    return null;
  }
  // A host name may resolve only once this server runs, and to another address after each start.
  const listen =
    lastAddress(cluster.listen ?? cluster.servers[name]!) ?? lastAddress(`*:${own.address.port}`)!;
  for (const { name: id, address } of servers) {
    if (id !== name && isSamePlace(listen, address)) {
      faults.push(fault("CONFIG_REFERENCE", at("servers", id), ownAddressText(id, address)));
    } else refuseTwice(servers, id, at("servers", id), faults);
    if (peerAddress(cluster.servers[id]!) !== null) continue;
    const detail = `${id} needs an address and a port that the others can reach`;
    faults.push(fault("CONFIG_LISTEN", at("servers", id), detail));
  }
  return {
    listen,
    servers,
    files: { certificate: path(certificate), key: path(key), ca: path(ca) },
    profile,
    ...vote,
    rollout,
  };
}

function planOf({ stages, stageSecs, ...limits }: NodeFields["cluster"]["rollout"]): RolloutPlan {
  return { stages, stageMs: stageSecs * 1000, limits };
}

/** Where others may follow a server that agrees by way of an etcd. */
function decodePublish(
  { cluster }: Pick<NodeFields, "cluster">,
  path: (one: string | undefined) => string,
  at: (...path: readonly string[]) => Place,
  faults: Fault[],
): EtcdCluster["publish"] {
  const listen = lastAddress(cluster.listen ?? "");
  const { certificate, key, ca } = cluster;
  const files = { certificate: path(certificate), key: path(key), ca: path(ca) };
  const lacking = Object.entries(files).find(([, file]) => file === "");
  if (listen === null) return null;
  if (lacking !== undefined)
    faults.push(fault("CONFIG_KEY_MISSING", at(), `${lacking[0]} is missing`));
  return { listen, files };
}

function decodeEtcd(
  fields: NodeFields["cluster"]["etcd"],
  path: (one: string | undefined) => string,
  at: (...path: readonly string[]) => Place,
  faults: Fault[],
): EtcdConfig {
  const { endpoints, prefix, user = "", ca, certificate, key, passwordFile } = fields;
  const pairs = [
    ["certificate", certificate, "key", key],
    ["user", user || undefined, "passwordFile", passwordFile],
  ] as const;
  for (const [one, first, other, second] of pairs) {
    if ((first === undefined) === (second === undefined)) continue;
    const missing = first === undefined ? one : other;
    faults.push(fault("CONFIG_KEY_MISSING", at("etcd"), `${missing} is missing`));
  }
  return {
    endpoints: endpoints.map((url) => new URL(url).origin),
    prefix: prefix.replace(/\/+$/, ""),
    ca: path(ca),
    certificate: path(certificate),
    key: path(key),
    user,
    passwordFile: path(passwordFile),
  };
}
