// SPDX-License-Identifier: Apache-2.0
/**
 * The client side of the cluster, for commands and for the control thread. `askCluster` sends a request to the
 * cluster thread over its socket in the state folder. `collectSharedFiles` collects the files of a new revision.
 */

import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import { reasonOf } from "../base/common/reason.ts";
import { textOf } from "../base/common/text.ts";
import { defaultCountryFile } from "../base/system/default-country.ts";
import { readRegular } from "../base/system/file.ts";
import { estimateDirectiveOutput } from "../dns/zone/ahead.ts";
import { KEYS_FOLDER } from "../runtime/keys/key-folder.ts";
import { receiveFrames, sendFrame } from "../runtime/net/frames.ts";
import type { Refusal } from "../runtime/terminal/actions.ts";
import { findServerPid } from "../runtime/threads/claim.ts";
import { type Distrust, findCheckoutBounds, listKeyFiles } from "../state/config/bounds.ts";
import {
  type FileBounds,
  findRealPath,
  isOutside,
  refuseFile,
} from "../state/config/file-bounds.ts";
import { type Loaded, loadConfig } from "../state/config/load.ts";
import { readConfig } from "../state/config/read-text.ts";
import { withoutNode } from "../state/config/shared.ts";
import { parseConfig } from "../state/config/steer-cut.ts";
import { CHANGE_SIZE_MAX } from "../state/revision/changes.ts";
import type { ClusterQuestion, ClusterReply } from "../state/revision/documents.ts";
import type { FileDigest } from "../state/revision/revision.ts";
import {
  CLUSTER_FAILURE_NAME,
  CLUSTER_SOCKET_NAME,
  isSafeRelativePath,
  SHARED_CONFIG_NAME,
} from "../state/revision/revision.ts";
import { findUndecidedCatalogs } from "../steering/resource/catalog-membership.ts";
import { findFamilyFaults } from "../steering/rules/families.ts";
import { IDENTITY_FOLDER } from "./identity/files.ts";
import type { InviteQuestion } from "./identity/invitations.ts";
import type { VaultQuestion } from "./keys/vault.ts";
import type { RecoverQuestion } from "./raft/recover.ts";

/** The files of a revision. Paths are relative to the folder of the configuration. */
export interface SharedFiles {
  readonly files: readonly {
    readonly path: string;
    readonly digest: FileDigest;
    readonly octets: Uint8Array;
  }[];
}

/**
 * Sends one request on a new connection. A failure is a reply of the kind "unreachable" or "refused".
 * The socket of the cluster is in the folder of `controlSocket`. `waitMs`: 0 for no limit.
 */
export function askCluster(
  controlSocket: string,
  question: ClusterQuestion | VaultQuestion | RecoverQuestion | InviteQuestion,
  waitMs = 0,
): Promise<ClusterReply> {
  const path = join(dirname(controlSocket), CLUSTER_SOCKET_NAME);
  return new Promise((settle) => {
    const socket = connect(path);
    socket.setTimeout(waitMs, () => socket.destroy(new Error("the server does not answer")));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      const isMissing = error.code === "ENOENT" || error.code === "ECONNREFUSED";
      const reason = isMissing ? explainMissingSocket(dirname(path)) : reasonOf(error);
      settle({ kind: "unreachable", detail: `${path}: ${reason}` });
    });
    socket.on("close", () =>
      settle({ kind: "unreachable", detail: `${path}: the server closed the connection` }),
    );

    socket.on("connect", () => sendFrame(socket, question));
    receiveFrames(socket, 2 * CHANGE_SIZE_MAX, (reply) => {
      // `error` is "" on success.
      const { value, error, lacksPort } = reply as {
        value: unknown;
        error: string;
        lacksPort?: true;
      };
      // A server that cannot open its cluster port has not asked the others, so the cluster has refused nothing.
      const kind = lacksPort ? "unreachable" : "refused";
      settle(error === "" ? { kind: "answer", value } : { kind, detail: error });
      socket.destroy();
    });
  });
}

/** Explains why the socket is missing. A cluster thread that has failed leaves its reason in a file. */
function explainMissingSocket(folder: string): string {
  const failure = readRegular(join(folder, CLUSTER_FAILURE_NAME));
  const hasFailed = typeof failure !== "string" && findServerPid(folder) !== null;
  return hasFailed
    ? `the server is not participating in the cluster: ${textOf(failure)}`
    : "no server with node.cluster runs there; start the server, or turn a single server into a cluster with `azimuth invite`";
}

/**
 * Reads the configuration without its section `node`, and the zone files and geofeeds that it
 * names. `distrust` is set if the file may come from somebody other than the operator, as in a pull
 * request.
 */
export function collectSharedFiles(config: string, distrust?: Distrust): SharedFiles | Refusal {
  const file = resolve(config);
  const folder = dirname(file);
  // The result is for other servers, so this machine's location is not applied (`anywhere`), and
  // secrets may be missing (`isCheckout`).
  const options = { defaultCountryFile: defaultCountryFile(), anywhere: true, isCheckout: true };
  // The limits on which files may be read; undefined if the configuration is the operator's own.
  const checkoutBounds = findCheckoutBounds(file, distrust);
  const loaded = loadConfig(file, { ...options, bounds: checkoutBounds });
  if (loaded.value === null) return { error: `${config} has errors`, faults: loaded.faults };
  const faults = [
    ...findFamilyFaults(loaded.value.state, loaded.value.placeOf),
    ...findUndecidedCatalogs(loaded.value.state, file),
  ];
  if (faults.length > 0) return { error: `${config} has errors`, faults };

  const octets = readConfig(file);
  const sharedText = withoutNode(textOf(octets));
  const refusal = checkShareable(file, octets, sharedText);
  if (refusal !== null) return { error: `${config}: ${refusal}` };

  const bounds = addKeyFiles(checkoutBounds, loaded.value, folder);
  const contents = new Map<string, Uint8Array>();
  contents.set(SHARED_CONFIG_NAME, new TextEncoder().encode(sharedText));
  let totalSize = 0;

  // The queue grows during the loop, by the files that zone files include.
  const queue = listNamedFiles(loaded.value, folder, checkoutBounds);
  for (const named of queue) {
    const path = relative(folder, named);
    if (contents.has(path)) continue;
    if (!isSafeRelativePath(path) || isAbsolute(path)) {
      return {
        error: `${named}: move it below ${folder}, because only files in that folder are sent to the other servers`,
      };
    }

    // The bytes of the file, or a text that explains why it is not read.
    const content = refuseFile(bounds, named) ?? readRegular(named);
    if (typeof content === "string") return { error: `${named}: ${content}` };
    totalSize += content.length;
    if (totalSize > CHANGE_SIZE_MAX)
      return {
        error: `the zone files have more than ${CHANGE_SIZE_MAX} bytes, which is too much to send to a cluster`,
      };

    contents.set(path, content);
    // This call only finds the included files. Their sizes, which the callback returns, are not
    // needed.
    estimateDirectiveOutput(content, (included) => {
      queue.push(resolve(dirname(named), included));
      return 0;
    });
  }

  const files = Array.from(contents, ([path, content]) => ({
    path,
    digest: hash("sha256", content),
    octets: content,
  }));
  return { files };
}

/**
 * Adds the key files to those that must not be read. A geofeed may have any content, so if one
 * named a key file, all servers would get that key, and a diff would show it.
 */
function addKeyFiles(bounds: FileBounds | undefined, loaded: Loaded, folder: string): FileBounds {
  const secretFolders = [IDENTITY_FOLDER, KEYS_FOLDER].map((name) =>
    findRealPath(join(loaded.node.stateFolder, name)),
  );
  const secrets = [...(bounds?.secrets ?? []), ...secretFolders, ...listKeyFiles(loaded)];
  // Without `bounds`, files outside the folder may still be read.
  return { folder, kind: "checkout", readsOutside: true, ...bounds, secrets };
}

/** Lists the files of primary zones, and the geofeeds that belong to the revision. */
function listNamedFiles(
  { state, node, lacksNode }: Loaded,
  folder: string,
  bounds: FileBounds | undefined,
): string[] {
  const zoneFiles = state.zones
    .filter(({ transfer, forward }) => transfer.primaries.length === 0 && forward === undefined)
    .map((zone) => zone.file);

  const downloaded = new Set(node.databases?.map(({ file }) => file));
  const isShared = (feed: string): boolean => {
    // Each machine has its own copy of a feed outside the folder. An export of a single server has a link to that copy.
    if (!isSafeRelativePath(relative(folder, feed)) || isOutside(bounds, feed)) return false;
    // Without the section `node`, a missing feed may be one that servers download. The server's review checks that.
    if (lacksNode) return existsSync(feed);
    // A shared copy of a downloaded feed would hide its new versions.
    return !downloaded.has(feed);
  };
  const feeds = state.maps.flatMap(({ feedFiles = [] }) => feedFiles);

  return [...zoneFiles, ...feeds.filter(isShared)];
}

/** Returns the reason why the configuration cannot be shared, or null. `sharedText`: its text without `node`. */
function checkShareable(file: string, octets: Uint8Array, sharedText: string): string | null {
  const { node: _, ...sections } = parseConfig(file, octets).value as Record<string, unknown>;
  if (Object.keys(sections).length === 0) {
    return "this file has nothing to share, only the section node: name a file with zones, as in `azimuth apply new.yaml`";
  }

  // `withoutNode` gives "{}" if it cannot cut the section out, and the file is too large to be written anew.
  if (sharedText.trim() === "{}") {
    return "the section `node` must not be sent to the other servers, but cannot be cut out of this file: write it as an indented block";
  }

  const absolute = listWrittenPaths(sections).find((path) => isAbsolute(path));
  if (absolute === undefined) return null;
  return `${absolute} is an absolute path, so it is a different file on each server: make it relative to the folder of the configuration`;
}

/** Lists the paths of zone files and zone folders as they are written. The loader has made them all absolute. */
function listWrittenPaths(sections: Record<string, unknown>): string[] {
  const zones = Object.values((sections["zones"] ?? {}) as Record<string, unknown>);
  const folders = (sections["zoneFolders"] ?? []) as unknown;

  return [...zones, ...(Array.isArray(folders) ? folders : [folders])].flatMap((entry) => {
    if (typeof entry === "string") return [entry];

    const { file, folder, glob } = (entry ?? {}) as Record<string, unknown>;
    return [file, folder, glob].filter((path) => typeof path === "string");
  });
}
