// SPDX-License-Identifier: Apache-2.0
/**
 * Restores secrets before `azimuth apply` sends a configuration. An export replaces inline secrets
 * by a placeholder, so that the files can be kept in version control
 * (src/state/config/inline-secrets.ts). Each placeholder gets its value from the configuration in
 * force.
 */
import { hash } from "node:crypto";
import { listText } from "../../base/common/list-text.ts";
import { textOf } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import type { SharedFiles } from "../../cluster/client.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { KEPT_SECRET } from "../../state/config/checkout.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { askClusterOrExit, type ClusterContext } from "./run-context.ts";

const NAMED_MAX = 5;

export async function restoreKeptSecrets(
  context: ClusterContext,
  shared: SharedFiles,
): Promise<SharedFiles | Refusal> {
  const config = shared.files.find(({ path }) => path === SHARED_CONFIG_NAME);
  const text = config === undefined ? "" : textOf(config.octets);
  if (!text.includes(KEPT_SECRET)) return shared;

  const { findKeptSecrets, readInlineSecrets, replaceInlineSecrets } = await import(
    "../../state/config/inline-secrets.ts"
  );
  const inForce = await fetchConfigInForce(context);
  const knownSecrets = readInlineSecrets(inForce ?? readServerConfig(context));

  const { secrets, unknown } = findKeptSecrets(text, knownSecrets);
  // Completes "..., but ". `lack` is what the revision in force has in place of the secret.
  const explain = (lack: string): string =>
    inForce === null
      ? "the cluster has no revision yet: run the first `azimuth apply` on the server"
      : `the revision in force has ${lack}`;
  if (unknown.keys.length > 0) {
    const why = explain("no secret for that key: use secretFile");
    return {
      error: `key ${listText(unknown.keys, NAMED_MAX)} has \`secret: ${KEPT_SECRET}\`, but ${why}`,
    };
  }
  if (unknown.sources.length > 0) {
    const why = explain("another address for it: use tokenFile, or write the token itself");
    return {
      error: `the address of source ${listText(unknown.sources, NAMED_MAX)} has \`${KEPT_SECRET}\`, but ${why}`,
    };
  }

  const octets = new TextEncoder().encode(replaceInlineSecrets(text, secrets));
  const restored = { path: SHARED_CONFIG_NAME, digest: hash("sha256", octets), octets };
  return { files: shared.files.map((file) => (file === config ? restored : file)) };
}

/** Null before the first revision. */
async function fetchConfigInForce(context: ClusterContext): Promise<string | null> {
  const { files } = await askClusterOrExit(context, { kind: "files", revision: null });
  const digest = new Map(files).get(SHARED_CONFIG_NAME);
  if (digest === undefined) return null;

  const [octets] = await askClusterOrExit(context, { kind: "content", digests: [digest] });
  return textOf(octets!);
}

/** Until its first revision a server has the secrets in its own file. */
function readServerConfig({ serverConfig }: ClusterContext): string {
  const octets = serverConfig === undefined ? "" : readRegular(serverConfig);
  // A string means that there is no file, or is the reason why it cannot be read.
  return typeof octets === "string" ? "" : textOf(octets);
}
