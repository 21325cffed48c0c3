// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a command wait until the servers serve a revision, or a stage of its rollout. In a
 * `ClusterDocument`, `subscribers` are the followers: servers that copy from the cluster without
 * voting.
 */
import { setTimeout as pause } from "node:timers/promises";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type {
  ClusterDocument,
  ClusterMember,
  RolloutDocument,
} from "../../state/revision/documents.ts";
import { assessRevisionProgress } from "../../state/revision/progress.ts";
import { formatRollout, NOT_STAGED } from "./rollout-text.ts";
import { askClusterOrExit, type ClusterContext } from "./run-context.ts";
import {
  describeRevisionObstacles,
  describeServerDifferences,
  describeWhereInForce,
} from "./served-text.ts";

/** How long to wait for a stage of a rollout, or for a new server. All times are milliseconds. */
export const WATCH_MS = 30_000;
/** How long to wait until all servers serve a revision. It is long, because the command fails afterwards. */
const SERVED_MS = 120_000;
export const POLL_MS = 200;
/**
 * How long a follower may refuse this cluster as outdated before the command fails. It also refuses
 * a lagging voter of its own cluster, but only briefly.
 */
const REFUSED_AS_OLDER_MS = 10_000;
/** A running server connects within this time after it was added. */
export const CONNECT_MS = 3000;

/** Warns of the zones and names of a server's own files that its first revision has removed. */
export function printLostByJoining(
  { terminal }: ClusterContext,
  { name, report }: ClusterMember,
): void {
  for (const harm of report?.ended ?? [])
    terminal.err(`azimuth: warning: ${printable(`on ${name}, ${harm}`)}\n`);
}

/**
 * Waits until every reachable server and follower serves the revision or refuses it, and prints the result.
 * An unreachable server is named, but is no failure: it gets the revision when it returns.
 */
export async function waitUntilRevisionServed(
  context: ClusterContext,
  revision: number,
): Promise<number> {
  const { terminal } = context;
  const listProgressStates = ({ members, subscribers: followers = [] }: ClusterDocument) =>
    new Set([...members, ...followers].map((server) => assessRevisionProgress(server, revision)));
  const isFollowerSwitching = createSwitchCheck(revision);
  let refusedSince: number | null = null;
  // While a follower refuses the cluster as outdated, the wait ends only when that has lasted too
  // long. Otherwise it ends when no server is pending, and no follower is switching to another
  // server.
  const isOver = (document: ClusterDocument): boolean => {
    refusedSince = isRefusedByFollower(document) ? (refusedSince ?? Date.now()) : null;
    if (refusedSince !== null) return Date.now() - refusedSince >= REFUSED_AS_OLDER_MS;
    return !isFollowerSwitching(document) && !listProgressStates(document).has("pending");
  };
  const cluster = await waitForCluster(context, SERVED_MS, isOver);

  if (!context.json) {
    for (const line of describeWhereInForce(cluster, revision))
      terminal.out(`${printable(line)}\n`);
  }
  for (const line of [
    ...describeRevisionObstacles(cluster, revision),
    ...describeServerDifferences(cluster),
  ]) {
    terminal.err(`azimuth: ${printable(line)}\n`);
  }

  // The review before the first revision knows the records of one server only. So what the others
  // have lost is printed now.
  for (const member of revision === 1 ? cluster.members : []) {
    if (member.name !== cluster.name) printLostByJoining(context, member);
  }

  const states = listProgressStates(cluster);
  const hasFailed = states.has("refuses") || states.has("pending") || isRefusedByFollower(cluster);
  return hasFailed ? exitCodes.NEGATIVE : exitCodes.GOOD;
}

/**
 * Whether a follower refuses this cluster as older than its own state. The follower's revision is
 * then one of another cluster, whatever its number. Such a follower tries one voter after the
 * other, and is absent in between. So recently absent followers count too.
 */
function isRefusedByFollower(cluster: ClusterDocument): boolean {
  const { subscribers = [], absentSubscribers = [] } = cluster;
  const recent = absentSubscribers.filter(
    ({ seenAt }) => Date.now() - Date.parse(seenAt) < REFUSED_AS_OLDER_MS,
  );
  return (
    subscribers.some(({ refusal }) => refusal?.isOlder) || recent.some(({ reasons }) => reasons)
  );
}

/**
 * Returns a test for a follower that was pending a moment ago, and is absent now. A follower that
 * waits long for signed zones switches to another server, and is absent meanwhile. Without this
 * test it would count as unreachable, and the command would succeed too early.
 */
function createSwitchCheck(revision: number): (cluster: ClusterDocument) => boolean {
  const pendingAt = new Map<string, number>();
  return ({ subscribers = [], absentSubscribers = [] }) => {
    for (const follower of subscribers) {
      if (assessRevisionProgress(follower, revision) === "pending")
        pendingAt.set(follower.name, Date.now());
      else pendingAt.delete(follower.name);
    }

    return absentSubscribers.some(
      ({ name }) => Date.now() < (pendingAt.get(name) ?? 0) + CONNECT_MS,
    );
  };
}

export async function waitForCluster(
  context: ClusterContext,
  waitMs: number,
  isReached: (cluster: ClusterDocument) => boolean,
): Promise<ClusterDocument> {
  const until = Date.now() + waitMs;
  for (;;) {
    const cluster = await askClusterOrExit(context, { kind: "fleet" });
    if (isReached(cluster) || Date.now() >= until) return cluster;
    await pause(POLL_MS);
  }
}

/** Waits for the first stage of a rollout. A server that refuses the revision withdraws it at once. */
export async function watchFirstStage(context: ClusterContext, revision: number): Promise<number> {
  const { terminal } = context;
  const rollout = await waitForRolloutStage(context, revision);
  if (rollout.revision === revision && rollout.percent === 0) {
    terminal.err(`azimuth: ${formatRollout(rollout, false)}`);
    return exitCodes.NEGATIVE;
  }

  for (const obstacle of rollout.obstacles) terminal.err(`azimuth: ${printable(obstacle)}\n`);
  if (isStagePending(rollout, revision)) return exitCodes.NEGATIVE;

  // A rollout continues without servers that cannot be reached or cannot save it, so these are only named.
  const cluster = await askClusterOrExit(context, { kind: "fleet" });
  for (const line of describeRevisionObstacles(cluster, cluster.revision)) {
    terminal.err(`azimuth: ${printable(line)}\n`);
  }

  if (!context.json) {
    const { percent, policies } = rollout;
    terminal.out(
      `${percent} % of the clients get it now. \`azimuth rollout\` shows the progress.\n`,
    );
    // Only changes of policies go to a share of the clients. Without any, nothing changes before
    // the last stage.
    if (policies?.length === 0) terminal.out(`${NOT_STAGED}\n`);
  }
  return exitCodes.GOOD;
}

/** Waits until every reachable server gives the revision to the agreed share of its clients. */
export async function waitForRolloutStage(
  context: ClusterContext,
  revision: number,
): Promise<RolloutDocument> {
  const until = Date.now() + WATCH_MS;
  for (;;) {
    const rollout = await askClusterOrExit(context, { kind: "rollout" });
    if (!isStagePending(rollout, revision) || Date.now() >= until) return rollout;
    await pause(POLL_MS);
  }
}

/** True while a reachable server gives the revision to a different share than the agreed one. */
export function isStagePending(rollout: RolloutDocument, revision: number): boolean {
  const { percent, servers, obstacles } = rollout;
  if (rollout.revision !== revision) return false;

  // After a withdrawal, `obstacles` lists the servers that still serve the revision.
  if (percent === 0) return obstacles.length > 0;
  return servers.some((server) => server.percent !== percent);
}
