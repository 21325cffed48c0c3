// SPDX-License-Identifier: Apache-2.0
/**
 * The voters and followers that were last seen with a release before 0.4.0. Those merge files with the changes by
 * API in another way. A server reports no version while it is stopped, so the names are kept in a file.
 *
 * Those releases do not write it. So a server with a revision and without the file has just been upgraded, and
 * counts all others until it has seen their versions.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../../base/reason.ts";
import type { ClusterDocument } from "../../../revision/documents.ts";
import { SHARED_LOADED } from "../../../revision/revision.ts";
import type { Standing } from "../../../revision/served.ts";
import { logProblem, parseRows, stateFile } from "../../../state/state-file.ts";
import type { Log } from "../../../telemetry/log.ts";
import type { FollowerLists } from "../publish/followers.ts";

const FILE_NAME = "earlier-servers.json";
const EARLIER = /^0\.[0-3]\./;
/** For the followers of other voters. Those of a voter that hangs count as they were last seen. Milliseconds. */
const WAIT_MS = 200;

const file = stateFile(FILE_NAME, {
  sizeMax: 4 * 1024 * 1024,
  parse: (document) =>
    parseRows(document, "servers", ({ name }) => (typeof name === "string" ? name : null)),
});

export interface EarlierQuestion {
  readonly kind: "earlier-servers";
}

export interface EarlierServers {
  /** A server that a healthy cluster no longer lists is forgotten. */
  take(cluster: ClusterDocument): void;
  names(cluster: Promise<ClusterDocument>): Promise<readonly string[]>;
}

/** `inEtcd`: the followers of other servers, which the document of a server without a port for followers lacks. */
export function openEarlierServers(
  stateFolder: string,
  log: Log,
  inEtcd: () => readonly FollowerLists[],
): EarlierServers {
  const saved = file.read(stateFolder);
  logProblem(log, FILE_NAME, saved);
  let known = new Set(saved.value);
  /** Those seen with this release, until the first complete list after the upgrade. */
  let upgraded =
    !saved.value && existsSync(join(stateFolder, SHARED_LOADED)) ? new Set<string>() : null;
  let isSaved = saved.value !== null;
  let hasWarned = false;
  const save = (): void => {
    if (isSaved || upgraded) return;
    try {
      file.write(stateFolder, { servers: Array.from(known, (name) => ({ name })) });
      isSaved = true;
    } catch (error) {
      if (!hasWarned) log.warn({ reason: reasonOf(error) }, `${FILE_NAME} cannot be written`);
      hasWarned = true;
    }
  };
  save();
  const take = (cluster: ClusterDocument): void => {
    const { members, subscribers, absentSubscribers = [], trouble } = cluster;
    const followers = subscribers ?? inEtcd().flatMap((one) => [...one.present, ...one.absent]);
    const servers: (Standing & { name: string })[] = [
      ...members,
      ...followers,
      ...absentSubscribers,
    ];
    const listed = new Set(servers.map(({ name }) => name));
    const next = new Set([...known].filter((name) => trouble !== "" || listed.has(name)));
    for (const { name, report } of servers) {
      const version = report?.version ?? report?.digest?.version;
      if (name === cluster.name || (version && !EARLIER.test(version))) {
        next.delete(name);
        upgraded?.add(name);
      } else if (version || upgraded?.has(name) === false) next.add(name);
    }
    if (trouble === "") upgraded = null;
    isSaved &&= next.size === known.size && [...next].every((name) => known.has(name));
    known = next;
    save();
  };
  return {
    take,
    async names(cluster) {
      await Promise.race([cluster.then(take), pause(WAIT_MS, null, { ref: false })]);
      return [...known].sort();
    },
  };
}
