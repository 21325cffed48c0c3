// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether the certificates, CA files, secrets and probe commands that the configuration
 * names are usable on this machine. It runs for `azimuth check` and at each reload. The `load`
 * functions used here return a string, the reason, if they fail. A path of "" means that no file is
 * configured.
 */

import { X509Certificate } from "node:crypto";
import { accessSync, constants } from "node:fs";
import { join } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { KEY_PURPOSES, servesPurpose } from "../../base/system/tls-peer.ts";
import { findIcmpObstacle } from "../../runtime/dataplane/icmp.ts";
import { loadAuthorities, loadIdentity } from "../../runtime/net/authorities.ts";
import {
  isCertificateFor,
  isValidNow,
  type LoadedTls,
  loadTls,
} from "../../runtime/net/tls-files.ts";
import { readSecret } from "../../runtime/net/token-file.ts";
import { NO_ACCESS } from "../../state/config/node/api.ts";
import type { EtcdConfig, RaftCluster } from "../../state/config/node/cluster.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import type { KeyUsers } from "../../steering/resource/key-uses.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { readCertificates } from "./expiries.ts";
import { secretFaults, sharedSecretFaults } from "./keyring.ts";

/**
 * Lists all faults of the certificates, secrets and commands that the configuration names.
 * `readKeyUsers` returns everything that uses TSIG keys, including the zones of the API.
 */
export function listCredentialFaults(
  loaded: {
    readonly node: Pick<
      NodeConfig,
      | "name"
      | "signing"
      | "tls"
      | "edns"
      | "apiAccess"
      | "webhooks"
      | "otlp"
      | "databases"
      | "cluster"
      | "commandsFolder"
    >;
    readonly state: Pick<DesiredState, "probes" | "loads" | "keys"> & KeyUsers;
  },
  readKeyUsers?: () => KeyUsers,
): readonly Fault[] {
  const { node, state } = loaded;
  const clientCa = node.apiAccess?.clientCa ?? "";
  return [
    ...certificateFaults(node),
    ...(node.tls.files?.clientCa === undefined ? missingClientCaFaults(state) : []),
    ...(node.tls.listen.length === 0 ? missingListenerFaults(state) : []),
    ...checkCaFiles("API_CLIENT_CA", new Set([clientCa])),
    ...checkCaFiles("API_PROVIDER_CA", new Set([node.apiAccess?.oidc?.ca ?? ""])),
    ...checkCaFiles("WEBHOOK_CA", new Set(node.webhooks?.map(({ ca }) => ca))),
    ...checkCaFiles("DATABASE_CA", new Set(node.databases?.map(({ ca }) => ca))),
    ...authorityFaults(state),
    ...probeFaults(state),
    ...commandFaults(state, node.commandsFolder),
    ...clusterFaults(node),
    ...secretFaults(loaded, readKeyUsers),
  ];
}

const placeOfFile = (file: string) => ({ file, line: 0, column: 0 });

const needsCertificate = ({ transfer }: Pick<Zone, "transfer">): boolean =>
  transfer.allowTransfer.some((rule) => rule.certificate !== undefined);
const needsTls = ({ transfer }: Pick<Zone, "transfer">): boolean =>
  transfer.allowTransfer.some(({ tls, certificate }) => tls && certificate === undefined);

// These filters are incremental: they examine only the zones that differ from their last list.
const selectCertified = createFilter<Zone>(apexOf, needsCertificate);
const selectEncrypted = createFilter<Zone>(apexOf, needsTls);

/** Without `node.tls.clientCa`, no client is asked for a certificate. */
function missingClientCaFaults({ zones, catalogs = [] }: KeyUsers): Fault[] {
  const [firstZone] = selectCertified(zones).values();
  const zone = firstZone ?? catalogs.find(needsCertificate);
  if (zone === undefined) return [];

  const detail = `allowTransfer of ${zone.apex} asks for a certificate, but node.tls.clientCa is not set`;
  return [fault("TLS_CLIENT_CA_MISSING", placeOfFile("node.tls"), detail)];
}

function missingListenerFaults({ zones, catalogs = [] }: KeyUsers): Fault[] {
  const [firstZone] = selectEncrypted(zones).values();
  const zone = firstZone ?? catalogs.find(needsTls);
  if (zone === undefined) return [];

  const detail = `allowTransfer of ${zone.apex} requires TLS, but node.tls.listen is empty; to allow clear text, write the address instead of a remote with tls`;
  return [fault("TLS_LISTENER_MISSING", placeOfFile("node.tls"), detail)];
}

/** Checks only the files that are named outside section `node`, which all servers of a cluster share. */
export function sharedFileFaults(
  state: Pick<DesiredState, "probes" | "loads" | "keys" | "remotes">,
): readonly Fault[] {
  return [...authorityFaults(state), ...probeFaults(state), ...sharedSecretFaults(state)];
}

/** Checks the server certificates for DNS and the API. The listeners reread the files themselves. */
export function certificateFaults({
  tls,
  apiAccess = NO_ACCESS,
}: Pick<NodeConfig, "tls" | "apiAccess">): readonly Fault[] {
  return [tls.files, apiAccess.files].flatMap((files) => {
    if (files === null) return [];
    const loaded = loadTls(files);
    if (typeof loaded !== "string") return [];
    return [fault("TLS_CERTIFICATE", placeOfFile(files.certificate), loaded)];
  });
}

/**
 * Checks the `ca` files and client certificates of probes, loads and remotes. The prober and the
 * transfer thread read them again by themselves.
 */
export function authorityFaults({
  probes,
  loads = [],
  remotes,
}: Pick<DesiredState, "probes" | "loads" | "remotes">): readonly Fault[] {
  const ofRemotes = remotes.map(({ tls }) => tls?.ca ?? "");
  return [
    ...checkCaFiles("PROBE_CA", new Set([...probes, ...loads].map(({ ca }) => ca))),
    ...checkCaFiles("REMOTE_CA", new Set(ofRemotes)),
    ...remotes.flatMap(({ id, tls }) => {
      if (!tls?.own) return [];
      const { certificate } = tls.own;
      const loaded = loadTls(tls.own);
      if (typeof loaded !== "string") return clientUsageFaults(certificate);
      return [fault("REMOTE_CERTIFICATE", placeOfFile(certificate), `remote ${id}: ${loaded}`)];
    }),
    ...loads.flatMap(({ id, certificate, key }) => {
      if (certificate === "") return [];
      // The "" stands for no CA file, since that was checked above.
      const loaded = loadIdentity("", certificate, key);
      if (typeof loaded !== "string") return clientUsageFaults(certificate);
      return [fault("LOAD_CERTIFICATE", placeOfFile(certificate), `load ${id}: ${loaded}`)];
    }),
  ];
}

/** Warns of a certificate that this server shows as a client, although it is only for servers. */
function clientUsageFaults(file: string): Fault[] {
  const [certificate] = file === "" ? [] : readCertificates(file);
  if (certificate === undefined || servesPurpose(certificate, KEY_PURPOSES.clientAuth)) return [];
  return [fault("TLS_CLIENT_USAGE", placeOfFile(file), `${file} lacks clientAuth`)];
}

function probeFaults({ probes }: Pick<DesiredState, "probes">): readonly Fault[] {
  return probes.flatMap(({ id, kind, secrets = [] }) => {
    const obstacle = kind === "icmp" ? findIcmpObstacle() : null;
    if (obstacle !== null) return [fault("PROBE_ICMP", placeOfFile(`probes.${id}`), obstacle)];

    return secrets.flatMap((secret) => {
      // Here a string is the secret itself, and anything else is an error.
      const value = readSecret(secret);
      if (typeof value === "string") return [];
      return [fault("PROBE_SECRET", placeOfFile(secret.file), `probe ${id}: ${value.message}`)];
    });
  });
}

function commandFaults(
  { probes }: Pick<DesiredState, "probes">,
  folder?: string,
): readonly Fault[] {
  return probes.flatMap(({ id, command }) => {
    const program = command?.[0];
    const obstacle = program === undefined ? null : commandObstacle(folder, program);
    return obstacle === null ? [] : [fault("PROBE_COMMAND", placeOfFile(`probes.${id}`), obstacle)];
  });
}

function commandObstacle(folder: string | undefined, program: string): string | null {
  if (folder === undefined) return "commands do not run on this server: set node.commands";
  try {
    accessSync(join(folder, program), constants.X_OK);
    return null;
  } catch {
    return `${join(folder, program)} is missing or not executable`;
  }
}

/** Checks the files with which this server identifies itself to its cluster, followers and etcd. */
function clusterFaults({ name, cluster }: Pick<NodeConfig, "name" | "cluster">): Fault[] {
  if (!cluster) return [];
  // With etcd, the server has a certificate of its own only if it publishes to followers.
  const files = "etcd" in cluster ? cluster.publish?.files : cluster.files;
  return [
    ...("etcd" in cluster ? etcdFaults(cluster.etcd) : []),
    ...(files === undefined ? [] : identityFaults(name, files)),
  ];
}

function identityFaults(name: string, { certificate, key, ca }: RaftCluster["files"]): Fault[] {
  const loaded = loadTls({ certificate, key });
  const detail =
    typeof loaded === "string" ? loaded : explainCertificateRefusal(name, certificate, loaded);
  const certificateProblems =
    detail === null ? clientUsageFaults(certificate) : [clusterFault(certificate, detail)];
  return [...certificateProblems, ...checkCaFiles("CLUSTER_CERTIFICATE", new Set([ca]))];
}

/** Why other servers refuse a certificate that can be read; null if they accept it. */
function explainCertificateRefusal(
  name: string,
  file: string,
  { options }: LoadedTls,
): string | null {
  const certificate = new X509Certificate(options.cert as Buffer);
  if (!isCertificateFor(certificate, name))
    return `the certificate ${file} is not for ${name} (node.name)`;
  return isValidNow(certificate)
    ? null
    : `the certificate ${file} is only valid from ${certificate.validFrom} to ${certificate.validTo}`;
}

function etcdFaults({ ca, certificate, key }: EtcdConfig): Fault[] {
  const loaded = certificate === "" ? null : loadTls({ certificate, key });
  const certificateProblems =
    typeof loaded === "string"
      ? [clusterFault(certificate, loaded)]
      : clientUsageFaults(certificate);
  return [...certificateProblems, ...checkCaFiles("CLUSTER_CERTIFICATE", new Set([ca]))];
}

function clusterFault(file: string, detail: string): Fault {
  return fault("CLUSTER_CERTIFICATE", placeOfFile(file), detail);
}

function checkCaFiles(key: Fault["key"], files: ReadonlySet<string>): Fault[] {
  return [...files].flatMap((file) => {
    const loaded = file === "" ? null : loadAuthorities(file);
    if (typeof loaded !== "string") return [];
    return [fault(key, placeOfFile(file), loaded)];
  });
}
