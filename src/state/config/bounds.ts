// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which files a configuration may read, depending on its author. A checkout is a copy of a
 * cluster's configuration outside the servers, such as a pull request. A revision is a version of
 * the configuration that a cluster shares. Neither is trusted like the operator's own file.
 * src/state/config/file-bounds.ts enforces the bounds that are chosen here.
 *
 * | Configuration | Files outside its folder |
 * |---|---|
 * | the operator's own, on a single server | are read, and may be quoted in findings, except a zone's includes from outside its folder |
 * | a checkout | are not read |
 * | a revision | are read, since a server may have its own includes and lists, but not quoted. Secrets are not read |
 */

import { dirname, join, resolve } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { findCredentialSource, KEYS_FOLDER } from "../../base/system/credentials.ts";
import type { PlainState } from "../../steering/resource/types.ts";
import { SHARED_FOLDER } from "../revision/revision.ts";
import { isCheckoutFile } from "./checkout.ts";
import { listCredentialFiles } from "./credential-files.ts";
import { type FileBounds, findRealPath } from "./file-bounds.ts";
import type { NodeConfig } from "./node.ts";

/**
 * Why a command distrusts a configuration. It comes from the command's options and environment,
 * which a pull request cannot change.
 */
export interface Distrust {
  /** False if it may also be the configuration of a single server, whose zones can be anywhere. */
  readonly isCheckout: boolean;
  /** The file with the command's API token, which the configuration must not read; "" for none. */
  readonly tokenFile: string;
}

/**
 * Returns the bounds of the configuration file `config`, or undefined if it is the operator's own.
 */
export function findCheckoutBounds(config: string, distrust?: Distrust): FileBounds | undefined {
  const isCheckout = distrust?.isCheckout || isCheckoutFile(config);
  if (!isCheckout && distrust === undefined) return undefined;

  // A configuration that is distrusted, but not known to be a checkout, may read outside its
  // folder. It still must not read the token file.
  return {
    folder: dirname(resolve(config)),
    kind: "checkout",
    readsOutside: !isCheckout,
    secrets: distrust?.tokenFile ? [findRealPath(distrust.tokenFile)] : [],
  };
}

interface ServerFiles {
  readonly node: NodeConfig;
  readonly state: Parameters<typeof listKeyFiles>[0]["state"];
}

/** A cache by loaded configuration, because every job that loads a zone needs the bounds. */
const boundsInForce = new WeakMap<object, FileBounds>();

/**
 * Returns the bounds of the configuration that a server has loaded, or undefined if that is not a
 * revision.
 */
export function findRevisionBounds(
  loaded: ServerFiles & { readonly revision?: number },
): FileBounds | undefined {
  if (loaded.revision === undefined) return undefined;

  if (!boundsInForce.has(loaded)) boundsInForce.set(loaded, createRevisionBounds(loaded));
  return boundsInForce.get(loaded);
}

/**
 * Creates the bounds of the revision in force. To review another revision, the caller replaces
 * `folder` with that of its copy.
 */
export function createRevisionBounds(server: ServerFiles): FileBounds {
  const { stateFolder } = server.node;
  // Everything in these folders counts as secret. systemd puts credentials in /run/credentials.
  const folders = [stateFolder, KEYS_FOLDER, "/run/credentials"].map(findRealPath);
  return {
    folder: join(stateFolder, SHARED_FOLDER),
    kind: "revision",
    readsOutside: true,
    secrets: [...folders, ...listKeyFiles(server)],
  };
}

/** The real paths of all secrets and certificates that a configuration names. */
export function listKeyFiles(server: {
  readonly node: NodeConfig;
  readonly state: Pick<PlainState, "keys" | "probes" | "loads" | "remotes" | "sources">;
}): string[] {
  // `lookup` has the options of a source. Those in SOURCE_KEY_FILES name a file, if they are set.
  const sourceKeyFiles = (server.state.sources ?? []).flatMap(({ lookup }) =>
    Object.entries(lookup).flatMap(([key, file]) => (SOURCE_KEY_FILES.has(key) && file) || []),
  );
  return withRealPaths([...listCredentialFiles(server), ...sourceKeyFiles]);
}

const SOURCE_KEY_FILES = new Set(["tokenFile", "keyFile", "kubeconfig"]);

/**
 * Returns a function that tests whether a path leads to a secret of section `node`. A revision must
 * not name one: as the `tokenFile` of a probe it would be sent to any endpoint. Bearer tokens and
 * PEM files are not tested, because they may be shared on purpose.
 */
export function createNodeSecretTest(node: NodeConfig): (file: string) => boolean {
  const secrets = new Set(
    withRealPaths([
      node.signing?.secretFile ?? "",
      node.edns.cookies.secretFile,
      node.apiAccess?.oidc?.secretFile ?? "",
      node.cluster && "etcd" in node.cluster ? node.cluster.etcd.passwordFile : "",
      ...(node.webhooks ?? []).map(({ secretFile }) => secretFile),
      ...(node.databases ?? []).map(({ secretFile }) => secretFile),
    ]),
  );
  return (file) => secrets.size > 0 && secrets.has(findRealPath(file));
}

export function nodeSecretFault(file: string): Fault {
  const detail = "a revision cannot use a secret file of the section node: name another file";
  return fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, detail);
}

/**
 * Resolves links. A systemd credential is a copy of a file, so the path of the original is included
 * too.
 */
function withRealPaths(files: readonly string[]): string[] {
  return files
    .filter((file) => file !== "")
    .flatMap((file) => [file, findCredentialSource(file) ?? file])
    .map(findRealPath);
}
