// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the section `node.cluster` for the cluster thread. A server either votes in a Raft
 * cluster (`servers`), shares its configuration through etcd (`etcd`), or only copies from a
 * cluster (`follow`, see follow.ts).
 */

import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import type { RolloutPlan } from "../../revision/rollout.ts";
import {
  type ListenAddress,
  type NamedAddress,
  parsePeerAddress,
  parseSingleAddress,
  reachesOwnListener,
} from "../listen.ts";
import type { NodeFields } from "../schema.ts";
import {
  checkDuplicateAddress,
  decodeFollow,
  describeOwnAddressFault,
  type FollowCluster,
} from "./follow.ts";

/** Plain data: passes between threads. */
export type ClusterConfig = RaftCluster | EtcdCluster | FollowCluster;

/** Servers that agree among themselves by Raft. */
export interface RaftCluster {
  readonly listen: ListenAddress;
  /** All servers, including this one. */
  readonly servers: readonly NamedAddress[];
  /** Absolute paths. */
  readonly files: { readonly certificate: string; readonly key: string; readonly ca: string };
  /** `lan` or `wan`: how soon a leader is replaced. */
  readonly profile: NodeFields["cluster"]["profile"];
  /** Whether health is decided by a vote of the servers, or by each one's own probes. */
  readonly verdicts: NodeFields["cluster"]["verdicts"];
  /**
   * The regions, as location paths, for which this server's probe results count. All regions if
   * absent.
   */
  readonly speaksFor?: readonly string[];
  readonly rollout: RolloutPlan;
}

/** Servers that agree through etcd. */
export interface EtcdCluster {
  readonly etcd: EtcdConfig;
  /** Where followers may connect to this server. Null or absent if they cannot. */
  readonly publish?: Pick<RaftCluster, "listen" | "files"> | null;
  readonly verdicts: NodeFields["cluster"]["verdicts"];
  /**
   * The regions, as location paths, for which this server's probe results count. All regions if
   * absent.
   */
  readonly speaksFor?: readonly string[];
  readonly rollout: RolloutPlan;
}

export interface EtcdConfig {
  readonly endpoints: readonly string[];
  /** The prefix of all keys, without a final slash. */
  readonly prefix: string;
  /** This field and the following ones are "" if not set. Paths are absolute. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
  readonly user: string;
  readonly passwordFile: string;
}

/** Returns the address that a voter has for itself in `node.cluster.servers`. */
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

/**
 * Returns null without a cluster. The kind of cluster is the first of `follow`, `etcd` and
 * `servers` that is given.
 */
export function decodeCluster(
  { cluster }: NodeFields,
  name: string,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): ClusterConfig | null {
  const { certificate, key, ca, profile, verdicts, speaksFor } = cluster;
  const vote = { verdicts, ...(speaksFor && { speaksFor }) };
  const rollout = decodeRolloutPlan(cluster.rollout);
  const placeAt = (...path: readonly string[]) => placeOf(["node", "cluster", ...path]);
  const absolute = (path: string | undefined): string =>
    path === undefined ? "" : resolvePath(path);

  if (speaksFor !== undefined && verdicts === "own") {
    const detail =
      "`speaksFor` cannot be combined with `verdicts: own`, because each server then uses only its own probe results";
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeAt("speaksFor"), detail));
  }

  if (Object.keys(cluster.follow).length > 0)
    return decodeFollow({ cluster }, name, absolute, placeAt, faults);
  if (Object.keys(cluster.relays).length > 0) {
    const detail =
      "`relays` needs `follow`: list the servers of the cluster there, so that relayed data can be verified";
    faults.push(fault("CONFIG_VALUE", placeAt("relays"), detail));
  }

  const servers = parseServers(cluster.servers);
  // `prefix` has a default, so it does not show that the operator wants etcd.
  const { endpoints, prefix: _, ...credentials } = cluster.etcd;
  if (endpoints.length === 0 && Object.keys(credentials).length > 0) {
    faults.push(fault("CONFIG_KEY_MISSING", placeAt("etcd"), "endpoints is missing"));
  }
  if (endpoints.length > 0) {
    if (servers.length > 0) {
      faults.push(
        fault("CONFIG_VALUE", placeAt("servers"), "give either `etcd` or `servers`, not both"),
      );
    }
    const publish = decodePublish({ cluster }, absolute, placeAt, faults);
    return { etcd: decodeEtcd(cluster.etcd, absolute, placeAt, faults), publish, ...vote, rollout };
  }

  if (servers.length === 0) {
    const hasClusterOptions = [certificate, key, ca, cluster.listen, speaksFor].some(
      (option) => option !== undefined,
    );
    if (hasClusterOptions)
      faults.push(fault("CONFIG_KEY_MISSING", placeAt(), "servers is missing"));
    return null;
  }

  const raft = decodeRaft({ cluster }, { name, servers }, absolute, placeAt, faults);
  return raft && { ...raft, profile, ...vote, rollout };
}

/** Leaves out the servers whose address cannot be parsed. */
function parseServers(texts: NodeFields["cluster"]["servers"]): NamedAddress[] {
  return Object.entries(texts).flatMap(([id, text]) => {
    // An address such as `*:5301` is kept, so that `decodeRaft` can report it.
    const address = parsePeerAddress(text) ?? parseSingleAddress(text);
    return address === null ? [] : [{ name: id, address }];
  });
}

/** Decodes the addresses and files of a voter. Returns null if `servers` lacks this server, `name`. */
function decodeRaft(
  { cluster }: Pick<NodeFields, "cluster">,
  { name, servers }: { readonly name: string; readonly servers: readonly NamedAddress[] },
  absolute: (path: string | undefined) => string,
  placeAt: (...path: readonly string[]) => Place,
  faults: Fault[],
): Pick<RaftCluster, "listen" | "servers" | "files"> | null {
  const { certificate, key, ca } = cluster;
  const missing = Object.entries({ certificate, key, ca }).find(([, path]) => path === undefined);
  if (missing !== undefined)
    faults.push(fault("CONFIG_KEY_MISSING", placeAt(), `${missing[0]} is missing`));

  const thisServer = servers.find((server) => server.name === name);
  if (thisServer === undefined) {
    const detail = `servers must include this server, ${name} (node.name)`;
    faults.push(fault("CONFIG_REFERENCE", placeAt("servers"), detail));
    return null;
  }

  // With a host name the server listens on all addresses: the name may resolve only once the server
  // runs, and to another address after each start.
  const listen =
    parseSingleAddress(cluster.listen ?? cluster.servers[name]!) ??
    parseSingleAddress(`*:${thisServer.address.port}`)!;

  // Each other server must not lead back to this one's listener. No address may be listed twice,
  // and each must be one that can be connected to.
  for (const { name: id, address } of servers) {
    if (id !== name && reachesOwnListener(listen, address)) {
      faults.push(
        fault("CONFIG_REFERENCE", placeAt("servers", id), describeOwnAddressFault(id, address)),
      );
    } else checkDuplicateAddress(servers, id, placeAt("servers", id), faults);

    if (parsePeerAddress(cluster.servers[id]!) !== null) continue;
    const detail = `${id} needs an address and a port that the others can reach`;
    faults.push(fault("CONFIG_LISTEN", placeAt("servers", id), detail));
  }

  const files = { certificate: absolute(certificate), key: absolute(key), ca: absolute(ca) };
  return { listen, servers, files };
}

function decodeRolloutPlan({
  stages,
  stageSecs,
  ...limits
}: NodeFields["cluster"]["rollout"]): RolloutPlan {
  return { stages, stageMs: stageSecs * 1000, limits };
}

/** Decodes the listener for followers of a server that uses etcd. Returns null without `listen`. */
function decodePublish(
  { cluster }: Pick<NodeFields, "cluster">,
  absolute: (path: string | undefined) => string,
  placeAt: (...path: readonly string[]) => Place,
  faults: Fault[],
): EtcdCluster["publish"] {
  const listen = parseSingleAddress(cluster.listen ?? "");
  const { certificate, key, ca } = cluster;
  const files = { certificate: absolute(certificate), key: absolute(key), ca: absolute(ca) };
  const missing = Object.entries(files).find(([, file]) => file === "");
  if (listen === null) return null;

  if (missing !== undefined)
    faults.push(fault("CONFIG_KEY_MISSING", placeAt(), `${missing[0]} is missing`));
  return { listen, files };
}

function decodeEtcd(
  fields: NodeFields["cluster"]["etcd"],
  absolute: (path: string | undefined) => string,
  placeAt: (...path: readonly string[]) => Place,
  faults: Fault[],
): EtcdConfig {
  const { endpoints, prefix, user = "", ca, certificate, key, passwordFile } = fields;

  // Each of these options needs the other one of its pair.
  const pairs = [
    ["certificate", certificate, "key", key],
    ["user", user || undefined, "passwordFile", passwordFile],
  ] as const;
  for (const [firstName, first, secondName, second] of pairs) {
    if ((first === undefined) === (second === undefined)) continue;
    const missing = first === undefined ? firstName : secondName;
    faults.push(fault("CONFIG_KEY_MISSING", placeAt("etcd"), `${missing} is missing`));
  }

  return {
    endpoints: endpoints.map((url) => new URL(url).origin),
    prefix: prefix.replace(/\/+$/, ""),
    ca: absolute(ca),
    certificate: absolute(certificate),
    key: absolute(key),
    user,
    passwordFile: absolute(passwordFile),
  };
}

/** A single server does; a voter does if it has `node.signing.secretFile`; a follower never does. */
export function holdsPrivateKeys(cluster: object | null | undefined, secretFile: string): boolean {
  return !cluster || (!("follow" in cluster) && secretFile !== "");
}
