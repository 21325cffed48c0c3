// SPDX-License-Identifier: Apache-2.0
/** Lists the certificates and secret files that a configuration names. */
import type { PlainState } from "../../steering/resource/types.ts";
import { NO_ACCESS } from "./node/api.ts";
import type { NodeConfig } from "./node.ts";

export function listCredentialFiles({
  node,
  state,
}: {
  readonly node: Pick<
    NodeConfig,
    "tls" | "edns" | "apiAccess" | "webhooks" | "otlp" | "databases" | "cluster" | "signing"
  >;
  readonly state: Pick<PlainState, "keys" | "probes" | "loads" | "remotes">;
}): readonly string[] {
  const { certificate = "", key = "" } = node.tls.files ?? {};
  const files = new Set([certificate, key, node.edns.cookies.secretFile]);
  files.add(node.tls.files?.clientCa ?? "");

  const { files: apiFiles, clientCa, tokens, oidc } = node.apiAccess ?? NO_ACCESS;
  files
    .add(apiFiles?.certificate ?? "")
    .add(apiFiles?.key ?? "")
    .add(clientCa);
  for (const { file } of tokens) files.add(file);
  files.add(oidc?.secretFile ?? "").add(oidc?.ca ?? "");

  files.add(node.otlp?.tokenFile ?? "").add(node.signing?.secretFile ?? "");
  for (const file of listClusterFiles(node.cluster)) files.add(file);
  for (const { secretFile, ca } of node.webhooks ?? []) files.add(secretFile).add(ca);
  for (const { secretFile, ca } of node.databases ?? []) files.add(secretFile).add(ca);
  for (const file of listSharedCredentialFiles(state)) files.add(file);

  files.delete("");
  return [...files];
}

export function listSharedCredentialFiles(
  state: Pick<PlainState, "keys" | "probes" | "loads" | "remotes">,
): readonly string[] {
  const files = new Set<string>();
  for (const { secretFile } of state.keys) files.add(secretFile);
  for (const { ca, secrets = [] } of state.probes) {
    files.add(ca);
    for (const { file } of secrets) files.add(file);
  }

  for (const { ca, tokenFile, certificate, key: clientKey } of state.loads ?? []) {
    for (const file of [ca, tokenFile, certificate, clientKey]) files.add(file);
  }
  for (const { tls } of state.remotes) {
    for (const file of [tls?.ca, tls?.own?.certificate, tls?.own?.key]) files.add(file ?? "");
  }

  files.delete("");
  return [...files];
}

function listClusterFiles(cluster: NodeConfig["cluster"]): readonly string[] {
  if (!cluster) return [];
  if (!("etcd" in cluster)) return Object.values(cluster.files);

  const { ca, certificate, key, passwordFile } = cluster.etcd;
  return [ca, certificate, key, passwordFile, ...Object.values(cluster.publish?.files ?? {})];
}
