// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the voters and followers that were last seen with a release before 0.4.0 ("earlier"
 * servers). Those merge zone files with the changes made by API in a different way. A server
 * reports no version while it is stopped, so the names are kept in a file.
 *
 * A server that has just been upgraded counts all others as earlier until it has seen their
 * versions. So does one without the file, if the last revision was made while such a release was in
 * the cluster.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { defineStateFile, logReadProblem, parseRows } from "../../state/files/state-file.ts";
import { writePieces } from "../../state/files/write-file.ts";
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { UPGRADED_FILE } from "../../state/revision/revision.ts";
import type { ServerSyncStatus } from "../../state/revision/served.ts";
import type { FollowerLists } from "../publish/followers.ts";

const FILE_NAME = "earlier-servers.json";
const EARLIER_VERSION = /^0\.[0-3]\./;
/**
 * How long `ask` waits for the followers of other voters. Those of a voter that hangs count as they
 * were last seen.
 */
const WAIT_MS = 200;

export interface Earlier {
  readonly names: readonly string[];
  /** The last revision that such a server may have run with; 0 for none. */
  readonly revision: number;
}

const file = defineStateFile<Earlier>(FILE_NAME, {
  sizeMax: 4 * 1024 * 1024,
  parse(document) {
    const rows = parseRows(document, "servers", ({ name }) =>
      typeof name === "string" ? name : null,
    );
    const revision = Number((document as Partial<Earlier> | null)?.revision) || 0;
    return { ...rows, value: rows.value && { names: rows.value, revision } };
  },
});

export interface EarlierQuestion {
  readonly kind: "earlier-servers";
}

export interface EarlierServers {
  /**
   * Updates the list from the state of the cluster. A server that a healthy cluster no longer lists
   * is forgotten.
   */
  take(cluster: ClusterDocument): void;
  /** Records a sign that such a server has run with this revision. */
  ranWith(revision: number): void;
  /**
   * Updates the list from `cluster` and returns it. Once the list has been complete, it waits only
   * WAIT_MS for `cluster`.
   */
  ask(cluster: Promise<ClusterDocument>): Promise<Earlier>;
}

/** Creates the file which shows that a current release has run in this state folder. */
export function markUpgraded(stateFolder: string): void {
  const path = join(stateFolder, UPGRADED_FILE);
  try {
    if (!existsSync(path)) writePieces(path, []);
  } catch {
    // The next start then counts as an upgrade, which only adds warnings.
  }
}

/**
 * `inEtcd` returns the followers of other servers. It is needed because the document of a server
 * without a port for followers lacks them.
 */
export function openEarlierServers(
  stateFolder: string,
  state: Pick<SavedCluster, "revisions">,
  log: Log,
  inEtcd: () => readonly FollowerLists[],
): EarlierServers {
  const saved = file.read(stateFolder);
  logReadProblem(log, FILE_NAME, saved);

  const latestRevision = (): number => state.revisions.at(-1)?.number ?? 0;
  // This server has just been upgraded: it has revisions, but no such marker file.
  const wasEarlier = latestRevision() > 0 && !existsSync(join(stateFolder, UPGRADED_FILE));
  if (!wasEarlier) markUpgraded(stateFolder);

  const save = createSaver(stateFolder, log);
  let earlierNames = new Set(saved.value?.names);
  let revision = wasEarlier
    ? latestRevision()
    : Math.min(saved.value?.revision ?? 0, latestRevision());
  /**
   * The servers seen with a current release. It is needed only until a healthy cluster has listed
   * all servers once, and is null from then on, as it is after a start with a saved list.
   */
  let upgraded = wasEarlier || !saved.value ? new Set<string>() : null;

  // The last revision that was made while an earlier server may have been in the cluster.
  const findLastMixedRevision = (): number =>
    state.revisions.findLast((made) => !made.isUpgraded)?.number ?? 0;
  const buildResult = (): Earlier => ({
    names: [...earlierNames].sort(),
    revision: Math.max(revision, findLastMixedRevision()),
  });

  const ranWith = (number: number): void => {
    revision = Math.max(revision, number);
  };

  const take = (cluster: ClusterDocument): void => {
    const servers = listAllServers(cluster, inEtcd);
    const listed = new Set(servers.map(({ name }) => name));
    // A server that is not listed is forgotten only if the cluster is healthy.
    const next = new Set(
      [...earlierNames].filter((name) => cluster.trouble !== "" || listed.has(name)),
    );

    // Whether a server whose version has not been seen counts as earlier.
    const countsUnseen =
      wasEarlier || (latestRevision() > 0 && findLastMixedRevision() === latestRevision());
    for (const { name, report } of servers) {
      const version = report?.version ?? report?.digest?.version;
      // This server, and any with a current version, is upgraded. One with an old version is
      // earlier. One without a version keeps its state, unless it counts as earlier for never
      // having been seen.
      if (name === cluster.name || (version && !EARLIER_VERSION.test(version))) {
        next.delete(name);
        upgraded?.add(name);
      } else if (version || (countsUnseen && upgraded?.has(name) === false)) next.add(name);
    }

    earlierNames = next;
    if (earlierNames.size > 0) ranWith(latestRevision());
    if (cluster.trouble === "" && latestRevision() > 0) upgraded = null;
    if (!upgraded) save(buildResult());
  };

  return {
    take,
    ranWith,
    async ask(cluster) {
      const taken = cluster.then(take);
      await (upgraded ? taken : Promise.race([taken, pause(WAIT_MS, null, { ref: false })]));
      return buildResult();
    },
  };
}

function listAllServers(
  { members, subscribers, absentSubscribers = [] }: ClusterDocument,
  inEtcd: () => readonly FollowerLists[],
): (ServerSyncStatus & { name: string })[] {
  const followers = subscribers ?? inEtcd().flatMap((lists) => [...lists.present, ...lists.absent]);
  return [...members, ...followers, ...absentSubscribers];
}

/**
 * Returns a function that saves the list if it has changed. After a failure, the next call tries
 * again.
 */
function createSaver(stateFolder: string, log: Log): (earlier: Earlier) => void {
  let saved: Earlier | null = null;
  let hasWarned = false;
  return (earlier) => {
    if (sameValue(saved, earlier)) return;
    try {
      const { names, revision } = earlier;
      file.write(stateFolder, { servers: names.map((name) => ({ name })), revision });
      markUpgraded(stateFolder);
      saved = earlier;
    } catch (error) {
      if (!hasWarned) log.warn({ reason: reasonOf(error) }, `${FILE_NAME} cannot be written`);
      hasWarned = true;
    }
  };
}
