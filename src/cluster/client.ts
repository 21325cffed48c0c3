// SPDX-License-Identifier: Apache-2.0
/**
 * Sends requests to the cluster thread over its socket in the state folder. It also reads a
 * configuration with its zone files, to propose them as a change.
 */

import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import { reasonOf } from "../base/reason.ts";
import { textOf } from "../base/text.ts";
import { loadConfig } from "../config/load.ts";
import { readConfig } from "../config/read-text.ts";
import { withoutNode } from "../config/shared.ts";
import { parseConfig } from "../config/steer-cut.ts";
import { receiveFrames, sendFrame } from "../net/frames.ts";
import { CHANGE_SIZE_MAX } from "../revision/changes.ts";
import type { ClusterQuestion, ClusterReply } from "../revision/documents.ts";
import type { FileDigest } from "../revision/revision.ts";
import {
  CLUSTER_FAILURE_NAME,
  CLUSTER_SOCKET_NAME,
  isInside,
  SHARED_CONFIG_NAME,
} from "../revision/revision.ts";
import { defaultCountryFile } from "../system/default-country.ts";
import { readRegular } from "../system/file.ts";
import type { Refusal } from "../terminal/actions.ts";
import { serverIn } from "../threads/claim.ts";
import { lookAhead } from "../zone/ahead.ts";
import type { InviteQuestion } from "./identity/invitations.ts";
import type { VaultQuestion } from "./keys/vault.ts";
import type { RecoverQuestion } from "./raft/recover.ts";
import type { EarlierQuestion } from "./thread/earlier-servers.ts";

/** What servers share of a configuration, by path below its folder. */
export interface SharedFiles {
  readonly files: readonly {
    readonly path: string;
    readonly digest: FileDigest;
    readonly octets: Uint8Array;
  }[];
}

/** One question, one answer. `controlSocket` lies in the same folder. `waitMs`: 0 for no limit. */
export function askCluster(
  controlSocket: string,
  question: ClusterQuestion | VaultQuestion | EarlierQuestion | RecoverQuestion | InviteQuestion,
  waitMs = 0,
): Promise<ClusterReply> {
  const path = join(dirname(controlSocket), CLUSTER_SOCKET_NAME);
  return new Promise((done) => {
    const socket = connect(path);
    socket.setTimeout(waitMs, () => socket.destroy(new Error("the server does not answer")));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      const isMissing = error.code === "ENOENT" || error.code === "ECONNREFUSED";
      const why = isMissing ? absenceIn(dirname(path)) : reasonOf(error);
      done({ kind: "unreachable", detail: `${path}: ${why}` });
    });
    socket.on("close", () =>
      done({ kind: "unreachable", detail: `${path}: the server closed the connection` }),
    );
    socket.on("connect", () => sendFrame(socket, question));
    receiveFrames(socket, 2 * CHANGE_SIZE_MAX, (reply) => {
      const { value, error, lacksPort } = reply as {
        value: unknown;
        error: string;
        lacksPort?: true;
      };
      // Without its port the server is outside the cluster, so its refusal is not that of the cluster.
      const kind = lacksPort ? "unreachable" : "refused";
      done(error === "" ? { kind: "answer", value } : { kind, detail: error });
      socket.destroy();
    });
  });
}

/** Why no cluster listens in this state folder. */
function absenceIn(folder: string): string {
  const failure = readRegular(join(folder, CLUSTER_FAILURE_NAME));
  return typeof failure === "string" || serverIn(folder) === null
    ? "no server with node.cluster runs there"
    : `the server is not participating in the cluster: ${textOf(failure)}`;
}

/** The shared part of a configuration, and the zone files and geofeeds that it names. */
export function sharedFiles(config: string): SharedFiles | Refusal {
  const file = resolve(config);
  const folder = dirname(file);
  const options = { defaultCountryFile: defaultCountryFile(), anywhere: true, isCheckout: true };
  const loaded = loadConfig(file, options);
  if (loaded.value === null) return { error: `${config} has errors`, faults: loaded.faults };
  const octets = readConfig(file);
  const text = withoutNode(textOf(octets));
  const refusal = refuseText(file, octets, text);
  if (refusal !== null) return { error: `${config}: ${refusal}` };
  const files = new Map<string, Uint8Array>([[SHARED_CONFIG_NAME, new TextEncoder().encode(text)]]);
  let sum = 0;
  const queue = loaded.value.state.zones
    .filter(({ transfer, forward }) => transfer.primaries.length === 0 && forward === undefined)
    .map((zone) => zone.file);
  // A feed elsewhere is a file of each machine. A copy of one that the servers update would hide its new versions.
  const updated = new Set(loaded.value.node.databases?.map((one) => one.file));
  const feeds = loaded.value.state.maps.flatMap(({ feedFiles = [] }) => feedFiles);
  const isShared = (feed: string): boolean =>
    isInside(relative(folder, feed)) &&
    // Without section node, one that is not here may be such a feed. The review of the server tells.
    (loaded.value!.lacksNode ? existsSync(feed) : !updated.has(feed));
  queue.push(...feeds.filter(isShared));
  // It grows by the files that these include.
  for (const one of queue) {
    const path = relative(folder, one);
    if (files.has(path)) continue;
    if (!isInside(path) || isAbsolute(path)) {
      return {
        error: `${one}: move it below ${folder}, because only files in that folder are sent to the other servers`,
      };
    }
    const read = readRegular(one);
    if (typeof read === "string") return { error: `${one}: ${read}` };
    sum += read.length;
    if (sum > CHANGE_SIZE_MAX)
      return { error: `the zone files have more than ${CHANGE_SIZE_MAX} bytes` };
    files.set(path, read);
    lookAhead(read, (included) => {
      queue.push(resolve(dirname(one), included));
      return 0;
    });
  }
  const rows = [...files].map(([path, content]) => {
    return { path, digest: hash("sha256", content), octets: content };
  });
  return { files: rows };
}

/** Why a text cannot be shared; null if it can. */
function refuseText(file: string, octets: Uint8Array, shared: string): string | null {
  const { node: _, ...wanted } = parseConfig(file, octets).value as Record<string, unknown>;
  if (Object.keys(wanted).length === 0) {
    return "this file has nothing to share, only the section node: name a file with zones, as in `azimuth apply new.yaml`";
  }
  // Too large to be written anew.
  if (shared.trim() === "{}") {
    return "section node cannot be separated from the others: write it as an indented block";
  }
  const zones = Object.values((wanted["zones"] ?? {}) as Record<string, unknown>);
  const folders = (wanted["zoneFolders"] ?? []) as unknown;
  const paths = [...zones, ...(Array.isArray(folders) ? folders : [folders])].flatMap((row) => {
    if (typeof row === "string") return [row];
    const { file: one, folder, glob } = (row ?? {}) as Record<string, unknown>;
    return [one, folder, glob].filter((path) => typeof path === "string");
  });
  const absolute = paths.find((path) => isAbsolute(path));
  if (absolute === undefined) return null;
  return `${absolute} is a different file on each server: give its path from the folder of the configuration`;
}
